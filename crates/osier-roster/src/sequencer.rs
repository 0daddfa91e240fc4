//! Which record the sequencer writes next (`ROS-20`). It must be durable before anybody sees it.

use osier_core::{Cut, NodeId, NodeSecret, Timestamp, TopicId};

use crate::{
    amendment::Amendment,
    change::Change,
    limit::RECORD_SPANS_MAX,
    log::{Log, Rejection},
    name::Appearance,
    record::{DeviceCut, Record},
    refusal::{Limited, Refusal},
    request::Request,
    term::Term,
};

/// The shortest start of an id by which commands take a topic.
const ID_DIGITS_MIN: usize = 4;

/// The cut that keeps all that this node holds of a device in a topic.
pub(crate) type CutOf<'a> = &'a dyn Fn(TopicId, NodeId) -> Cut;

/// One decision of the node with this secret.
#[derive(Debug, Clone, Copy)]
pub struct Sequencer<'a> {
    pub log: &'a Log,
    pub secret: &'a NodeSecret,
    /// The only clock that judges expiry.
    pub now: Timestamp,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Sequenced {
    New(Record),
    /// The request is a retry, and the log has this record already.
    Known(Record),
}

impl Sequencer<'_> {
    pub fn sequence(&self, request: &Request, cut_of: CutOf<'_>) -> Result<Sequenced, Refusal> {
        if let Some(record) = self.log.record_of(request)
            && self.log.fork().is_none()
        {
            return Ok(Sequenced::Known(record.clone()));
        }
        self.require_office()?;
        let roster = self.log.roster();
        let cuts = cuts_of(&roster.permit(request, self.now)?.writers, cut_of);
        self.require_distinct_name(request)?;
        roster.require_rest(request, self.now)?;
        let place = (roster.head(), self.now);
        let record = Record::of_change(self.secret, place, request.clone(), cuts);
        if record.is_extended() && !roster.is_upgraded() {
            return Err(Refusal::NeedsUpgrade);
        }
        Ok(Sequenced::New(record))
    }

    fn require_distinct_name(&self, request: &Request) -> Result<(), Refusal> {
        let (name, renamed) = match request.change() {
            Change::CreateTopic(topic) => (&topic.name, None),
            Change::RenameTopic { topic, name } => (name, Some(topic)),
            _ => return Ok(()),
        };
        let appearance = Appearance::of(name);
        let roster = self.log.roster();
        // People name a topic by the start of its id too. A name goes first, and would get what they write there.
        let digits = name.trim().to_lowercase();
        let captures = |id: TopicId| {
            digits.len() >= ID_DIGITS_MIN
                && !roster.lists_reader(id, request.signer())
                && id.to_string().starts_with(&digits)
        };
        let mut others = roster
            .topics()
            .iter()
            .filter(|(id, _)| Some(*id) != renamed);
        if others.any(|(id, topic)| appearance.is_like(&topic.name) || captures(*id)) {
            return Err(Refusal::NameUsed);
        }
        Ok(())
    }

    /// The chains that [`Self::sequence`] would ask for. A request that it refuses has none.
    pub fn writers_ended_by(&self, request: &Request) -> Vec<(TopicId, NodeId)> {
        if self.require_office().is_err() {
            return Vec::new();
        }
        let permit = self.log.roster().permit(request, self.now);
        permit.map_or_default(|permit| permit.writers)
    }

    /// Accepts a term that names this node, and drops none of its records. It need not be the sequencer yet.
    pub fn begin_term(&self, term: &Term) -> Result<Sequenced, Refusal> {
        let me = self.secret.node_id();
        if term.draft().sequencer.node != me {
            return Err(Refusal::NotSequencer(me));
        }
        let record = Record::of_term(self.secret, term.clone());
        if self.log.contains(record.hash()) {
            return Ok(Sequenced::Known(record));
        }
        self.log.roster().permit_term(term)?;
        Ok(Sequenced::New(record))
    }

    /// Accepts a term that continues the other side of a fork. Returns the records that take this node there.
    pub fn begin_term_on(
        &self,
        mut branch: Vec<Record>,
        term: &Term,
    ) -> Result<Vec<Record>, Refusal> {
        let me = self.secret.node_id();
        if term.draft().sequencer.node != me {
            return Err(Refusal::NotSequencer(me));
        }
        branch.push(Record::of_term(self.secret, term.clone()));
        match self.log.clone().offer(&branch) {
            Ok(()) => Ok(branch),
            Err(Rejection::Invalid { refusal, .. }) => Err(refusal),
            Err(_) => Err(Refusal::Stale),
        }
    }

    /// Checks a term for which this node is to stop sequencing (`CLO-11`).
    pub fn check_resignation(&self, term: &Term) -> Result<(), Refusal> {
        self.require_office()?;
        self.log.roster().permit_term(term).map(drop)
    }

    /// The expiry that is to precede a request's record. It is for good, so a clock that is behind some link's record
    /// closes links only to make room (`CLO-10`).
    pub fn expire_before(&self, request: &Request) -> Option<Record> {
        let roster = self.log.roster();
        let mut lifetimes = roster
            .links()
            .values()
            .filter_map(|link| link.lifetime.as_ref());
        let is_behind = lifetimes.any(|lifetime| self.now < lifetime.start);
        self.expire()
            .filter(|_| match roster.permit(request, self.now) {
                Ok(_) => !is_behind,
                Err(Refusal::Limit { what, .. }) => {
                    matches!(what, Limited::Keys | Limited::Devices)
                }
                Err(_) => false,
            })
    }

    /// The record that closes the links that have expired, if there are any.
    pub fn expire(&self) -> Option<Record> {
        self.require_office().ok()?;
        let roster = self.log.roster();
        let is_due = roster
            .links()
            .values()
            .any(|link| link.has_expired(self.now));
        is_due.then(|| Record::of_expiry(self.secret, roster.head(), self.now))
    }

    /// `None` if the roster would refuse it.
    pub fn amend(&self, amendment: Amendment) -> Option<Record> {
        self.require_office().ok()?;
        let mut roster = self.log.roster().clone();
        let record = Record::of_amendment(self.secret, (roster.head(), self.now), amendment);
        roster.apply(&record).is_ok().then_some(record)
    }

    fn require_office(&self) -> Result<(), Refusal> {
        let me = self.secret.node_id();
        if self.log.roster().sequencer() != me {
            return Err(Refusal::NotSequencer(me));
        }
        if self.log.fork().is_some() {
            return Err(Refusal::Forked);
        }
        Ok(())
    }
}

/// The devices share the room in a record. What does not fit is set aside, and a revision offers it to the admins.
pub(crate) fn cuts_of(writers: &[(TopicId, NodeId)], cut_of: CutOf<'_>) -> Vec<DeviceCut> {
    let mut cuts = Vec::new();
    for &(topic, device) in writers {
        let cut = Cut::new(
            cut_of(topic, device).spans().to_vec(),
            RECORD_SPANS_MAX / writers.len(),
        );
        if cut != Cut::default() {
            cuts.push(DeviceCut { topic, device, cut });
        }
    }
    cuts
}
