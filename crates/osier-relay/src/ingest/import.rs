//! Verifies and stores events from files and other relays.

use std::{collections::BTreeSet, sync::Arc, time::Instant};

use bytes::Bytes;
use osier::{Osier, Topic};
use osier_nostr::{
    Event, EventKey, EventKind, Hidden, Prefix, PublicKey, Reason, UnverifiedEvent, groups,
    moderation::Lists,
    nip::{nip17::Gate, nip70},
};
use osier_nostr_db::{Admission, EventIndex, verify_in_parallel};

use crate::{
    Attached,
    access::plugin::{Decision, Plugin, Request, RequestSource},
    clock::Clock,
    error::RelayError,
    ingest::{
        admission::BatchAdmission,
        import_records::{ImportInput, ImportRecord, ImportRecords},
        no_topic,
        private_groups::{PrivateGroups, Survey},
        running_imports::{ImportGuard, LeaseRefused, RunningImports},
        target::Target,
    },
    limit,
    query::unfinished::UnfinishedImports,
};

#[derive(Debug, Clone)]
pub struct Importer {
    index: EventIndex,
    clock: Clock,
    /// How far ahead an event may be dated: the same limit as for clients.
    newest_s: u64,
    /// The relay's own, if this node has it.
    key: Option<EventKey>,
    plugin: Arc<Plugin>,
    running: Arc<RunningImports>,
    private_groups: Arc<PrivateGroups>,
    unfinished: Arc<UnfinishedImports>,
    osier: Osier,
}

/// The source of the events. It decides whether protected events are accepted (`NOS-32`).
#[derive(Debug, Clone, Copy)]
pub enum EventSource<'k> {
    Operator,
    /// Signed by the relay itself, which no ban applies to.
    Own,
    Relay {
        url: &'k str,
        /// The keys with which this node authenticates there.
        keys: &'k BTreeSet<PublicKey>,
        is_live: bool,
    },
}

impl EventSource<'_> {
    /// A relay shows private groups only to a client that has authenticated.
    fn may_have_private_groups(self) -> bool {
        match self {
            Self::Operator => true,
            Self::Own => false,
            Self::Relay { keys, .. } => !keys.is_empty(),
        }
    }

    fn refusal(self, event: &Event, lists: &Lists, gate: &Gate) -> Option<Reason> {
        match self {
            Self::Own => None,
            Self::Operator => lists.refusal(event),
            // The other relay did not apply this group's rules (`GRP-205`).
            Self::Relay { .. } if gate.is_in_hosted_group(event) => Some(Reason::new(
                Prefix::Restricted,
                "its group is hosted here; publish it to this relay",
            )),
            // Anybody can sign one, and it would cost every broad query its `finish` (`NOS-61`).
            Self::Relay { .. } if groups::is_any_record(event) => Some(Reason::new(
                Prefix::Restricted,
                "it is a group record of another relay",
            )),
            Self::Relay { keys, .. } => lists
                .refusal(event)
                .or_else(|| nip70::check(event, keys).err()),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Imported {
    /// Newly stored events.
    pub stored: u64,
    /// Duplicates.
    pub held: u64,
    pub refused: u64,
    /// Zero-based line and reason of the first [`limit::IMPORT_REASONS_MAX`] refusals.
    pub reasons: Vec<(u64, String)>,
    /// Lines refused because their event is deleted here.
    pub deleted: Vec<u64>,
    pub unhosted_groups: Option<UnhostedGroups>,
}

/// What has become of imported events whose groups this node does not host. The greater risk sorts later.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnhostedGroups {
    /// Groups are on, or a record says that they are elsewhere (`GRP-4`, `GRP-213`).
    Hidden,
    /// Everybody can read them (`GRP-215`).
    Public,
}

/// Whether `json` is a Nostr event with a valid id and signature.
pub fn is_authentic(json: &str) -> bool {
    UnverifiedEvent::parse(json).is_ok_and(|event| event.verify().is_ok())
}

/// A value with its zero-based line number.
type Numbered<T> = (u64, T);

/// An event, or the reason to refuse its line.
type Checked = Numbered<Result<Event, String>>;

impl Importer {
    pub(crate) fn new(attached: &Attached) -> Self {
        Self {
            index: attached.index.clone(),
            clock: attached.clock,
            newest_s: attached.settings.nostr.newest_s,
            key: attached.settings.key.clone(),
            plugin: Arc::clone(&attached.plugin),
            running: Arc::clone(&attached.imports),
            private_groups: Arc::clone(&attached.private_groups),
            unfinished: Arc::clone(&attached.unfinished),
            osier: attached.osier.clone(),
        }
    }

    /// Records an import of many requests in its topic (`NOS-262`). It counts as running for [`limit::IMPORT_LEASE`] from now.
    pub async fn announce(
        &self,
        topic: &Topic,
        name: &str,
        input: &ImportInput,
    ) -> Result<(), RelayError> {
        if name.len().max(input.first.as_ref().map_or(0, String::len))
            > limit::IMPORT_NAME_BYTES_MAX
        {
            return Err(LeaseRefused::LongName.into());
        }
        // It takes no events.
        if topic.is_closed() {
            return Ok(());
        }
        let _recording = self.running.recording.lock().await;
        if self.index.db().serves(&topic.id()) {
            self.running.renew(topic.id(), name, Instant::now())?;
        }
        let records = tokio::task::block_in_place(|| ImportRecords::read(&self.osier, topic))?;
        records.begin(topic, self.osier.id(), name, input).await?;
        self.report_unfinished(topic);
        Ok(())
    }

    /// Ends this node's import of that name, or any node's with that id, and those that it has repeated. Returns their number.
    pub async fn end(
        &self,
        topic: &Topic,
        name: &str,
        input: &ImportInput,
    ) -> Result<u64, RelayError> {
        let _recording = self.running.recording.lock().await;
        let me = self.osier.id();
        let records = tokio::task::block_in_place(|| ImportRecords::read(&self.osier, topic))?;
        let is_meant = |record: &ImportRecord| {
            record.node == me && record.name == name
                || record.id() == name
                || input.repeats(&record.input)
        };
        let ended = records.end(topic, me, is_meant).await?;
        // A query right after the import gets `finish`.
        self.report_unfinished(topic);
        for record in records.unfinished().filter(|record| is_meant(record)) {
            self.running.end(topic.id(), &record.name);
        }
        self.running.end(topic.id(), name);
        Ok(ended)
    }

    /// Lists a topic's unfinished imports among the node's problems. A running relay keeps that up to date.
    pub fn report_unfinished(&self, topic: &Topic) {
        if self.index.db().serves(&topic.id()) && !topic.is_closed() {
            self.unfinished.note_change(topic.id());
            tokio::task::block_in_place(|| self.unfinished.update());
        }
    }

    /// Withholds `finish` while the guard lives, unless the relay serves none of the topics.
    pub(crate) fn guard(&self, target: &Target) -> Option<ImportGuard> {
        let mut topics = target.topics();
        let is_served = topics.any(|topic| self.index.db().serves(&topic.id()));
        is_served.then(|| self.running.guard())
    }

    /// Durably stores the new, visible events among these JSON lines. Needs a multi-threaded
    /// runtime. After an error, earlier batches stay and a retry is harmless.
    pub async fn import(
        &self,
        target: &Target,
        lines: &Bytes,
        event_source: EventSource<'_>,
    ) -> Result<Imported, RelayError> {
        // A transfer has a guard of its own. Live events and the relay's own are no import.
        let _guard = match event_source {
            EventSource::Operator => self.guard(target),
            EventSource::Own | EventSource::Relay { .. } => None,
        };
        let mut imported = Imported::default();
        let all: Vec<Numbered<&[u8]>> = (0..).zip(lines.split(|byte| *byte == b'\n')).collect();
        let serves_group_events =
            tokio::task::block_in_place(|| self.survey_groups(&all, event_source));
        for batch in all.chunks(limit::APPEND_EVENTS_MAX) {
            let mut batch = tokio::task::block_in_place(|| self.verify(batch, event_source));
            if serves_group_events {
                self.refuse_private_groups(&mut batch);
            }
            self.ask_plugin(&mut batch, event_source).await?;
            let fresh = tokio::task::block_in_place(|| {
                self.admit_batch(batch, target, event_source, &mut imported)
            })?;
            for id in target.topics().map(Topic::id) {
                let routed = fresh.iter().filter(|event| target.of(event) == Some(id));
                let notice = self.notice_before(routed.clone());
                let own: Vec<_> = notice.iter().chain(routed).collect();
                if !own.is_empty() {
                    target.store(&self.index, id, &own).await?;
                }
            }
            imported.stored += fresh.len() as u64;
            if event_source.may_have_private_groups()
                && fresh.iter().any(|event| self.is_unhosted(event))
            {
                imported.unhosted_groups = Some(if serves_group_events {
                    UnhostedGroups::Public
                } else {
                    UnhostedGroups::Hidden
                });
            }
        }
        Ok(imported)
    }

    fn is_unhosted(&self, event: &Event) -> bool {
        let gate = &self.index.db().settings().gate;
        // A list names its group in another tag, and a notice names none.
        let names_group = event.values("h").any(|id| !id.is_empty());
        names_group && !(gate.groups().is_some() && gate.is_in_hosted_group(event))
    }

    /// Whether the source may have private groups, and this node would show their events to everybody.
    pub(crate) fn would_publish_groups(&self, event_source: EventSource<'_>) -> bool {
        let gate = &self.index.db().settings().gate;
        event_source.may_have_private_groups()
            && gate.groups().is_none()
            && !gate.hosted_elsewhere().is_known()
    }

    pub(crate) fn note_private_groups<'l>(&self, lines: impl Iterator<Item = &'l [u8]>) {
        self.private_groups.learn(Survey::of(lines));
    }

    /// Notes the groups that the lines describe as private. Returns whether their events must be refused.
    fn survey_groups(&self, lines: &[Numbered<&[u8]>], event_source: EventSource<'_>) -> bool {
        if !self.would_publish_groups(event_source) {
            return false;
        }
        let survey = Survey::of(lines.iter().map(|(_, line)| *line));
        // Another relay's record is refused, and so hides nothing.
        if survey.has_record && matches!(event_source, EventSource::Operator) {
            return false;
        }
        self.private_groups.learn(survey);
        true
    }

    fn refuse_private_groups(&self, batch: &mut [Checked]) {
        for (_, outcome) in batch {
            if let Ok(event) = outcome
                && let Some(why) = self.private_groups.refusal(event)
            {
                *outcome = Err(why);
            }
        }
    }

    /// The record without which a node with groups off would serve these events (`GRP-214`).
    fn notice_before<'e>(&self, mut events: impl Iterator<Item = &'e Event>) -> Option<Event> {
        let groups = self.index.db().settings().gate.groups()?;
        let notice = groups.notice(self.clock.now().wall)?;
        let key = self.key.as_ref()?;
        events.any(groups::is_group_event).then(|| notice.sign(key))
    }

    /// A failure ends the transfer, so that the next one asks for the events again (`ACC-3`).
    async fn ask_plugin(
        &self,
        batch: &mut [Checked],
        event_source: EventSource<'_>,
    ) -> Result<(), RelayError> {
        let source = match event_source {
            EventSource::Operator | EventSource::Own => return Ok(()),
            EventSource::Relay { url, is_live, .. } if is_live => RequestSource::Stream(url),
            EventSource::Relay { url, .. } => RequestSource::Sync(url),
        };
        let received_at = self.clock.now().wall;
        for (_, outcome) in batch {
            let Ok(event) = outcome.clone() else { continue };
            let request = Request {
                event,
                received_at,
                source,
                authed: None,
            };
            match self.plugin.decide(&request).await? {
                Decision::Accept => {}
                Decision::Reject(reason) => *outcome = Err(reason.text().to_owned()),
                Decision::ShadowReject => *outcome = Err("dropped by relay.plugin".to_owned()),
            }
        }
        Ok(())
    }

    fn admit_batch(
        &self,
        batch: Vec<Checked>,
        target: &Target,
        event_source: EventSource<'_>,
        imported: &mut Imported,
    ) -> Result<Vec<Event>, RelayError> {
        let mut admission = BatchAdmission::new(&self.index, self.clock.now().wall)?;
        let filled = target.filled_view(&self.index)?;
        let lists = self.index.lists();
        let gate = &self.index.db().settings().gate;
        let mut seen = BTreeSet::new();
        let mut fresh = Vec::new();
        for (at, outcome) in batch {
            let event = match outcome {
                Ok(event) => event,
                Err(why) => {
                    imported.refuse(at, why);
                    continue;
                }
            };
            let refusal = match target.of(&event) {
                Some(topic) => event_source
                    .refusal(&event, &lists, gate)
                    .or(admission.refusal(topic, &event)?),
                None => Some(no_topic()),
            };
            if let Some(reason) = refusal {
                imported.refuse(at, reason.text().to_owned());
                continue;
            }
            let is_first = seen.insert(event.id());
            match admission.admit(&event)? {
                Admission::New => fresh.push(event),
                Admission::Duplicate => match &filled {
                    Some(topic) if is_first && !topic.contains(&event.id())? => fresh.push(event),
                    _ => imported.held += 1,
                },
                Admission::Hidden(hidden) => {
                    if hidden == Hidden::Deleted {
                        imported.deleted.push(at);
                    }
                    imported.refuse(at, hidden.reason().text().to_owned());
                }
            }
        }
        Ok(fresh)
    }

    /// Verifies non-empty lines on all cores, preserving their order.
    fn verify(&self, batch: &[Numbered<&[u8]>], event_source: EventSource<'_>) -> Vec<Checked> {
        let mut lines = batch.to_vec();
        lines.retain(|(_, line)| !line.trim_ascii().is_empty());
        let parse = |(_, line): &Numbered<&[u8]>| self.parse(line, event_source);
        let outcomes = verify_in_parallel(&lines, parse).into_iter();
        let outcomes = outcomes.map(|parsed| parsed?.map_err(|error| error.to_string()));
        lines.iter().map(|(at, _)| *at).zip(outcomes).collect()
    }

    fn parse(&self, line: &[u8], event_source: EventSource<'_>) -> Result<UnverifiedEvent, String> {
        let text = std::str::from_utf8(line).map_err(|_| "the line is not UTF-8".to_owned())?;
        let event = UnverifiedEvent::parse(text.trim()).map_err(|error| error.to_string())?;
        let kind = event.claimed_kind();
        if kind == EventKind::AUTH || kind.is_ephemeral() {
            return Err(format!("events of kind {} are never stored", kind.get()));
        }
        // Such a date, often milliseconds by mistake, would outrank every later version. The relay's own
        // event has it in order to outrank one that a wrong clock has dated.
        let is_own = matches!(event_source, EventSource::Own);
        if !is_own && event.claimed_time() > self.clock.now().wall.after(self.newest_s) {
            return Err(format!(
                "the event is dated too far in the future: created_at {} is more than {} s ahead",
                event.claimed_time().get(),
                self.newest_s
            ));
        }
        Ok(event)
    }
}

impl Imported {
    fn refuse(&mut self, at: u64, why: String) {
        self.refused += 1;
        if self.reasons.len() < limit::IMPORT_REASONS_MAX {
            self.reasons.push((at, why));
        }
    }
}
