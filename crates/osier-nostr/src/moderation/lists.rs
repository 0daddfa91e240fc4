//! The ban and allow lists, in memory, so that admitting an event needs no disk (`MOD-4`).

use std::{collections::BTreeMap, iter::successors, net::IpAddr};

use ipnet::IpNet;

use super::{Subject, Verb};
use crate::{
    Event, EventKind, Prefix, PublicKey, Reason,
    nip::{nip09, nip43},
};

/// Each value is true if the subject is allowed, and false if it is banned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lists {
    keys: BTreeMap<PublicKey, bool>,
    kinds: BTreeMap<EventKind, bool>,
    addresses: BTreeMap<IpNet, bool>,
}

impl Lists {
    pub fn set(&mut self, subject: Subject, rule: Option<Verb>) {
        fn set<K: Ord>(list: &mut BTreeMap<K, bool>, key: K, rule: Option<Verb>) {
            match rule {
                Some(verb) => list.insert(key, verb == Verb::Allow),
                None => list.remove(&key),
            };
        }
        match subject {
            Subject::Key(key) => set(&mut self.keys, key, rule),
            Subject::Kind(kind) => set(&mut self.kinds, kind, rule),
            Subject::Address(net) => set(&mut self.addresses, net, rule),
            Subject::Event(_) | Subject::Node(_) => {}
        }
    }

    /// Why a new event is refused, if it is. A banned user can still delete what they published.
    pub fn refusal(&self, event: &Event) -> Option<Reason> {
        let sentence = if nip09::is_exempt_removal(event) {
            return None;
        } else if self.bans_key(&event.pubkey()) {
            "this key is banned from the relay"
        } else if !self.accepts_kind(event.kind()) {
            "the relay does not accept events of this kind"
        } else {
            return None;
        };
        Some(Reason::new(Prefix::Blocked, sentence))
    }

    pub fn allows_key(&self, key: &PublicKey) -> bool {
        self.keys.get(key) == Some(&true)
    }

    pub fn bans_key(&self, key: &PublicKey) -> bool {
        self.keys.get(key) == Some(&false)
    }

    /// Whether only the allowed kinds are accepted.
    pub fn restricts_kinds(&self) -> bool {
        self.kinds.values().any(|is_allowed| *is_allowed)
    }

    fn accepts_kind(&self, kind: EventKind) -> bool {
        let listed = self.kinds.get(&kind).copied();
        // Joining and leaving are requests to the relay, not content.
        listed.unwrap_or_else(|| {
            matches!(kind, nip43::JOIN | nip43::LEAVE) || !self.restricts_kinds()
        })
    }

    pub fn allowed_keys(&self) -> impl Iterator<Item = PublicKey> {
        self.keys.keys().copied().filter(|key| self.allows_key(key))
    }

    pub fn bans_address(&self, ip: IpAddr) -> bool {
        self.address_rule(ip) == Some(false)
    }

    pub fn allows_address(&self, ip: IpAddr) -> bool {
        self.address_rule(ip) == Some(true)
    }

    /// The longest listed prefix decides (`MOD-205`).
    fn address_rule(&self, ip: IpAddr) -> Option<bool> {
        if self.addresses.is_empty() {
            return None;
        }
        let mut networks = successors(Some(IpNet::from(ip.to_canonical())), IpNet::supernet);
        networks.find_map(|net| self.addresses.get(&net).copied())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{moderation::Category, testing};

    /// MOD-205.
    #[test]
    fn the_longest_prefix_decides() {
        let mut lists = Lists::default();
        for (text, verb) in [("192.0.2.0/24", Verb::Ban), ("192.0.2.7", Verb::Allow)] {
            lists.set(Subject::parse(Category::Address, text).unwrap(), Some(verb));
        }
        let bans = |ip: &str| lists.bans_address(ip.parse().unwrap());
        assert!(bans("192.0.2.8") && bans("::ffff:192.0.2.8"));
        assert!(!bans("192.0.2.7") && !bans("192.0.3.8") && !bans("2001:db8::1"));
    }

    /// MOD-4.
    #[test]
    fn deletions_pass_every_list() {
        let accepted = |lists: &Lists| {
            [1, 3, 7, 5].map(|kind| {
                lists
                    .refusal(&testing::event(1, 1, kind, &[], ""))
                    .is_none()
            })
        };
        let mut lists = Lists::default();
        lists.set(Subject::Kind(EventKind::REACTION), Some(Verb::Ban));
        assert_eq!(accepted(&lists), [true, true, false, true]);
        lists.set(Subject::Kind(EventKind::TEXT), Some(Verb::Allow));
        assert_eq!(accepted(&lists), [true, false, false, true]);
        lists.set(Subject::Key(testing::pubkey(1)), Some(Verb::Ban));
        assert_eq!(accepted(&lists), [false, false, false, true]);
    }
}
