//! `relay-pages` and `relay-counts`: repeated `REQ` and `COUNT` over stored events.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use data_encoding::HEXLOWER;
use futures_util::future::try_join_all;

use super::history::History;
use crate::{
    baseline,
    corpus::{PROLIFIC_EVERY, RARE},
    relay::Relay,
    report::{Column, Measurement, Threshold, median},
};

const PAGE_TIME: Duration = Duration::from_millis(700);
const COUNT_TIME: Duration = Duration::from_millis(200);

pub(super) struct Query<'a> {
    name: &'a str,
    filter: &'a str,
    events: u64,
}

pub(super) const OF_A_KIND: Query<'_> = Query {
    name: "newest 500 of a kind",
    filter: r#"{"kinds":[1],"limit":500}"#,
    events: 500,
};

pub(crate) async fn pages(relay: &Relay, history: &History, column: &mut Column<'_>) -> Result<()> {
    let of_an_author = Query {
        name: "newest 500 of an author",
        filter: &format!(
            r#"{{"authors":["{}"],"limit":500}}"#,
            history.corpus.prolific_author()
        ),
        events: 500,
    };
    let one_id = Query {
        name: "one id",
        filter: &format!(r#"{{"ids":["{}"]}}"#, HEXLOWER.encode(&history.items[0].id)),
        events: 1,
    };
    for (query, connections, factor) in [
        (&OF_A_KIND, 1, Some(1.5)),
        (&OF_A_KIND, 10, Some(2.0)),
        (&of_an_author, 1, Some(1.2)),
        (&one_id, 1, None),
    ] {
        newest(relay, query, connections, column)
            .await?
            .require(factor.map(Threshold::TimesBestPeer));
    }
    Ok(())
}

/// Returns the measurement of the rate.
pub(super) async fn newest<'c>(
    relay: &Relay,
    query: &Query<'_>,
    connections: usize,
    column: &'c mut Column<'_>,
) -> Result<&'c mut Measurement> {
    let before = relay.usage();
    let begun = Instant::now();
    let pages = try_join_all((0..connections).map(|_| repeat(relay, query))).await?;
    let events = pages.iter().sum::<u64>() * query.events;
    let rate = events as f64 / begun.elapsed().as_secs_f64();
    let what = format!("{}, {connections} conn.", query.name);
    if let Some(usage) = relay.usage_each(before, events) {
        column.add(format!("{what}: CPU per event"), usage.cpu_us, "us");
    }
    Ok(column.add(what, rate, "events/s"))
}

/// Returns the number of answers. Each request replaces the previous subscription.
async fn repeat(relay: &Relay, query: &Query<'_>) -> Result<u64> {
    let mut client = relay.connect().await?;
    let begun = Instant::now();
    let mut answers = 0;
    while begun.elapsed() < PAGE_TIME {
        client
            .send(format!(r#"["REQ","q",{}]"#, query.filter))
            .await?;
        let mut events = 0;
        // Both EVENT and EOSE begin this way.
        while client
            .until(r#"["E"#)
            .await?
            .to_text()?
            .starts_with(r#"["EVENT""#)
        {
            events += 1;
        }
        ensure!(
            events == query.events,
            "{} returned {events} events",
            query.filter
        );
        answers += 1;
    }
    Ok(answers)
}

pub(crate) async fn counts(
    relay: &Relay,
    history: &History,
    column: &mut Column<'_>,
) -> Result<()> {
    let of_an_author = format!(r#"{{"authors":["{}"]}}"#, history.corpus.prolific_author());
    let mut client = relay.connect().await?;
    for (name, filter, expected) in [
        ("a kind", r#"{"kinds":[1]}"#, history.len()),
        (
            "an author",
            &of_an_author,
            history.len().div_ceil(PROLIFIC_EVERY),
        ),
        ("a rare tag", r##"{"#t":["rare"]}"##, RARE),
    ] {
        let begun = Instant::now();
        let mut times = Vec::new();
        while begun.elapsed() < COUNT_TIME {
            let sent = Instant::now();
            client.send(format!(r#"["COUNT","c",{filter}]"#)).await?;
            let frame = client.until(r#"["COUNT""#).await?;
            times.push(sent.elapsed().as_secs_f64() * 1e3);
            let answer: serde_json::Value = serde_json::from_str(frame.to_text()?)?;
            ensure!(
                answer[2]["count"] == expected,
                "{answer} instead of {expected}"
            );
        }
        column.add(format!("COUNT of {name}"), median(times), "ms");
    }
    if relay.is_ours() {
        column.add("bare echo", median(baseline::echo()?), "ms");
    }
    if relay.usage().is_some() {
        column.add(
            "disk per event",
            relay.disk_bytes()? as f64 / history.len() as f64,
            "bytes",
        );
    }
    Ok(())
}
