//! What a light node and an archive tell each other beside the log, in gossip's place (`LGT-10`).

use std::{collections::VecDeque, mem::discriminant};

use bytes::Bytes;
use osier_core::{Checkpoint, Kind, Signed};
use serde::{Deserialize, Serialize};

use crate::{
    fault::Violation,
    limit::{EPHEMERAL_BYTES_MAX, GOSSIP_PAYLOAD_BYTES_MAX, NOTICES_WAITING_MAX},
    peer_address::{self, PeerAddress},
};

/// The order of variants and fields is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Notice {
    /// Light node: before `Subscribe`, and whenever it changes.
    Interest(Interest),
    /// Both.
    Ephemeral { kind: Kind, item: Bytes },
    /// Archive: its own.
    Checkpoint(Signed<Checkpoint>),
    /// Archive: whom to gossip with while it is away.
    Members(Vec<PeerAddress>),
}

/// What a light node wants of a subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interest {
    /// Whether this archive is to send the entries. The others only list them.
    pub is_home: bool,
    /// Whether the application reads the topic. Only then are large and ephemeral items sent.
    pub is_shown: bool,
}

impl Notice {
    pub(super) fn check(&self) -> Result<(), Violation> {
        match self {
            Self::Ephemeral { item, .. } if item.len() > EPHEMERAL_BYTES_MAX => {
                Err(Violation::NoticeForm)
            }
            Self::Checkpoint(signed) if signed.payload_bytes() > GOSSIP_PAYLOAD_BYTES_MAX => {
                Err(Violation::CheckpointsForm)
            }
            Self::Members(members) => peer_address::check(members),
            _ => Ok(()),
        }
    }
}

/// The notices that wait for room on the stream.
#[derive(Debug, Default)]
pub(super) struct Notices(VecDeque<Notice>);

impl Notices {
    pub(super) fn push(&mut self, notice: Notice) {
        if !matches!(notice, Notice::Ephemeral { .. }) {
            self.0
                .retain(|waiting| discriminant(waiting) != discriminant(&notice));
        } else if self.0.len() >= NOTICES_WAITING_MAX {
            return;
        }
        self.0.push_back(notice);
    }

    pub(super) fn pop(&mut self) -> Option<Notice> {
        self.0.pop_front()
    }
}
