//! How the sequencer answers a request or a term (`ROS-20`, `CLO-10`).
//!
//! It has no state of its own. It signs only records that the roster accepts.

use std::borrow::Cow;

use osier_core::{NodeId, TopicId};
use osier_roster::{
    Amendment, Halt, Handover, Log, Record, Refusal, Request, Revision, Sequenced, Submission, Term,
};

use crate::{
    context::Context,
    space::{
        base::SpaceBase,
        context::{CAN_SEQUENCE, SpaceContext, sequencer},
        handover::Handovers,
        inbox::{Effects, Preparation},
    },
    topic::{Topic, closed::Directive},
};

#[derive(Debug)]
pub(crate) enum Decision {
    /// It is a retry.
    Known,
    Append(Vec<Record>),
    /// These chains must be read first.
    Cut(Request, Vec<(TopicId, NodeId)>),
    /// The present sequencer must be drained first.
    TakeOver(Term),
}

pub(super) fn decide(
    base: &SpaceBase,
    handovers: &Handovers,
    log: Option<&Log>,
    (submission, preparation): (&Submission, Preparation),
    effects: &mut Effects,
    sx: &SpaceContext<'_>,
) -> Result<Decision, Refusal> {
    let me = sx.cx.me;
    if !CAN_SEQUENCE || !sx.all_are([sx.cx.topic], Topic::acts_as_archive) {
        return Err(Refusal::NotSequencer(me));
    }
    match (submission, log) {
        (Submission::Term(term, _), None) => found(base, term, effects, &sx.cx),
        (Submission::Request(_), None) => Err(Refusal::NotSequencer(me)),
        (Submission::Request(request), Some(log)) => {
            decide_request(handovers, log, (request, preparation), effects, sx)
        }
        (Submission::Term(term, handover), Some(log)) => {
            decide_term(handovers, log, (term, *handover, preparation), effects, sx)
        }
    }
}

fn found(
    base: &SpaceBase,
    term: &Term,
    effects: &mut Effects,
    cx: &Context<'_>,
) -> Result<Decision, Refusal> {
    let record = Record::of_term(cx.secret, term.clone());
    if record.hash() != base.first_record() || Log::found(record.clone()).is_err() {
        return Err(Refusal::NotSequencer(cx.me));
    }
    effects.created.push(cx.topic);
    effects.directives.push((cx.topic, Directive::Found));
    Ok(Decision::Append(vec![record]))
}

fn decide_request(
    handovers: &Handovers,
    log: &Log,
    (request, preparation): (&Request, Preparation),
    effects: &mut Effects,
    sx: &SpaceContext<'_>,
) -> Result<Decision, Refusal> {
    // A sequencer signs nothing unasked. After a rollback, any record would fork the roster.
    let mut records = Vec::from_iter(sequencer(log, &sx.cx).expire_before(request));
    let mut log = Cow::Borrowed(log);
    if !records.is_empty() {
        log.to_mut()
            .offer(&records)
            .expect("a sequencer writes only valid records");
    }
    let log = &*log;
    let sequencer = sequencer(log, &sx.cx);
    let cuts = match preparation {
        Preparation::Cuts(cuts) => cuts,
        Preparation::None | Preparation::Branch(_) => Vec::new(),
    };
    let cut_of = |topic, device| {
        revision_among(&cuts, (topic, device)).map_or_default(|revision| revision.cut.clone())
    };
    let sequenced = sequencer.sequence(request, &cut_of);
    if matches!(sequenced, Ok(Sequenced::Known(_))) {
        return Ok(Decision::Known);
    }
    // Any other refusal may be due to the records that a restore has lost.
    if !matches!(sequenced, Err(Refusal::NotSequencer(_) | Refusal::Forked)) {
        require_office(handovers, log, sx)?;
        if has_unseen_run(log, sx) {
            return Err(Refusal::Incomplete);
        }
    }
    let (Sequenced::New(record) | Sequenced::Known(record)) = sequenced?;
    let writers = sequencer.writers_ended_by(request);
    if writers
        .iter()
        .any(|writer| revision_among(&cuts, *writer).is_none())
    {
        require_complete(writers.iter().map(|(topic, _)| *topic), sx)?;
        return Ok(Decision::Cut(request.clone(), writers));
    }
    effects
        .cut_devices
        .extend(writers.iter().map(|(_, device)| *device));
    records.push(record);
    Ok(Decision::Append(records))
}

fn decide_term(
    handovers: &Handovers,
    log: &Log,
    (term, handover, preparation): (&Term, Handover, Preparation),
    effects: &mut Effects,
    sx: &SpaceContext<'_>,
) -> Result<Decision, Refusal> {
    let sequencer = sequencer(log, &sx.cx);
    let mut records = match preparation {
        Preparation::Branch(branch) if handover == Handover::Skipped => {
            sequencer.begin_term_on(branch, term)?
        }
        _ => match sequencer.begin_term(term)? {
            Sequenced::New(record) => vec![record],
            Sequenced::Known(_) => return Ok(Decision::Known),
        },
    };
    if handovers.is_under_way() {
        return Err(Refusal::Busy);
    }
    let control = sx.cx.topic;
    let topics = || log.roster().topics().keys().copied().chain([control]);
    match handover {
        Handover::Drained if log.roster().sequencer() == sx.cx.me => {
            require_complete([control], sx)?;
        }
        Handover::Drained => {
            // The old sequencer takes no entries meanwhile, so the bulk must be here already.
            if !sx.all_are(topics(), Topic::has_everything) {
                return Err(Refusal::Busy);
            }
            return Ok(Decision::TakeOver(term.clone()));
        }
        Handover::Skipped => {
            let directive = if has_unseen_run(log, sx) {
                Directive::DeclareUnseenRun(sx.cx.wall)
            } else {
                Directive::Declare(sx.cx.wall)
            };
            effects.directives.push((control, directive));
        }
        Handover::DeclaredLost => {
            if !sx.all_are(topics(), |_| true) {
                return Err(Refusal::Busy);
            }
            effects
                .directives
                .extend(topics().map(|topic| (topic, Directive::Declare(sx.cx.wall))));
        }
    }
    records.extend(loss_with(log, &records, handover, &sx.cx));
    Ok(Decision::Append(records))
}

/// A sequencer that may have lost records would sign a second one for their position.
pub(super) fn require_office(
    handovers: &Handovers,
    log: &Log,
    sx: &SpaceContext<'_>,
) -> Result<(), Refusal> {
    if handovers.has_resigned() || log.halt() == Some(Halt::Superseded) {
        return Err(Refusal::Busy);
    }
    require_complete([sx.cx.topic], sx)
}

/// A run whose end nobody saw may have signed records too, even if only another topic shows that run (`STO-234`).
fn has_unseen_run(log: &Log, sx: &SpaceContext<'_>) -> bool {
    // A replacement gives up the lost records first, and the topics' entries only after its own requests (`CLO-11`).
    if sx.all_are([sx.cx.topic], Topic::is_declared_since_loss) {
        return false;
    }
    let mut topics = log
        .roster()
        .topics()
        .keys()
        .filter_map(|id| sx.topics.get(id));
    topics.any(|topic| topic.has_unseen_run())
}

/// A cut made from part of a topic would withdraw entries that were confirmed.
fn require_complete(
    topics: impl IntoIterator<Item = TopicId>,
    sx: &SpaceContext<'_>,
) -> Result<(), Refusal> {
    for id in topics {
        // A new topic is opened a moment after its record.
        let topic = sx.topics.get(&id).ok_or(Refusal::Busy)?;
        if !topic.vouches_for_itself() {
            return Err(Refusal::Incomplete);
        }
    }
    Ok(())
}

pub(super) fn revision_among(cuts: &[Revision], writer: (TopicId, NodeId)) -> Option<&Revision> {
    let at = cuts
        .binary_search_by_key(&writer, |read| (read.topic, read.device))
        .ok()?;
    Some(&cuts[at])
}

/// The record that tells the members that a replaced sequencer may have more (`CLO-11`). `records` end with the term.
fn loss_with(
    log: &Log,
    records: &[Record],
    handover: Handover,
    cx: &Context<'_>,
) -> Option<Record> {
    let terms_back = match handover {
        Handover::Drained => return None,
        Handover::Skipped => 1,
        Handover::DeclaredLost => 2,
    };
    let mut log = log.clone();
    log.offer(records).ok()?;
    let former = log
        .terms()
        .iter()
        .nth_back(terms_back)
        .map(Record::signer)
        .filter(|node| *node != cx.me)?;
    let topics = log.roster().topics().keys().copied().collect();
    sequencer(&log, cx).amend(Amendment::Loss {
        topics,
        former: Some(former),
    })
}

#[cfg(test)]
mod tests {
    use osier_core::{RecordHash, Ticket, TopicSecret, Writing};

    use super::*;
    use crate::fixture::{Fixture, OWNER, term};

    #[test]
    fn a_term_founds_only_the_space_that_it_names() {
        let mut fixture = Fixture::new(OWNER, Writing::Open);
        let first = term(OWNER, None);
        let own = Record::of_term(fixture.cx().secret, first.clone()).hash();
        for (space, is_founded) in [(own, true), (RecordHash::from_bytes([1; 32]), false)] {
            let ticket = Ticket::closed(space, TopicSecret::from_bytes([1; 32]), "t").unwrap();
            let base = SpaceBase::new(ticket, None);
            let decision = found(&base, &first, &mut Effects::default(), &fixture.cx());
            assert_eq!(decision.is_ok(), is_founded);
        }
    }
}
