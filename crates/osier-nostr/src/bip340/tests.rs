//! Batches against libsecp256k1's single checks.

use data_encoding::HEXLOWER;
use serde_json::Value;

use super::*;
use crate::{Event, EventKey, testing};

/// Several notes by each of a few authors.
fn notes() -> Vec<Event> {
    let note = |n: u8| testing::note(1 + n % 3, n.into(), "");
    (0..8).map(note).collect()
}

fn signed(events: &[Event]) -> Vec<SignedMessage<'_>> {
    events.iter().map(Event::signed_message).collect()
}

/// NOS-1: each vector has the same outcome singly, as a batch, and among valid signatures.
#[test]
fn bip_340_vectors_hold() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../specs/vectors/nostr-bip340.json"
    );
    #[expect(clippy::disallowed_methods, reason = "a test reads its vectors")]
    let text = std::fs::read_to_string(path).expect("the vectors are in the repository");
    let golden: Value = serde_json::from_str(&text).unwrap();
    let vectors = golden["vectors"].as_array().unwrap();
    assert_eq!(vectors.len(), 19);
    let notes = notes();
    for vector in vectors {
        let field = |name: &str| vector[name].as_str().unwrap();
        let one = SignedMessage {
            key: &PublicKey::from_hex(field("public_key")).unwrap(),
            message: &HEXLOWER.decode(field("message").as_bytes()).unwrap(),
            signature: &Signature::from_hex(field("signature")).unwrap(),
        };
        let mut batch = signed(&notes);
        batch.insert(3, one);
        let outcomes = [one.is_valid(), are_valid(&[one]), are_valid(&batch)];
        assert_eq!(outcomes, [vector["valid"] == true; 3], "{vector}");
        if let Some(secret) = vector["secret_key"].as_str() {
            let secret = *PublicKey::from_hex(secret).unwrap().as_bytes();
            assert_eq!(EventKey::from_bytes(&secret).unwrap().pubkey(), *one.key);
        }
    }
}

#[test]
fn a_change_to_any_byte_of_a_signature_fails_its_batch() {
    let notes = notes();
    assert!(are_valid(&signed(&notes)));
    for byte in 0..64 {
        let mut batch = signed(&notes);
        let victim = &mut batch[byte % notes.len()];
        let mut bytes = *victim.signature.as_bytes();
        bytes[byte] ^= 1 << (byte % 8);
        let changed = Signature::from_bytes(bytes);
        victim.signature = &changed;
        assert!(!are_valid(&batch), "byte {byte}");
    }
}

/// Both forgeries leave the unweighted sum unchanged.
#[test]
fn errors_that_cancel_out_are_found() {
    let notes = notes();
    let valid = signed(&notes);
    let with_s_of = |r: usize, s: usize| {
        let bytes = [valid[r].r(), valid[s].s()].concat();
        Signature::from_bytes(bytes.try_into().unwrap())
    };
    for other in [1, 3] {
        let swapped = [with_s_of(0, other), with_s_of(other, 0)];
        let mut batch = valid.clone();
        batch[0].signature = &swapped[0];
        batch[other].signature = &swapped[1];
        assert!(!are_valid(&batch));
    }
}

/// Otherwise a forger could learn the weights first, and then adjust `s` to them.
#[test]
fn every_weight_depends_on_every_s() {
    let notes = notes();
    let mut batch = signed(&notes);
    let before = weighted_terms(&batch).unwrap();
    let mut bytes = *batch[7].signature.as_bytes();
    bytes[63] ^= 1;
    let changed = Signature::from_bytes(bytes);
    batch[7].signature = &changed;
    let after = weighted_terms(&batch).unwrap();
    assert!(before.iter().zip(after).all(|(one, two)| one.1 != two.1));
}

#[test]
fn a_repeated_signature_stays_valid() {
    let notes = notes();
    assert!(are_valid(&signed(&notes).repeat(3)));
}
