//! Counts events across several relays (NIP-45).

use osier_nostr::{
    Asking, CountAnswer, EventKey, Filter, Step,
    nip::nip45::{self, RelayCount, Total},
};
use tokio::task::JoinSet;

use super::{Link, MirrorError};
use crate::{clock::Clock, limit};

const ACTION: &str = "to count";

#[derive(Debug)]
pub struct Answer {
    pub url: String,
    pub outcome: Result<CountAnswer, MirrorError>,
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
    let mut asked = JoinSet::new();
    for (at, url) in urls.iter().cloned().enumerate() {
        let (filter, key) = (filter.clone(), key.cloned());
        asked.spawn(async move {
            let outcome = ask(&url, filter, key, clock).await;
            (at, Answer { url, outcome })
        });
    }
    let mut answers = asked.join_all().await;
    answers.sort_unstable_by_key(|(at, _)| *at);
    let answers: Vec<Answer> = answers.into_iter().map(|(_, answer)| answer).collect();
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
) -> Result<CountAnswer, MirrorError> {
    let mut link = Link::open(url, key, limit::MIRROR_PATIENCE, clock).await?;
    link.authenticate_early().await?;
    let (id, now, patience) = (link.next_id(), link.now(), link.request_timeout());
    let (mut asking, request) = Asking::count(id, filter, patience, now);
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
