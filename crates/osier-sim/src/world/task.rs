//! The calls that take several steps. The decisions in them are those of `osier_sync`, as in the library.
//!
//! A task ends with its node, or when one of its commands fails.

use std::time::Duration;

use osier_core::{NodeSecret, RecordHash};
use osier_sync::{
    CommandId, Replacement, ReplacementStep, Reply, RosterCommand, TimelineId, has_joined,
};

use super::{Event, NodeEvent, World, space::Link, unread::Count, value::ValueWrite};
use crate::{
    clock::{MS, SEC, Time},
    event::NodeIndex,
};

const POLL: Time = 20 * MS;

/// Longer than the timeouts of all steps of a replacement.
const REPLACED_WITHIN: Time = 120 * SEC;

#[derive(Debug)]
pub(crate) enum Task {
    FollowRoster,
    Call(RosterCommand),
    /// Hands out the link that the command has opened.
    ShareLink(NodeSecret),
    /// With the new server.
    Replace(Replacement, NodeIndex),
    /// The command has set or cleared a value.
    FinishValue(ValueWrite),
    RetractFromOtherDevices(ValueWrite, TimelineId),
    Count(Count),
}

impl World {
    /// Runs a task once a command has succeeded, or in a moment.
    pub(crate) fn begin_task(&mut self, node: NodeIndex, after: Option<CommandId>, task: Task) {
        self.schedule_task(POLL, node, after, task);
    }

    fn schedule_task(&mut self, wait: Time, node: NodeIndex, after: Option<CommandId>, task: Task) {
        self.nodes[node].running().tasks += 1;
        let task = Box::new(task);
        self.schedule(self.now + wait, node, NodeEvent::Task { after, task });
    }

    pub(crate) fn call_then(&mut self, node: NodeIndex, what: RosterCommand, task: Task) {
        if let Some(command) = self.call(node, what) {
            self.begin_task(node, Some(command), task);
        }
    }

    pub(super) fn run_task(&mut self, node: NodeIndex, after: Option<CommandId>, task: Task) {
        self.nodes[node].running().tasks -= 1;
        let reply = match after.map(|command| self.replies.get(&command)) {
            None => Reply::Done,
            Some(None) => return self.begin_task(node, after, task),
            Some(Some(Ok(reply))) => reply.clone(),
            Some(Some(Err(_))) => return,
        };
        match (task, reply) {
            (Task::FollowRoster, _) => self.follow_roster(node),
            (Task::Call(what), _) => _ = self.call(node, what),
            (Task::ShareLink(secret), Reply::Recorded(record)) => {
                self.space_mut().links.push(Link { secret, record });
            }
            (Task::Replace(replacement, server), _) => {
                self.continue_replacement(node, replacement, server);
            }
            (Task::FinishValue(write), Reply::Published(hashes)) => {
                self.finish_value(node, write, hashes[0]);
            }
            (Task::RetractFromOtherDevices(write, view), _) => {
                self.retract_from_other_devices(node, write, view);
            }
            (Task::Count(count), _) => self.finish_count(node, count),
            (task, reply) => unreachable!("{reply:?} does not answer {task:?}"),
        }
    }

    /// Has the owner replace the server from this device. Returns whether that has succeeded.
    pub fn replace_server(&mut self, device: NodeIndex, server: NodeIndex) -> bool {
        let before = self.replacements;
        self.begin_replacement(device, server);
        self.run_while(REPLACED_WITHIN, |world| world.is_changing_roster());
        self.replacements > before
    }

    pub(crate) fn is_changing_roster(&self) -> bool {
        let has_further_call = |event: &Event| matches!(event, Event::Node(_, _, NodeEvent::Task { task, .. }) if matches!(**task, Task::Call(_) | Task::Replace(..)));
        self.checks.rosters.has_waiting_call() || self.queue.iter().any(has_further_call)
    }

    pub(crate) fn begin_replacement(&mut self, device: NodeIndex, server: NodeIndex) {
        if self.is_awake(device) {
            self.give_ticket(device);
            let replacement = Replacement::new(self.space().owner_key.clone(), self.server(server));
            self.continue_replacement(device, replacement, server);
        }
    }

    fn continue_replacement(
        &mut self,
        node: NodeIndex,
        mut replacement: Replacement,
        server: NodeIndex,
    ) {
        for topic in self.topics_of(node).into_iter().skip(1) {
            replacement.observe(&self.topic_state(node, topic).expect("it is open"));
        }
        let step = replacement.next(Duration::from_nanos(self.now));
        let next = Task::Replace(replacement, server);
        match step {
            Some(ReplacementStep::Host) if self.ask_to_host(node, server) => {
                self.begin_task(node, None, next);
            }
            Some(ReplacementStep::Host) => {}
            Some(ReplacementStep::Command(what)) => self.call_then(node, *what, next),
            Some(ReplacementStep::Join) => {
                let link = self.owners_link();
                if self
                    .roster(node)
                    .is_some_and(|log| has_joined(log, self.node_id(node), link.record))
                {
                    return self.begin_task(node, None, next);
                }
                let join = self.prepare_join(node, &link);
                self.call_then(node, join, next);
            }
            Some(ReplacementStep::Wait(span)) => {
                let wait = Time::try_from(span.as_nanos()).expect("some seconds");
                self.schedule_task(wait, node, None, next);
            }
            None => self.replacements += 1,
        }
    }

    /// Returns whether the server was in reach.
    pub(crate) fn ask_to_host(&mut self, node: NodeIndex, server: NodeIndex) -> bool {
        let is_in_reach = self.is_awake(server) && self.network.connects(node, server);
        if is_in_reach {
            self.give_ticket(server);
        }
        is_in_reach
    }

    pub(crate) fn owners_link(&self) -> Link {
        Link {
            secret: self.space().owner_key.clone(),
            record: RecordHash::first_of(self.control_topic()),
        }
    }

    /// Each look composes the view, so it comes less often than one for a reply.
    pub(super) fn await_view(&mut self, node: NodeIndex, task: Task) {
        self.schedule_task(10 * POLL, node, None, task);
    }
}
