//! Whether a decoder checks signatures.

use osier_core::{EnvelopeError, KeyCache, Payload, Signed, Verified};

#[derive(Debug)]
pub(crate) enum Signatures<'a> {
    Checked(&'a mut KeyCache),
    /// The bytes come from this node's store. A browser would need a second to check 1,000 members again.
    Stored,
}

impl Signatures<'_> {
    pub(crate) fn open<T: Payload>(
        &mut self,
        signed: Signed<T>,
    ) -> Result<Verified<T>, EnvelopeError> {
        match self {
            Self::Checked(keys) => signed.verify(keys),
            Self::Stored => signed.trust_stored(),
        }
    }
}
