//! Names buckets in a ticket (`ENT-22`). Like the kind, each takes the place of an address.

use super::{Bootstrap, Ticket, TicketInvalid};
use crate::{
    codec::Malformed,
    id::NodeId,
    limit::{BUCKET_URL_BYTES_MAX, TICKET_ADDRESSES_MAX, TICKET_BUCKETS_MAX},
};

const LABEL_PREFIX: &str = "bucket=";

impl Ticket {
    /// The buckets that hold the topic's history: the node that writes each, and its URL.
    pub fn buckets(&self) -> impl Iterator<Item = (NodeId, &str)> {
        let labels = self.bootstrap.iter().filter(|known| known.is_bucket());
        labels.filter_map(|label| {
            let url = label.address.strip_prefix(&self.bucket_prefix())?;
            check_bucket_url(url).is_ok().then_some((label.node, url))
        })
    }

    /// Names the bucket of `writer`, replacing an earlier one. A full ticket gives up its last
    /// address.
    ///
    /// # Errors
    /// If the URL is empty, too long or not printable, or the ticket names 4 other buckets.
    pub fn with_bucket(mut self, writer: NodeId, url: &str) -> Result<Self, TicketInvalid> {
        check_bucket_url(url)?;
        let prefix = self.bucket_prefix();
        self.bootstrap.retain(|known| {
            !known.is_bucket() || known.node != writer && known.address.starts_with(&prefix)
        });
        if self.buckets().count() >= TICKET_BUCKETS_MAX {
            return Err(Malformed::rule("ticket", "ENT-22: at most 4 buckets").into());
        }
        if self.bootstrap.len() >= TICKET_ADDRESSES_MAX {
            let last = self.bootstrap.iter().rposition(Bootstrap::is_address);
            self.bootstrap.remove(last.unwrap_or(0));
        }
        Ok(self.with_address(writer, &format!("{prefix}{url}")))
    }

    /// Includes the topic id, because older nodes copy a space's addresses to its topics' tickets.
    fn bucket_prefix(&self) -> String {
        format!("{LABEL_PREFIX}{},", self.topic().short())
    }
}

impl Bootstrap {
    pub(super) fn is_bucket(&self) -> bool {
        self.address.starts_with(LABEL_PREFIX)
    }
}

/// Checks that a URL fits in a ticket and is safe to print. Its reader checks the rest.
pub fn check_bucket_url(url: &str) -> Result<(), Malformed> {
    if (1..=BUCKET_URL_BYTES_MAX).contains(&url.len()) && !url.contains(char::is_control) {
        return Ok(());
    }
    let rule = "ENT-22: 1 to 224 bytes without control characters";
    Err(Malformed::rule("bucket URL", rule))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{TicketKind, TopicSecret, testing::secret};

    fn ticket(name: &str) -> Ticket {
        Ticket::new(secret(1).node_id(), TopicSecret::from_bytes([7; 32]), name).unwrap()
    }

    /// `ENT-22`.
    #[test]
    fn a_bucket_replaces_the_last_address_of_a_full_ticket() {
        let writer = secret(2).node_id();
        let url = "u".repeat(BUCKET_URL_BYTES_MAX);
        let full = (0..7).fold(ticket("a"), |ticket, n| {
            ticket.with_address(writer, &n.to_string())
        });
        let full = full.with_kind(TicketKind::Topic);
        let named = full.with_bucket(writer, "s3://old").unwrap();
        let text = named.with_bucket(writer, &url).unwrap().to_string();
        let parsed: Ticket = text.parse().unwrap();
        assert_eq!(parsed.buckets().collect::<Vec<_>>(), [(writer, &*url)]);
        assert_eq!(parsed.bootstrap().last(), Some((writer, "5")));
        assert_eq!(parsed.kind(), Some(TicketKind::Topic));

        let mut other = ticket("b");
        other.bootstrap = parsed.bootstrap;
        assert_eq!(other.buckets().count(), 0, "it is another topic's");
    }

    #[test]
    fn unusable_urls_and_a_fifth_bucket_are_refused() {
        for url in ["", "s3://a\x1b[2J", &"u".repeat(BUCKET_URL_BYTES_MAX + 1)] {
            assert!(ticket("a").with_bucket(secret(2).node_id(), url).is_err());
        }
        let add = |ticket: Ticket, n| ticket.with_bucket(secret(n).node_id(), "s3://a");
        assert!((0..4).try_fold(ticket("a"), add).is_ok());
        assert!((0..5).try_fold(ticket("a"), add).is_err());
    }
}
