//! Which devices are one member's (`CLO-9`).

use std::collections::BTreeMap;

use osier_core::{MemberId, NodeId};

/// A member has the id of its first device. Outside a closed space, each node is a member of its own.
pub trait Members {
    fn member(&self, device: NodeId) -> MemberId;

    /// All that the member has had, in any order.
    fn devices(&self, member: MemberId) -> Vec<NodeId>;

    fn has_other_devices(&self, device: NodeId) -> bool {
        self.devices(self.member(device)).len() > 1
    }

    fn are_one_member(&self, one: NodeId, other: NodeId) -> bool {
        one == other || self.member(one) == self.member(other)
    }
}

/// What a store knows of its space's members: the member of each device that is not that member's first.
#[derive(Debug, Clone, Default)]
pub struct LinkedDevices(pub BTreeMap<NodeId, MemberId>);

impl Members for LinkedDevices {
    fn member(&self, device: NodeId) -> MemberId {
        let first = MemberId::from_bytes(*device.as_bytes());
        self.0.get(&device).copied().unwrap_or(first)
    }

    fn devices(&self, member: MemberId) -> Vec<NodeId> {
        let first = NodeId::from_bytes(*member.as_bytes());
        let mut devices = vec![first];
        for (device, of) in &self.0 {
            if *of == member && *device != first {
                devices.push(*device);
            }
        }
        devices
    }
}
