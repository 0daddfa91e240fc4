//! Serves the local API's moderation routes.

use std::fmt::Display;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use osier_api::Moderated;
use osier_api::ModerationLog;
use osier_api::ModerationRecord;
use osier_api::ModerationRequest;
use osier_api::ModerationRules;
use osier_api::Reported;
use osier_api::Reports;
use osier_api::SharedIn;
use osier_api::Unfollowed;
use osier_api::hex;
use osier_daemon::Moderation;
use osier_daemon::ModerationError;
use osier_relay::Decision;
use osier_relay::RelayError;
use osier_relay::Target;
use osier_relay::moderation::Action;
use osier_relay::moderation::Category;
use osier_relay::moderation::Subject;
use osier_relay::moderation::Verb;

use super::Intake;
use super::default_topic;
use super::routed;

/// Subjects per request, which is one transaction. Over it: refused.
const SUBJECTS_MAX: usize = 10_000;
const LOG_PAGE_RECORDS: usize = 100;
const PREVIEW_CHARS_MAX: usize = 500;

type Result<T> = std::result::Result<T, ModerationError>;

impl Moderation for Intake {
    fn act(&self, request: ModerationRequest) -> BoxFuture<'_, Result<Moderated>> {
        async move {
            let actions = parse(&request)?;
            let target = (request.local != Some(true)).then(|| self.relay_target());
            let may_remove = actions
                .iter()
                .any(|it| it.verb() == Verb::Remove || it.subject().category() == Category::Node);
            let mut moderator = self.moderator.clone();
            // A reload may have created it.
            moderator.relay_key = self.relay.read().relay_key;
            let acted = moderator.act(actions, None, target.transpose()?).await;
            let acted = acted.map_err(|error| match error {
                RelayError::OwnKey => invalid(error),
                _ => failed(error),
            })?;
            // An offline command has no background task to leave this to.
            if may_remove {
                moderator.erase().map_err(failed)?;
            }
            let topics = acted.topics.into_iter().map(|(topic, error)| SharedIn {
                topic: hex(topic),
                error,
            });
            Ok(Moderated {
                records: acted.decisions.iter().map(record).collect(),
                removed: acted.removed,
                topics: topics.collect(),
            })
        }
        .boxed()
    }

    fn rules(&self) -> Result<ModerationRules> {
        let view = self.moderator.view().map_err(failed)?;
        let mut rules = Vec::new();
        for category in [
            Category::Node,
            Category::Kind,
            Category::Address,
            Category::Key,
        ] {
            rules.extend(view.rules(category).map_err(failed)?.iter().map(record));
        }
        let unfollowed = view.unfollowed().map_err(failed)?.into_iter();
        let unfollowed = unfollowed.map(|(node, records)| Unfollowed {
            node: hex(node),
            records,
        });
        Ok(ModerationRules {
            rules,
            unfollowed: unfollowed.collect(),
        })
    }

    fn log(&self, after: Option<&str>) -> Result<ModerationLog> {
        let after = after.map(str::parse).transpose().map_err(invalid)?;
        let view = self.moderator.view().map_err(failed)?;
        let mut page = view
            .moderation_log(after, LOG_PAGE_RECORDS + 1)
            .map_err(failed)?;
        let has_more = page.len() > LOG_PAGE_RECORDS;
        page.truncate(LOG_PAGE_RECORDS);
        Ok(ModerationLog {
            records: page.iter().map(record).collect(),
            next: page
                .last()
                .filter(|_| has_more)
                .map(|it| it.cursor().to_string()),
        })
    }

    fn reports(&self) -> Result<Reports> {
        let view = self.moderator.view().map_err(failed)?;
        let found = view.reports().map_err(failed)?;
        let preview = |text: &str| text.chars().take(PREVIEW_CHARS_MAX).collect();
        let reports = found.open.into_iter().map(|it| {
            let (author, content) = match &it.event {
                Some(event) => (hex(event.pubkey()), event.content()),
                None => (hex(it.subject), ""),
            };
            Reported {
                subject_type: it.subject.category().to_string(),
                subject: hex(it.subject),
                author,
                content: preview(content),
                reporters: it.reporters.len() as u64,
                labels: it.types.into_iter().collect(),
                comment: preview(it.newest.content()),
            }
        });
        Ok(Reports {
            reports: reports.collect(),
            truncated: found.is_truncated,
        })
    }
}

impl Intake {
    fn relay_target(&self) -> Result<Target> {
        let relay = self.relay.read();
        default_topic(&self.osier, &relay)
            .and_then(|topic| routed(&self.osier, &relay, topic))
            .map_err(invalid)
    }
}

fn parse(request: &ModerationRequest) -> Result<Vec<Action>> {
    let verbs = "`action` must be remove, ban, allow, dismiss, follow or clear";
    let verb = request.action.parse().map_err(|_| invalid(verbs))?;
    let types = "`type` must be event, key, kind, address or node";
    let category = request.subject_type.parse().map_err(|_| invalid(types))?;
    if !(1..=SUBJECTS_MAX).contains(&request.subjects.len()) {
        return Err(invalid(format!("give 1 to {SUBJECTS_MAX} subjects")));
    }
    let reason = request.reason.as_deref().unwrap_or_default();
    let action = |text| Action::new(verb, Subject::parse(category, text)?, reason);
    request
        .subjects
        .iter()
        .map(|text| action(text).map_err(invalid))
        .collect()
}

fn record(Decision { node, record }: &Decision) -> ModerationRecord {
    let subject = record.action.subject();
    ModerationRecord {
        time_ms: record.time_ms,
        node: hex(node),
        by: record.by.map(hex),
        action: record.action.verb().to_string(),
        subject_type: subject.category().to_string(),
        subject: subject.to_string(),
        reason: record.action.reason().to_owned(),
    }
}

fn invalid(error: impl Display) -> ModerationError {
    ModerationError::Invalid(error.to_string())
}

fn failed(error: impl Display) -> ModerationError {
    ModerationError::Failed(error.to_string())
}
