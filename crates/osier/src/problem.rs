//! Faults in the background, which no caller is there to receive.

use std::{collections::BTreeMap, fmt::Display, panic::AssertUnwindSafe, sync::Arc};

use futures_util::FutureExt;
use osier_bucket::BucketError;
use osier_core::{Timestamp, TopicId};
use osier_runtime::wall_clock;
use parking_lot::Mutex;

use crate::{
    error::{Error, Result},
    node::Osier,
};

/// Something that keeps failing while the node runs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    /// What is affected, as one word: `upload`, `bucket`, `clock` or `space`. A program may add
    /// others.
    pub part: &'static str,
    /// The topic, if only one is affected.
    pub topic: Option<TopicId>,
    /// What fails, why, and what to do.
    pub text: String,
    /// When it was first seen.
    pub since: Timestamp,
    /// Whether the node fails at a job that it was given, and has done so twice in a row.
    pub is_serious: bool,
}

/// The present problems of one node.
#[derive(Debug, Clone, Default)]
pub(crate) struct Problems(Arc<Mutex<BTreeMap<Key, Problem>>>);

/// The part, the topic, and which of the part's jobs it is.
type Key = (&'static str, Option<TopicId>, String);

/// Where one background job reports how its last attempt went. It does not keep the node open.
#[derive(Debug, Clone)]
pub struct Health {
    problems: Problems,
    key: Key,
}

impl Osier {
    /// What keeps failing in the background, such as uploads to a bucket. Each is retried, and
    /// leaves the list when it works again.
    pub fn problems(&self) -> Vec<Problem> {
        self.inner.problems.0.lock().values().cloned().collect()
    }

    /// Lets a program's own background job report to [`Osier::problems`].
    pub fn health(&self, part: &'static str, job: &str) -> Health {
        self.inner.problems.health(part, None, job)
    }
}

impl Problems {
    pub(crate) fn health(&self, part: &'static str, topic: Option<TopicId>, job: &str) -> Health {
        Health {
            problems: self.clone(),
            key: (part, topic, job.to_owned()),
        }
    }

    /// Forgets a topic's problems, or only those of one part.
    pub(crate) fn forget(&self, topic: TopicId, part: Option<&str>) {
        let is_meant =
            |it: &Problem| it.topic == Some(topic) && part.is_none_or(|part| part == it.part);
        self.0.lock().retain(|_, problem| !is_meant(problem));
    }
}

impl Health {
    /// Reports a failure. The second in a row is serious.
    pub fn fail(&self, text: impl Display) {
        self.report(text.to_string(), true);
    }

    /// Reports something that is never serious, such as a fault of somebody else's server.
    pub fn warn(&self, text: impl Display) {
        self.report(text.to_string(), false);
    }

    /// Reports that the job works.
    pub fn succeed(&self) {
        if let Some(Problem { part, topic, .. }) = self.problems.0.lock().remove(&self.key) {
            tracing::info!(part, ?topic, "it works again");
        }
    }

    /// Calls [`Health::succeed`], or [`Health::fail`] with `what` failed and why.
    pub fn record<T>(&self, what: &str, result: &std::result::Result<T, impl Display>) {
        match result {
            Ok(_) => self.succeed(),
            Err(error) => self.fail(format_args!("{what}: {error}")),
        }
    }

    fn report(&self, text: String, may_be_serious: bool) {
        let (part, topic, _) = self.key;
        let mut problems = self.problems.0.lock();
        let before = problems.get(&self.key);
        if before.is_none_or(|before| before.text != text) {
            tracing::warn!(part, ?topic, "{text}");
        }
        let problem = Problem {
            part,
            topic,
            text,
            since: before.map_or_else(wall_clock, |before| before.since),
            is_serious: may_be_serious && before.is_some(),
        };
        problems.insert(self.key.clone(), problem);
    }
}

/// An error with its hint, as one text.
pub(crate) fn with_hint(error: &Error) -> String {
    match error.hint() {
        "" => error.to_string(),
        hint => format!("{error}; {hint}"),
    }
}

/// Turns a panic in one attempt of a bucket's job into its error, so that the next attempt follows.
pub(crate) fn guarded<T>(
    attempt: impl Future<Output = Result<T>>,
) -> impl Future<Output = Result<T>> {
    // Boxed, because an attempt's state is large, and every topic has one.
    let attempt = AssertUnwindSafe(Box::pin(attempt)).catch_unwind();
    let why = "an internal error has occurred; please report it with the node's log";
    attempt.map(|caught| caught.unwrap_or_else(|_| Err(BucketError::Local(why.to_owned()).into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_failure_is_serious_from_the_second_time_until_the_job_works() {
        let problems = Problems::default();
        let health = problems.health("upload", None, "");
        let serious = || -> Vec<_> { problems.0.lock().values().map(|it| it.is_serious).collect() };
        let panicked: Result<()> = guarded(async { panic!("a bug") }).await;
        health.record("cannot upload", &panicked);
        assert_eq!(serious(), [false]);
        health.record("cannot upload", &panicked);
        assert_eq!(serious(), [true]);
        health.succeed();
        assert_eq!(serious(), [false; 0]);
        (0..2).for_each(|_| health.warn("it is private"));
        assert_eq!(serious(), [false]);
    }
}
