//! Lists entries author by author, and sends those that the sequencer wants.

use std::collections::BTreeSet;

use osier_core::{EntryHash, Head, Instant, NodeId, Seq};

use super::{Offer, OfferScope};
use crate::{
    ClientConfig, ClientEnd, CutReason, Entries, Fault, Hello, Message, Moved, Session,
    SessionOutput, Summary, View, ViewError, Want, channel::Channel, limit::WANT_HASHES_MAX,
    refresh::Upload, session::Interruption, stored_entry, version::RequestKind,
};

/// It ends with [`ClientEnd::Delivered`] once the sequencer has all that was offered.
pub struct OfferClient {
    view: Box<dyn View>,
    scope: OfferScope,
    /// Those whose turn is yet to come.
    authors: BTreeSet<NodeId>,
    /// The rest of the present author's entries, descending.
    unlisted: Vec<Head>,
    has_text_to_offer: bool,
    upload: Upload,
    state: State,
    channel: Channel,
}

/// What the next `Want` answers.
enum State {
    Listed(Vec<Head>),
    AskedForText,
    Sent,
    Finished,
    Over,
}

impl OfferClient {
    pub fn new(config: &ClientConfig, scope: OfferScope, now: Instant) -> Result<Self, ViewError> {
        let view = config.source.view(config.topic)?;
        let mut authors = BTreeSet::new();
        for author in view.quarantined_authors()? {
            let is_offered = match scope {
                OfferScope::Kept(me) => author == me,
                OfferScope::Unjudged => view
                    .revoked(&author)?
                    .map_or(author != config.me, |revoked| {
                        revoked.discarded_at.is_none()
                    }),
                OfferScope::SetAside | OfferScope::Text | OfferScope::Everything => view
                    .revoked(&author)?
                    .is_some_and(|revoked| revoked.discarded_at.is_none()),
            };
            if is_offered {
                authors.insert(author);
            }
        }
        if scope == OfferScope::Everything {
            authors.extend(view.heads(None, usize::MAX)?.iter().map(|head| head.author));
        }
        let mut client = Self {
            view,
            scope,
            authors,
            unlisted: Vec::new(),
            has_text_to_offer: matches!(scope, OfferScope::Text | OfferScope::Everything),
            upload: Upload::default(),
            state: State::Sent,
            channel: Channel::new(now),
        };
        let hello = Hello {
            versions: vec![RequestKind::Offer.number()],
            ..config.request(Summary::empty())
        };
        client.channel.send(Message::Hello(hello), now);
        client.proceed(now)?;
        Ok(client)
    }

    fn on_message(&mut self, message: Message, now: Instant) -> Result<(), Fault> {
        match (&self.state, message) {
            (_, Message::Refuse(refuse)) => self.end(ClientEnd::Refused {
                reason: refuse.reason,
                retry_after_ms: refuse.retry_after_ms,
            }),
            (State::Listed(listed), Message::Want(Want { hashes, .. })) => {
                let wanted: BTreeSet<EntryHash> = hashes.into_iter().collect();
                self.upload = Upload::of(
                    listed
                        .iter()
                        .filter(|place| wanted.contains(&place.hash))
                        .copied()
                        .collect(),
                );
                self.proceed(now)?;
            }
            (State::AskedForText, Message::Want(Want { hashes, .. })) => {
                self.upload = Upload::of(
                    self.places_of(&hashes.into_iter().take(WANT_HASHES_MAX).collect())?,
                );
                self.proceed(now)?;
            }
            (State::Sent, Message::Want(_)) => self.proceed(now)?,
            (State::Finished, Message::Want(Want { last: true, .. })) => {
                self.end(ClientEnd::Delivered);
            }
            (State::Finished, Message::Want(_)) => self.end(ClientEnd::Cut {
                reason: CutReason::Withheld,
            }),
            (_, other) => return Err(Fault::unexpected(other.name(), "offering entries")),
        }
        Ok(())
    }

    fn proceed(&mut self, now: Instant) -> Result<(), ViewError> {
        let message;
        (self.state, message) = match self.upload.next_batch(&*self.view)? {
            Some(entries) => (
                State::Sent,
                Message::Entries(Entries {
                    entries,
                    token: None,
                }),
            ),
            None => self.next_list()?,
        };
        self.channel.send(message, now);
        Ok(())
    }

    fn next_list(&mut self) -> Result<(State, Message), ViewError> {
        while self.unlisted.is_empty() {
            let Some(author) = self.authors.pop_first() else {
                if std::mem::take(&mut self.has_text_to_offer) {
                    let question = Offer {
                        author: NodeId::NOBODY,
                        entries: Vec::new(),
                    };
                    return Ok((State::AskedForText, Message::Offer(question)));
                }
                return Ok((State::Finished, Message::UploadEnd));
            };
            if self.scope == OfferScope::Everything {
                let chain = self.view.chain(&author, None, usize::MAX)?;
                self.unlisted
                    .extend(
                        chain
                            .into_iter()
                            .map(|(seq, hash)| Head { author, seq, hash }),
                    );
            }
            self.unlisted
                .extend(self.view.quarantined_chain(&author, Seq::FIRST)?);
            self.unlisted.reverse();
        }
        let from = self.unlisted.len().saturating_sub(WANT_HASHES_MAX);
        let listed: Vec<Head> = self.unlisted.drain(from..).rev().collect();
        let offer = Offer {
            author: listed[0].author,
            entries: listed.iter().map(|place| (place.seq, place.hash)).collect(),
        };
        Ok((State::Listed(listed), Message::Offer(offer)))
    }

    /// A light node has its older entries in quarantine.
    fn places_of(&self, wanted: &BTreeSet<EntryHash>) -> Result<Vec<Head>, ViewError> {
        let mut places = Vec::new();
        for author in self.view.quarantined_authors()? {
            places.extend(self.view.quarantined_chain(&author, Seq::FIRST)?);
        }
        places.retain(|place| wanted.contains(&place.hash));
        for hash in wanted {
            if let Some(entry) = stored_entry(&*self.view, hash)?
                && entry.has_all_text()
            {
                places.push(Head {
                    author: entry.signer(),
                    seq: entry.header().seq(),
                    hash: *hash,
                });
            }
        }
        Ok(places)
    }

    fn end(&mut self, end: ClientEnd) {
        if !self.is_over() {
            self.state = State::Over;
            self.channel.push(SessionOutput::ClientEnded(end));
        }
    }
}

impl Session for OfferClient {
    fn handle(&mut self, message: Message, now: Instant) {
        self.channel.liveness.on_message(false, now);
        if let Err(fault) = self.on_message(message, now) {
            self.fault(fault, now);
        }
    }

    fn stream_moved(&mut self, bytes: Moved, now: Instant) {
        self.channel.liveness.on_bytes(bytes, now);
    }

    fn interrupt(&mut self, why: Interruption, _now: Instant) {
        self.end(why.into());
    }

    fn deadline(&self) -> Option<Instant> {
        (!self.is_over()).then(|| self.channel.liveness.timeout_at(false))
    }

    fn poll(&mut self) -> Option<SessionOutput> {
        self.channel.pop()
    }

    fn has_output(&self) -> bool {
        !self.channel.is_empty()
    }

    fn is_over(&self) -> bool {
        matches!(self.state, State::Over)
    }
}

impl std::fmt::Debug for OfferClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OfferClient").finish_non_exhaustive()
    }
}
