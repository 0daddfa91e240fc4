//! Checks that a marker belongs to this session (`CMP-6`) and is consistent (`CMP-7`).

use osier_core::{EntryHash, KeyCache, NodeId, RequestId, SessionId, Signed, TopicId};

use super::super::{ClientConfig, Granted};
use crate::{
    fault::{Fault, Violation},
    heads,
    limit::{MARKER_HEADS_MAX, TOKEN_BYTES_MAX},
    marker::{
        FailureReason, HistorySyncComplete, HistorySyncFailed, SignedMarker, Vouched, holes_digest,
        lists_holes,
    },
};

/// The fields that tie a marker of either kind to one session.
struct Binding {
    signer: NodeId,
    topic: TopicId,
    session: SessionId,
    requester: NodeId,
    request: RequestId,
}

impl Granted {
    /// Returns the marker's content if it is validly signed and matches the handshake.
    pub(in crate::client) fn open_marker(
        &self,
        signed: &SignedMarker,
        config: &ClientConfig,
    ) -> Result<HistorySyncComplete, Fault> {
        let verified = signed.verify(&mut KeyCache::new());
        let (signer, marker) = verified.map_err(|_| Violation::MarkerSignature)?;
        let binding = Binding {
            signer,
            topic: marker.topic,
            session: marker.session,
            requester: marker.requester,
            request: marker.request,
        };
        self.check_binding(&binding, config)?;
        // The difference was computed against the snapshot that `HelloAck` announced. A marker for
        // any other snapshot would vouch for entries that were never compared.
        let covers = &marker.covers;
        let announced = &self.ack.summary;
        let same = covers.set == announced.set
            && covers.state == announced.state
            && covers.authors == announced.authors
            && covers.coverage == announced.coverage
            && covers.window == self.ack.window;
        if !same {
            return Err(Violation::MarkerSnapshot.into());
        }
        let listed = lists_holes(covers.hole_count, self.mode, &covers.coverage);
        if !is_consistent(covers, &self.remote.holes, listed)
            || !marker.completeness.is_well_formed()
        {
            return Err(Violation::MarkerContent.into());
        }
        if marker.resume.0.len() > TOKEN_BYTES_MAX {
            return Err(Violation::TokenForm.into());
        }
        Ok(marker)
    }

    pub(in crate::client) fn open_failure(
        &self,
        signed: Signed<HistorySyncFailed>,
        config: &ClientConfig,
    ) -> Result<FailureReason, Fault> {
        let verified = signed
            .verify(&mut KeyCache::new())
            .map_err(|_| Violation::MarkerSignature)?;
        let binding = Binding {
            signer: verified.signer(),
            topic: verified.topic,
            session: verified.session,
            requester: verified.requester,
            request: verified.request,
        };
        self.check_binding(&binding, config)?;
        Ok(verified.reason)
    }

    fn check_binding(&self, binding: &Binding, config: &ClientConfig) -> Result<(), Violation> {
        // A valid signature shows only that somebody signed the marker at some time. The request
        // id is our own choice, so a marker from an earlier session cannot be replayed here.
        if binding.signer != config.provider {
            Err(Violation::MarkerSigner)
        } else if binding.topic != config.topic {
            Err(Violation::MarkerTopic)
        } else if binding.session != self.ack.session {
            Err(Violation::MarkerSession)
        } else if binding.requester != config.me {
            Err(Violation::MarkerRequester)
        } else if binding.request != config.request {
            Err(Violation::MarkerRequest)
        } else {
            Ok(())
        }
    }
}

/// Whether the marker's lists match its own digests (`CMP-7`).
fn is_consistent(covers: &Vouched, holes_before: &[EntryHash], holes_listed: bool) -> bool {
    let few = covers.heads.len() <= MARKER_HEADS_MAX && covers.holes.len() <= MARKER_HEADS_MAX;
    if !few || heads::check_form(&covers.heads).is_err() {
        return false;
    }
    let stated = (covers.state, covers.authors);
    // A marker omits its heads if there are too many, so an empty list contradicts nothing.
    if !covers.heads.is_empty() && heads::state_of(&covers.heads) != stated {
        return false;
    }
    if !holes_listed {
        return covers.holes.is_empty() && holes_before.is_empty();
    }
    // A long list came ahead of the marker in unsigned `Holes` messages. The signed count and
    // digest tie it to the marker. The order matters too: `is_shared` uses a binary search.
    let holes = if covers.hole_count > MARKER_HEADS_MAX as u64 {
        holes_before
    } else {
        &covers.holes
    };
    holes.len() as u64 == covers.hole_count
        && holes.is_sorted_by(|a, b| a < b)
        && holes_digest(holes) == covers.holes_digest
}
