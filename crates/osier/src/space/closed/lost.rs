//! Says what a lost record did, for a person.

use osier_core::{EntryHash, NodeId, TopicId};
use osier_roster::{Amendment, Body, Change, Erased, Grant, Log, MemberRole, Record, Roster};

use super::LostChange;

/// What this node has lost itself, and for an admin also the retractions that others have lost.
pub(super) fn changes(log: &Log, node: NodeId) -> Vec<LostChange> {
    let roster = log.roster();
    let removals = log.lost_removals();
    let own = log.lost_records();
    let mut changes: Vec<LostChange> = own
        .iter()
        .map(|record| LostChange {
            text: describe(roster, record),
            is_removal: removals.contains(record),
        })
        .collect();
    let member = roster
        .member_of(node)
        .and_then(|member| roster.member(member));
    if member.is_some_and(|member| member.role != MemberRole::Member) {
        for (dropped, topic, message) in roster.proposed_retractions() {
            if own.iter().all(|record| record.hash() != dropped) {
                changes.push(LostChange {
                    text: format!(
                        "{}, by a device that may have had no right to",
                        retraction(topic, message)
                    ),
                    is_removal: false,
                });
            }
        }
    }
    changes
}

fn retraction(topic: TopicId, message: EntryHash) -> String {
    format!("in topic {topic}, a message was retracted: {message}")
}

/// The ids are whole, so that a person can repeat the change.
fn describe(roster: &Roster, record: &Record) -> String {
    let request = match record.body() {
        Body::Term(term) if term.signer() != roster.owner_key() => {
            return format!(
                "node {} became the server, by a recovery link that is not the owner's present one",
                term.draft().sequencer.node
            );
        }
        Body::Term(term) => {
            return format!("node {} became the server", term.draft().sequencer.node);
        }
        Body::Expiry { .. } => return "some links expired".to_owned(),
        Body::Amendment {
            amendment: Amendment::Suspend { .. },
            ..
        } => return "a removal that was lost earlier was enforced".to_owned(),
        Body::Amendment {
            amendment: Amendment::Strays(_),
            ..
        } => return "a join was found to be lost".to_owned(),
        Body::Amendment {
            amendment: Amendment::Propose { .. },
            ..
        } => return "a topic or a retraction was found to be lost".to_owned(),
        Body::Amendment {
            amendment: Amendment::Revise(_) | Amendment::Reinstate(_),
            ..
        } => return "retractions of a removed device were disputed".to_owned(),
        Body::Amendment { .. } => return "a loss was declared".to_owned(),
        Body::Change { request, .. } | Body::Carried { request, .. } => request,
    };
    let signer = request.signer();
    let (what, id): (&str, &dyn std::fmt::Display) = match request.change() {
        Change::Join { .. } => ("a member joined, with device", &signer),
        Change::AddDevice { .. } => ("a member added device", &signer),
        Change::OpenDeviceLink(_) => ("a device link was made by", &signer),
        Change::KeepDevices(_) => ("a member's devices were removed by", &signer),
        Change::ReplaceRecovery(_) => ("a recovery link was replaced:", &signer),
        Change::Leave => ("a member left, from device", &signer),
        Change::Invite { key, .. } => ("an invite was made:", key),
        Change::CloseInvite(key) => ("an invite was closed:", key),
        Change::RemoveMember { member, .. } => ("a member was removed:", member),
        Change::CreateTopic(topic) => ("a topic was created:", &topic.name),
        Change::RenameTopic { name, .. } => ("a topic was renamed to", name),
        Change::RemoveTopic(topic) => ("a topic was removed:", topic),
        Change::AddReader { topic, member } => {
            return format!("topic {topic} got the reader {member}");
        }
        Change::RemoveReader { topic, member } => {
            return format!("topic {topic} lost the reader {member}");
        }
        Change::Retract { topic, message } => return retraction(*topic, *message),
        Change::Erase(Erased::Topic(topic)) => ("a removed topic was deleted:", topic),
        Change::Erase(Erased::Member(member)) => ("all that a member wrote was retracted:", member),
        Change::AddAdmin(member) => ("a member became an admin:", member),
        Change::RemoveAdmin(member) => ("an admin became a member:", member),
        Change::SetArchive(server) => ("an archive was added:", &server.node),
        Change::RemoveArchive(node) => ("an archive was removed:", node),
        Change::Upgrade => ("the space was upgraded by", &signer),
        Change::Settle { device, .. } => ("an admin decided about the messages of", device),
        Change::DismissLoss => ("a loss was dismissed by", &signer),
        Change::AcceptLoss(_) => ("a loss was accepted with the key", &signer),
    };
    format!("{what} {id}")
}

/// `None` for a grant that goes with its suspended member.
pub(super) fn suspension(roster: &Roster, grant: Grant) -> Option<LostChange> {
    let named = |id| match roster.topics().get(&id) {
        Some(topic) => format!("{id} ({:?})", topic.name),
        None => id.to_string(),
    };
    let (member, text) = match grant {
        Grant::Member(member) => (
            None,
            format!(
                "a member was removed, or has joined since by an invite that the removed has made or knew: {member}"
            ),
        ),
        Grant::Archive(node) => (
            None,
            format!("an archive was removed, or a removed device has added it since: {node}"),
        ),
        Grant::Topic(topic) => (
            None,
            format!(
                "a topic was removed, or made by a device that may not have been an admin's: {}",
                named(topic)
            ),
        ),
        Grant::Device(node) => {
            let member = roster.member_of(node)?;
            (
                Some(member),
                format!("a device was removed: {node}, of member {}", member.short()),
            )
        }
        Grant::Link(key) => (
            roster.links().get(&key).map(|link| link.maker),
            format!("a recovery link was replaced: {key}"),
        ),
        Grant::Reader(topic, member) => (
            Some(member),
            format!(
                "topic {} lost the reader {member}, or a removed admin has added it since",
                named(topic)
            ),
        ),
        Grant::Admin(member) => (
            Some(member),
            format!(
                "an admin became a member, or a removed device has appointed it since: {member}"
            ),
        ),
    };
    let is_implied = member.is_some_and(|member| roster.is_suspended(Grant::Member(member)));
    (!is_implied).then_some(LostChange {
        text,
        is_removal: true,
    })
}
