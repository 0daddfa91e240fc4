//! Lies in the signed marker.

use osier_core::{EntryHash, KeyCache, NodeSecret, Payload, SessionId, Signed, StateHash};
use osier_session::{HistorySyncComplete, Message, Streamed, Token};

use super::{Liar, LiarState, Lie};
use crate::rng::Rng;

const FLOOD: usize = 150;

impl Liar {
    pub(super) fn corrupt_marker(
        &self,
        message: Message,
        memory: &mut LiarState,
        rng: &mut Rng,
    ) -> Vec<Message> {
        let Message::Complete(marker) = message else {
            return vec![message];
        };
        let shown = match self.lie {
            Lie::Replays => memory.marker.clone().unwrap_or_else(|| marker.clone()),
            Lie::OtherSigner => {
                let other = NodeSecret::from_bytes(&rng.bytes());
                resigned(&marker, &other, |_| {})
            }
            Lie::MarkerTwice => {
                return vec![Message::Complete(marker.clone()), Message::Complete(marker)];
            }
            Lie::FloodsMarkers => return self.flood(&marker, rng),
            _ => resigned(&marker, &self.secret, |content| {
                self.corrupt_fields(content, rng);
            }),
        };
        memory.marker = Some(marker);
        vec![Message::Complete(shown)]
    }

    /// Repeats the marker, then sends as many variants of it.
    fn flood(&self, marker: &Signed<HistorySyncComplete>, rng: &mut Rng) -> Vec<Message> {
        let mut all = vec![Message::Complete(marker.clone()); FLOOD];
        for _ in 0..FLOOD {
            let other = resigned(marker, &self.secret, |content| {
                content.resume = Token(rng.bytes::<16>().to_vec());
            });
            all.push(Message::Complete(other));
        }
        all
    }

    fn corrupt_fields(&self, marker: &mut HistorySyncComplete, rng: &mut Rng) {
        match self.lie {
            Lie::CountsOneMore => recount(marker, |count| count + 1),
            Lie::CountsOneLess => recount(marker, |count| count - 1),
            Lie::WithholdsAndCounts | Lie::Truncates => {
                marker.streamed = match self.last {
                    Some(last) => Streamed::Entries {
                        count: self.sent,
                        last,
                    },
                    None => Streamed::Nothing,
                };
            }
            Lie::WrongLast => {
                if let Streamed::Entries { last, .. } = &mut marker.streamed {
                    *last = EntryHash::from_bytes(rng.bytes());
                }
            }
            Lie::WrongHeads => match marker.covers.heads.first_mut() {
                Some(head) => head.hash = EntryHash::from_bytes(rng.bytes()),
                None => marker.covers.authors += 1,
            },
            Lie::WrongState => marker.covers.state = StateHash::from_bytes(rng.bytes()),
            Lie::OtherSession => marker.session = SessionId::from_bytes(rng.bytes()),
            _ => self.unbind(
                (
                    &mut marker.topic,
                    &mut marker.requester,
                    &mut marker.request,
                ),
                rng,
            ),
        }
    }
}

fn recount(marker: &mut HistorySyncComplete, change: impl Fn(u64) -> u64) {
    match &mut marker.streamed {
        Streamed::Entries { count, .. } => *count = change(*count),
        // A count of zero can only be overstated.
        Streamed::Nothing => {
            marker.streamed = Streamed::Entries {
                count: 1,
                last: EntryHash::MIN,
            };
        }
    }
}

pub(super) fn resigned<T: Payload + Clone>(
    marker: &Signed<T>,
    secret: &NodeSecret,
    change: impl FnOnce(&mut T),
) -> Signed<T> {
    let verified = marker.clone().verify(&mut KeyCache::new());
    let mut content = verified.expect("an own marker holds").into_inner();
    change(&mut content);
    Signed::sign(secret, &content)
}
