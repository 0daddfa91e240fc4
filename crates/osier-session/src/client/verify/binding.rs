//! Checks that a marker belongs to this session (`CMP-6`) and is consistent (`CMP-7`).

use osier_core::{EntryHash, KeyCache, SessionId, Signed};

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

impl Granted {
    /// Returns the marker's content if it is validly signed and matches the handshake.
    pub(in crate::client) fn open_marker(
        &self,
        signed: &SignedMarker,
        config: &ClientConfig,
    ) -> Result<HistorySyncComplete, Fault> {
        let verified = signed.verify(&mut KeyCache::new());
        let (signer, marker) = verified.map_err(|_| Violation::MarkerSignature)?;
        config.check_signer(signer)?;
        config.check_topic(marker.topic)?;
        self.check_session(marker.session)?;
        config.check_request(marker.requester, marker.request)?;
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
        let failure = config.open(signed, &mut KeyCache::new())?;
        config.check_topic(failure.topic)?;
        self.check_session(failure.session)?;
        config.check_request(failure.requester, failure.request)?;
        Ok(failure.reason)
    }

    fn check_session(&self, session: SessionId) -> Result<(), Violation> {
        if session == self.ack.session {
            Ok(())
        } else {
            Err(Violation::MarkerSession)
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
