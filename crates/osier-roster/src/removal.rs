//! What a record can take away (`ROS-11`).

use osier_core::{LinkKey, MemberId, NodeId, TopicId};

/// One record often has several. Removing a member also removes each of its devices and links.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Removal {
    Device(NodeId),
    Link(LinkKey),
    Reader(TopicId, MemberId),
    Admin(MemberId),
    /// It sorts after all that the member has, which is the order in which removals are carried out.
    Member(MemberId),
    Archive(NodeId),
    Topic(TopicId),
}
