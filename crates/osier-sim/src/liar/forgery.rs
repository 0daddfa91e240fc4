//! Forged endings of the requests that timelines and light nodes make. A client must refuse each of them.

use osier_core::{NodeId, NodeSecret, RequestId, TopicId};
use osier_session::Message;

use super::{Liar, Lie, marker::resigned};
use crate::rng::Rng;

/// The fields that tie a marker to one request.
type Bindings<'a> = (&'a mut TopicId, &'a mut NodeId, &'a mut RequestId);

impl Liar {
    /// `None` if the lie leaves this message alone.
    pub(super) fn forge(&self, message: &Message, rng: &mut Rng) -> Option<Message> {
        let other = (self.lie == Lie::OtherSigner).then(|| NodeSecret::from_bytes(&rng.bytes()));
        let signer = other.as_ref().unwrap_or(&self.secret);
        let forged = match message {
            Message::RefreshMarker(signed) => {
                Message::RefreshMarker(resigned(signed, signer, |marker| {
                    marker.entries += u64::from(self.lie == Lie::CountsOneMore);
                    self.unbind(
                        (
                            &mut marker.topic,
                            &mut marker.requester,
                            &mut marker.request,
                        ),
                        rng,
                    );
                }))
            }
            Message::StandbyMarker(signed) => {
                Message::StandbyMarker(resigned(signed, signer, |marker| {
                    let mut topics = TopicId::from_bytes(marker.digest);
                    self.unbind(
                        (&mut topics, &mut marker.requester, &mut marker.request),
                        rng,
                    );
                    marker.digest = *topics.as_bytes();
                }))
            }
            Message::ExcerptEnd(signed) => {
                Message::ExcerptEnd(resigned(signed, signer, |marker| {
                    self.unbind(
                        (
                            &mut marker.topic,
                            &mut marker.requester,
                            &mut marker.request,
                        ),
                        rng,
                    );
                }))
            }
            Message::QueryEnd(end) => {
                let mut end = end.clone();
                end.marker = resigned(&end.marker, signer, |marker| {
                    marker.digest[0] ^= u8::from(matches!(
                        self.lie,
                        Lie::OtherRequest | Lie::OtherTopic | Lie::Replays
                    ));
                });
                Message::QueryEnd(end)
            }
            _ => return None,
        };
        (forged != *message).then_some(forged)
    }

    pub(super) fn unbind(&self, (topic, requester, request): Bindings<'_>, rng: &mut Rng) {
        match self.lie {
            Lie::OtherTopic => *topic = TopicId::from_bytes(rng.bytes()),
            Lie::OtherRequester => *requester = NodeId::from_bytes(rng.bytes()),
            Lie::OtherRequest => *request = RequestId::from_bytes(rng.bytes()),
            _ => {}
        }
    }
}

/// Whether a message is a provider's signed word on what it sends.
pub(super) const fn is_marker(message: &Message) -> bool {
    matches!(
        message,
        Message::Complete(_)
            | Message::RefreshMarker(_)
            | Message::StandbyMarker(_)
            | Message::ExcerptEnd(_)
            | Message::QueryEnd(_)
    )
}
