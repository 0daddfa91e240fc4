//! Drives one request to another relay (`NOS-239`).

use osier_nostr::{
    ClientMessage, Ending, EventId, Filter, OutboundRequest, Step, SubscriptionId, UnverifiedEvent,
};

use super::{MirrorError, RelayLink, Result, reason_text};
use crate::limit;

#[derive(Debug, Default)]
pub(super) struct Page {
    /// Matching events in order of arrival.
    pub(super) events: Vec<UnverifiedEvent>,
    /// Whether the relay also sent events newer than the requested `until`.
    pub(super) exceeds_until: bool,
    /// Malformed events, with their parse errors.
    pub(super) unreadable: Vec<(Option<EventId>, String)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PageEnd {
    /// The relay hinted `finish`.
    Drained,
    /// Possibly truncated; certainly if `more`.
    Truncated { more: bool },
}

impl RelayLink {
    /// Requests stored events. `page` is valid even after an error.
    pub(super) async fn read(
        &mut self,
        action: &'static str,
        filter: &Filter,
        page: &mut Page,
    ) -> Result<PageEnd> {
        let (id, end) = self.subscribe(action, filter, page).await?;
        self.send(action, &ClientMessage::Close { id }).await?;
        Ok(end)
    }

    /// Like `read`, but leaves the subscription open.
    pub(super) async fn subscribe(
        &mut self,
        action: &'static str,
        filter: &Filter,
        page: &mut Page,
    ) -> Result<(SubscriptionId, PageEnd)> {
        let id = self.next_id();
        let now = self.now();
        let patience = self.request_timeout();
        // Let events beyond `until` through for now: they show that the relay ignores it.
        let (mut asking, _) =
            OutboundRequest::read(id.clone(), filter.clone().with_until(None), patience, now);
        let request = ClientMessage::Req {
            id: id.clone(),
            filters: vec![filter.clone()],
        };
        let end = self.page(action, &mut asking, &request, page).await;
        let received = page.events.len();
        page.events.retain(|event| event.claims_to_match(filter));
        page.exceeds_until = page.events.len() < received;
        page.unreadable.extend(self.unreadable());
        Ok((id, end?))
    }

    async fn page(
        &mut self,
        action: &'static str,
        asking: &mut OutboundRequest,
        request: &ClientMessage,
        page: &mut Page,
    ) -> Result<PageEnd> {
        self.begin(action, asking, request).await?;
        let mut bytes = 0;
        loop {
            match self.step(action, asking, request).await? {
                Step::Event(event) => {
                    bytes += event.size();
                    page.events.push(event);
                    // The relay may never stop. Store this much, then ask for the rest.
                    if bytes > limit::MIRROR_PAGE_BYTES {
                        return Ok(PageEnd::Truncated { more: true });
                    }
                }
                Step::Ended(Ending::Drained) => return Ok(PageEnd::Drained),
                Step::Ended(Ending::Truncated { more }) => return Ok(PageEnd::Truncated { more }),
                Step::Ended(ending) => return Err(self.ended(action, &ending)),
                Step::None | Step::Frame(_) | Step::Counted(_) | Step::Authenticate(_) => {}
            }
        }
    }

    pub(super) fn ended(&self, action: &'static str, ending: &Ending) -> MirrorError {
        match ending {
            Ending::Refused(reason) => self.refused(action, &reason_text(reason)),
            Ending::Silent { notice } => {
                let notice = notice.as_ref().map_or_default(reason_text);
                self.silent(action, &notice)
            }
            Ending::Drained | Ending::Truncated { .. } => self.silent(action, ""),
        }
    }

    pub(super) fn request_timeout(&self) -> osier::Duration {
        let millis = u64::try_from(self.patience.as_millis()).unwrap_or(u64::MAX);
        osier::Duration::from_millis(millis)
    }

    pub(super) async fn begin(
        &mut self,
        action: &'static str,
        asking: &mut OutboundRequest,
        request: &ClientMessage,
    ) -> Result<()> {
        if let Some(challenge) = &self.challenge {
            asking.challenged(challenge);
        }
        self.send(action, request).await
    }

    /// Feeds the request a message or a tick. On `auth-required:`, authenticates and resends it.
    pub(super) async fn step(
        &mut self,
        action: &'static str,
        asking: &mut OutboundRequest,
        request: &ClientMessage,
    ) -> Result<Step> {
        let message = self.next(action, limit::MIRROR_TICK).await?;
        let now = self.now();
        match message.map_or(Step::None, |message| asking.handle(now, message)) {
            // Unrelated messages do not extend the deadline (`NOS-72`).
            Step::None => Ok(asking.tick(now)),
            Step::Authenticate(challenge) => {
                self.authenticate(action, &challenge).await?;
                asking.again(self.now());
                self.send(action, request).await?;
                Ok(Step::None)
            }
            step => Ok(step),
        }
    }
}
