//! NIP-09, deletion requests: <https://github.com/nostr-protocol/nips/blob/master/09.md>.

use crate::{
    event::Event,
    key::{EventId, PublicKey},
    kind::EventKind,
    tag::Address,
    time::Seconds,
};

/// One target of a deletion request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Deletion {
    /// An event of any age, subject to [`may_delete`].
    Event(EventId),
    /// All versions of one of the signer's own addresses, through `until`.
    Address { address: Address, until: Seconds },
}

/// The targets of a deletion request; empty for other kinds (`NOS-205`).
pub fn deletions(event: &Event) -> Vec<Deletion> {
    if event.kind() != EventKind::DELETION {
        return Vec::new();
    }
    let ids = event
        .values("e")
        .filter_map(EventId::from_hex)
        .map(Deletion::Event);
    let addresses = event.values("a").filter_map(Address::from_text);
    let own = addresses.filter(|address| address.pubkey == event.pubkey());
    let until = event.created_at();
    ids.chain(own.map(|address| Deletion::Address { address, until }))
        .collect()
}

/// Whether `by` may delete the event (`NOS-205`). Its signer may, and so may the recipient of a
/// gift wrap, whose signing key is thrown away (NIP-59). Deletion and vanish requests are
/// permanent.
pub fn may_delete(by: &PublicKey, target: &Event) -> bool {
    !target.kind().is_removal() && owners(target).any(|owner| owner == *by)
}

/// Whether this is a deletion or vanish request that the rules for publishing do not apply to.
pub fn is_exempt_removal(event: &Event) -> bool {
    event.kind().is_removal() && event.json().len() <= crate::limit::EXEMPT_REMOVAL_BYTES_MAX
}

/// The keys whose requests apply to an event: its signer and a gift wrap's recipients.
pub fn owners(event: &Event) -> impl Iterator<Item = PublicKey> + '_ {
    std::iter::once(event.pubkey()).chain(recipients(event))
}

/// The recipients of a gift wrap; empty for other kinds.
pub fn recipients(event: &Event) -> impl Iterator<Item = PublicKey> + '_ {
    let wrapped = event.kind() == EventKind::GIFT_WRAP;
    event
        .values("p")
        .filter(move |_| wrapped)
        .filter_map(PublicKey::from_hex)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing;

    /// NOS-205.
    #[test]
    fn signers_delete_only_their_own_events() {
        let own = testing::pubkey(1);
        let other = testing::pubkey(2);
        let mine = format!("30000:{own}:d");
        let theirs = format!("30000:{other}:d");
        let id = "ab".repeat(32);
        let tags: &[&[&str]] = &[&["e", &id], &["e", "x"], &["a", &mine], &["a", &theirs]];
        let request = testing::event(1, 20, 5, tags, "");
        let address = Address::from_text(&mine).unwrap();
        let until = request.created_at();
        let expected = vec![
            Deletion::Event(EventId::from_hex(&id).unwrap()),
            Deletion::Address { address, until },
        ];
        assert_eq!(deletions(&request), expected);
        assert_eq!(deletions(&testing::event(1, 20, 1, tags, "")), []);

        assert!(may_delete(&own, &testing::note(1, 1, "")));
        assert!(!may_delete(&other, &testing::note(1, 1, "")));
        assert!(
            !may_delete(&own, &request),
            "a deletion of a deletion has no effect"
        );
        let wrap = testing::event(3, 1, 1059, &[&["p", &own.to_string()]], "");
        assert!(may_delete(&own, &wrap) && !may_delete(&other, &wrap));
    }
}
