//! A revocation that takes entries out of the log in the middle of a session (`ENT-40`). The two
//! sides compare what they held when it began.

use std::assert_matches;

use osier_core::testing::with_bad_signature;

use super::*;
use crate::output::{ClientEnd, ProviderEnd};

/// An entry that only its successor vouches for (`ENT-10`), and that successor.
fn vouched() -> (Verified<Entry>, Verified<Entry>) {
    let mut chain = Chain::in_topic(3, topic());
    let bad = with_bad_signature(chain.signed(b"bad"));
    chain.follow(&bad);
    (bad.trust_stored(), chain.next(b"vouches"))
}

/// Runs a session; the store loses an entry when this message has been sent.
fn run_losing(
    stores: (&Arc<MemorySource>, &Arc<MemorySource>),
    from: &Arc<MemorySource>,
    lost: Verified<Entry>,
    at: fn(&Message) -> bool,
) -> Pair {
    let from = Arc::clone(from);
    let tamper = move |_, message: Message| {
        if at(&message) {
            from.withdraw(&lost);
        }
        Transit::Deliver(vec![message])
    };
    let config = PairConfig::new(stores.0, stores.1);
    let mut pair = Pair::with_tamper(config, Box::new(tamper));
    pair.run();
    pair
}

/// The client had the voucher at session start, so it is not sent. The entry stays authentic after
/// the voucher is removed; the store decides whether to admit it.
#[test]
fn a_voucher_that_the_client_held_still_vouches() {
    let (bad, voucher) = vouched();
    let both = [bad, voucher.clone()];
    let (client, provider) = stores(&both[1..], &both);
    let at = |message: &Message| matches!(message, Message::Hello(_));
    let pair = run_losing((&client, &provider), &client, voucher, at);
    let fault = |end: &ClientEnd| matches!(end, ClientEnd::Fault(_));
    assert!(
        !pair.client_ends.iter().any(fault),
        "{:?}",
        pair.client_ends
    );
}

/// The same case for uploads to a provider.
#[test]
fn a_voucher_that_the_provider_held_still_vouches() {
    let (bad, voucher) = vouched();
    let both = [bad, voucher.clone()];
    let (client, provider) = stores(&both, &both[1..]);
    let at = |message: &Message| matches!(message, Message::HelloAck(_));
    let pair = run_losing((&client, &provider), &provider, voucher, at);
    let ends = pair.provider_ends.as_slice();
    assert_matches!(ends, [ProviderEnd::Served { .. }]);
}

/// `CMP-8`: a new grant lets the missing entries in again, but the one repair fetches only the last.
#[test]
fn a_provider_is_not_blamed_for_holes_that_a_revocation_has_opened() {
    let all = entries(3, 3);
    let (client, provider) = stores(&all[..2], &all);
    let mut pair = Pair::new(PairConfig::new(&client, &provider));
    client.withdraw(&all[0]);
    client.withdraw(&all[1]);
    let end = pair.run().client_end();
    assert_matches!(end, ClientEnd::LogChanged);
}
