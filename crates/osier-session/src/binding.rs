//! Whether a signed answer is this provider's answer to this request (`CMP-6`).

use osier_core::{KeyCache, NodeId, Payload, RequestId, Signed, TopicId};

use crate::{ClientConfig, Violation};

impl ClientConfig {
    /// Returns what the provider has signed.
    pub(crate) fn open<T: Payload>(
        &self,
        signed: Signed<T>,
        keys: &mut KeyCache,
    ) -> Result<T, Violation> {
        let verified = signed
            .verify(keys)
            .map_err(|_| Violation::MarkerSignature)?;
        self.check_signer(verified.signer())?;
        Ok(verified.into_inner())
    }

    pub(crate) fn check_signer(&self, signer: NodeId) -> Result<(), Violation> {
        if signer == self.provider {
            Ok(())
        } else {
            Err(Violation::MarkerSigner)
        }
    }

    /// A signature shows only that the provider signed a marker at some time. The request id is the client's own choice, so
    /// a marker from an earlier stream cannot be replayed.
    pub(crate) fn check_binding(
        &self,
        topic: TopicId,
        requester: NodeId,
        request: RequestId,
    ) -> Result<(), Violation> {
        self.check_topic(topic)?;
        self.check_request(requester, request)
    }

    pub(crate) fn check_topic(&self, topic: TopicId) -> Result<(), Violation> {
        if topic == self.topic {
            Ok(())
        } else {
            Err(Violation::MarkerTopic)
        }
    }

    pub(crate) fn check_request(
        &self,
        requester: NodeId,
        request: RequestId,
    ) -> Result<(), Violation> {
        if requester != self.me {
            Err(Violation::MarkerRequester)
        } else if request != self.request {
            Err(Violation::MarkerRequest)
        } else {
            Ok(())
        }
    }
}
