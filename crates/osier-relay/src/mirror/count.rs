//! Counts events across several relays (NIP-45).

use futures_util::future::join_all;
use osier_nostr::{
    CountAnswer, EventKey, Filter, OutboundRequest, Step,
    nip::nip45::{self, RelayCount, Total},
};

use super::{RelayLink, Result};
use crate::{clock::Clock, limit};

const ACTION: &str = "to count";

#[derive(Debug)]
pub struct Answer {
    pub url: String,
    pub outcome: Result<CountAnswer>,
}

#[derive(Debug)]
pub struct Counted {
    /// In the order of the URLs.
    pub answers: Vec<Answer>,
    /// `None` if no relay answered.
    pub total: Option<Total>,
}

/// Asks all relays concurrently, authenticating with `key` where challenged.
pub async fn count(urls: &[String], filter: &Filter, key: Option<&EventKey>) -> Counted {
    let clock = Clock::start();
    let requests = urls.iter().map(|url| async move {
        Answer {
            url: url.clone(),
            outcome: ask(url, filter.clone(), key.cloned(), clock).await,
        }
    });
    let answers = join_all(requests).await;
    let counts = answers.iter().map(|answer| match &answer.outcome {
        Ok(answer) => RelayCount::Answered(answer.clone()),
        Err(_) => RelayCount::Missing,
    });
    let total = nip45::total(&counts.collect::<Vec<_>>());
    Counted { answers, total }
}

async fn ask(
    url: &str,
    filter: Filter,
    key: Option<EventKey>,
    clock: Clock,
) -> Result<CountAnswer> {
    let mut link = RelayLink::open(url, key, limit::MIRROR_TIMEOUT, clock).await?;
    let id = link.next_id();
    let now = link.now();
    let patience = link.request_timeout();
    let (mut asking, request) = OutboundRequest::count(id, filter, patience, now);
    link.begin(ACTION, &mut asking, &request).await?;
    loop {
        match link.step(ACTION, &mut asking, &request).await? {
            Step::Counted(answer) => {
                link.close().await;
                return Ok(answer);
            }
            Step::Ended(ending) => return Err(link.ended(ACTION, &ending)),
            _ => {}
        }
    }
}
