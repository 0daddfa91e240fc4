//! Form, id and signature of events, with `serde_json` as the second reader.

use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;
use crate::{limit, testing};

fn parse(value: &Value) -> Result<UnverifiedEvent, EventMalformed> {
    UnverifiedEvent::parse(&value.to_string())
}

fn sample() -> Value {
    let event = testing::note(1, 100, "hello");
    serde_json::from_str(event.json()).unwrap()
}

/// NOS-1: what was changed after it was signed is not an event.
#[test]
fn an_altered_event_fails_verification() {
    let event = testing::note(1, 100, "hello");
    let parsed = UnverifiedEvent::parse(event.json()).unwrap();
    assert_eq!(parsed.clone().verify(), Ok(event.clone()));
    assert_eq!(parsed.trust_stored(), event);

    let mut changed = sample();
    changed["content"] = json!("other");
    assert_eq!(parse(&changed).unwrap().verify(), Err(EventForged::Id));

    let other = testing::note(2, 100, "hello");
    let mut stolen = sample();
    stolen["sig"] = json!(other.signature().to_string());
    assert_eq!(
        parse(&stolen).unwrap().verify(),
        Err(EventForged::Signature)
    );

    let off_curve = testing::draft(100, 1, &[], "x").unsigned(&PublicKey::from_bytes([0xff; 32]));
    let off_curve = UnverifiedEvent::parse(off_curve.json()).unwrap();
    assert_eq!(off_curve.verify(), Err(EventForged::Signature));
}

/// NOS-1: integers outside the range are refused, never wrapped.
#[test]
fn numbers_out_of_range_are_refused() {
    for (field, number) in [
        ("kind", json!(65_536)),
        ("kind", json!(65_537)),
        ("kind", json!(-1)),
        ("created_at", json!(-1)),
        ("created_at", json!(1_u64 << 63)),
    ] {
        let mut event = sample();
        event[field] = number.clone();
        assert_eq!(
            parse(&event),
            Err(EventMalformed::OutOfRange(field)),
            "{number}"
        );
    }
    for number in ["1.5", "1e3", "\"1\"", "null", "01"] {
        let text = sample().to_string().replace("100", number);
        assert!(UnverifiedEvent::parse(&text).is_err(), "{number}");
    }
}

/// NOS-1: unknown keys are dropped, known ones are there exactly once.
#[test]
fn unknown_keys_are_dropped_and_known_ones_appear_once() {
    let event = testing::note(1, 100, "hello");
    let more = event
        .json()
        .replacen('{', r#"{"seen":[{"a":[1e9,null]}],"x":"y","#, 1);
    assert_eq!(UnverifiedEvent::parse(&more).unwrap().0, event);
    for name in [
        "id",
        "pubkey",
        "created_at",
        "kind",
        "tags",
        "content",
        "sig",
    ] {
        let mut less = sample();
        less.as_object_mut().unwrap().remove(name);
        assert_eq!(parse(&less), Err(EventMalformed::Missing(name)));
        let again = format!(r#"{{"{name}":{},"#, sample()[name]);
        let twice = event.json().replacen('{', &again, 1);
        let twice = UnverifiedEvent::parse(&twice);
        assert_eq!(twice, Err(EventMalformed::DuplicateKey(name)));
    }
    let escaped = event.json().replacen("\"kind\"", r#""\u006bind""#, 1);
    assert!(UnverifiedEvent::parse(&escaped).is_ok());
}

#[test]
fn bounds_are_checked() {
    let mut event = sample();
    event["tags"] = json!(vec![json!(["t"]); limit::EVENT_TAGS_MAX]);
    assert!(parse(&event).is_ok());
    event["tags"] = json!(vec![json!(["t"]); limit::EVENT_TAGS_MAX + 1]);
    assert_eq!(parse(&event), Err(EventMalformed::TooManyTags));
    event["tags"] = json!([vec!["t"; limit::TAG_VALUES_MAX + 1]]);
    assert_eq!(parse(&event), Err(EventMalformed::TagTooLong));
    event["tags"] = json!([[]]);
    assert_eq!(parse(&event), Err(EventMalformed::EmptyTag));
    event["tags"] = json!([]);
    event["content"] = json!("x".repeat(limit::EVENT_JSON_BYTES_MAX));
    assert_eq!(parse(&event), Err(EventMalformed::TooLong));
    event["content"] = json!("");
    event["pubkey"] = json!("AB".repeat(32));
    assert_eq!(parse(&event), Err(EventMalformed::NotHex("pubkey")));
}

fn text() -> impl Strategy<Value = String> {
    "[\\x00-\\x7f\\PC]{0,12}"
}

proptest! {
    #![proptest_config(testing::cases())]

    /// NOS-1: the second reader reads what we write; we read what the second writer writes.
    #[test]
    fn an_event_round_trips_through_serde_json(
        created_at in 0..=Seconds::MAX.get(),
        kind: u16,
        tags in prop::collection::vec(prop::collection::vec(text(), 1..4), 0..4),
        content in text(),
        seed: u8,
    ) {
        let draft = EventDraft {
            created_at: Seconds::new(created_at).unwrap(),
            kind: EventKind::new(kind),
            tags: tags.iter().map(|tag| Tag::new(tag.clone()).unwrap()).collect(),
            content: content.clone(),
        };
        let event = draft.unsigned(&PublicKey::from_bytes([seed; 32]));
        let second: Value = serde_json::from_str(event.json()).unwrap();
        prop_assert_eq!(&second["content"], &json!(content));
        prop_assert_eq!(&second["tags"], &json!(tags));
        prop_assert_eq!(&second["kind"], &json!(kind));
        prop_assert_eq!(&second["created_at"], &json!(created_at));
        let array = json!([0, second["pubkey"], created_at, kind, tags, content]);
        let hash = Sha256::digest(array.to_string().as_bytes());
        prop_assert_eq!(event.id().as_bytes()[..].to_vec(), hash.to_vec());
        // Other order, other spacing: the same event.
        let pretty = serde_json::to_string_pretty(&second).unwrap();
        prop_assert_eq!(UnverifiedEvent::parse(&pretty).unwrap().trust_stored(), event);
    }

    /// NOS-1: no text makes the reader panic, and what it takes the second reader takes.
    #[test]
    fn parsing_agrees_with_serde_json(at in any::<prop::sample::Index>(), byte: char) {
        let text = sample().to_string();
        let at = at.index(text.len());
        let changed = format!("{}{byte}{}", &text[..at], &text[at + 1..]);
        if UnverifiedEvent::parse(&changed).is_ok() {
            prop_assert!(serde_json::from_str::<Value>(&changed).is_ok(), "{}", changed);
        }
    }
}

/// NOS-1: a batch names the same forgeries as single checks, and only those.
#[test]
fn a_batch_has_the_outcomes_of_single_checks() {
    let notes = (0..).map(|n: u8| testing::note(1 + n % 5, n.into(), "").into());
    let mut events: Vec<UnverifiedEvent> = notes.take(limit::VERIFY_BATCH_MIN).collect();
    let mut other_content = sample();
    other_content["content"] = json!("other");
    let mut other_signature = sample();
    other_signature["sig"] = json!(testing::note(2, 100, "").signature().to_string());
    for (at, value) in [(0, sample()), (9, other_content), (70, other_signature)] {
        events[at] = parse(&value).unwrap();
        let singly: Vec<_> = events.iter().map(|event| event.clone().verify()).collect();
        assert_eq!(singly[at].is_ok(), at == 0);
        assert_eq!(UnverifiedEvent::verify_all(&events), singly);
    }
}
