//! Faults in the background, which no caller is there to receive.

use std::{collections::BTreeMap, fmt::Display, sync::Arc};

use osier_core::{Timestamp, TopicId};
use parking_lot::Mutex;

use crate::clock::wall_clock;

/// Something that keeps failing while the node runs.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Problem {
    /// What is affected, as one word: `upload`, `bucket`, `clock`, `space`, `store` or
    /// `iroh_relay`. A program may add others.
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
pub struct Problems(Arc<Mutex<BTreeMap<Key, Problem>>>);

/// The part, the topic, and which of the part's jobs it is.
type Key = (&'static str, Option<TopicId>, String);

/// Where one background job reports how its last attempt went. It does not keep the node open.
#[derive(Debug, Clone)]
pub struct Health {
    problems: Problems,
    key: Key,
}

impl Problems {
    pub fn list(&self) -> Vec<Problem> {
        self.0.lock().values().cloned().collect()
    }

    pub fn health(&self, part: &'static str, topic: Option<TopicId>, job: &str) -> Health {
        Health {
            problems: self.clone(),
            key: (part, topic, job.to_owned()),
        }
    }

    /// Forgets a topic's problems, or only those of one part.
    pub fn forget(&self, topic: TopicId, part: Option<&str>) {
        let is_meant = |problem: &Problem| {
            problem.topic == Some(topic) && part.is_none_or(|part| part == problem.part)
        };
        self.0.lock().retain(|_, problem| !is_meant(problem));
    }
}

impl Health {
    /// Reports a failure. The second in a row is serious.
    pub fn fail(&self, text: impl Display) {
        self.report(text.to_string(), true);
    }

    /// Reports a failure that no other attempt can end. It is serious at once.
    #[doc(hidden)]
    pub fn fail_for_good(&self, text: impl Display) {
        self.warn(&text);
        self.fail(&text);
    }

    /// Reports something that is never serious, such as a fault of somebody else's server.
    pub fn warn(&self, text: impl Display) {
        self.report(text.to_string(), false);
    }

    /// Like [`Health::warn`], without a line in the log, for what can be part of ordinary work.
    pub fn note(&self, text: impl Display) {
        self.list(text.to_string(), false);
    }

    /// Reports that the job works.
    pub fn succeed(&self) {
        if let Some(Problem { part, topic, .. }) = self.problems.0.lock().remove(&self.key) {
            tracing::info!(part, ?topic, "it works again");
        }
    }

    /// Calls [`Health::succeed`], or [`Health::fail`] with `what` failed and why.
    pub fn record<T>(&self, what: &str, result: &Result<T, impl Display>) {
        match result {
            Ok(_) => self.succeed(),
            Err(error) => self.fail(format_args!("{what}: {error}")),
        }
    }

    fn report(&self, text: String, may_be_serious: bool) {
        let (part, topic, _) = self.key;
        if self
            .problems
            .0
            .lock()
            .get(&self.key)
            .is_none_or(|before| before.text != text)
        {
            tracing::warn!(part, ?topic, "{text}");
        }
        self.list(text, may_be_serious);
    }

    fn list(&self, text: String, may_be_serious: bool) {
        let (part, topic, _) = self.key;
        let mut problems = self.problems.0.lock();
        let before = problems.get(&self.key);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_serious_from_the_second_time_until_the_job_works() {
        let problems = Problems::default();
        let health = problems.health("upload", None, "");
        let serious = || -> Vec<_> {
            problems
                .list()
                .iter()
                .map(|problem| problem.is_serious)
                .collect()
        };
        let failed: Result<(), &str> = Err("no answer");
        health.record("cannot upload", &failed);
        assert_eq!(serious(), [false]);
        health.record("cannot upload", &failed);
        assert_eq!(serious(), [true]);
        health.succeed();
        assert_eq!(serious(), [false; 0]);
        health.warn("the bucket is private");
        health.warn("the bucket is private");
        assert_eq!(serious(), [false]);
    }
}
