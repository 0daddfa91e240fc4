//! What a roster gives, and a record can remove (`ROS-11`).

use osier_core::{LinkKey, MemberId, NodeId, TopicId};
use serde::{Deserialize, Serialize};

/// One record often removes several. A member goes with each of its devices and links. The order of variants is the
/// wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Grant {
    Device(NodeId),
    Link(LinkKey),
    /// Of a private topic.
    Reader(TopicId, MemberId),
    Admin(MemberId),
    /// It sorts after all that the member has, which is the order in which grants are removed.
    Member(MemberId),
    Archive(NodeId),
    Topic(TopicId),
}
