use proptest::{prelude::*, test_runner::RngSeed};
use serde_json::{Value, json};

use super::*;

fn event(content: &str) -> Value {
    json!({
        "id": "1", "pubkey": "2", "created_at": 3, "kind": 1, "tags": [["t", "}"]],
        "content": content, "sig": "4",
    })
}

/// Each record as its line, a letter for its type, and its content or reason.
fn scan(input: impl AsRef<[u8]>, finds_events: bool) -> Vec<(u64, char, String)> {
    let describe = |record: io::Result<Record>| {
        let Record { line, content } = record.unwrap();
        match content {
            Content::Event(json) => {
                assert!(!json.contains(&b'\n'));
                let event: Value = serde_json::from_slice(&json).unwrap();
                (line, 'E', event["content"].as_str().unwrap().to_owned())
            }
            Content::CutOff => (line, '!', "cut off".to_owned()),
            Content::Text(text) | Content::Item(text) => {
                (line, 'T', String::from_utf8_lossy(&text).into_owned())
            }
            Content::Invalid(why) => (line, '!', why),
        }
    };
    Scanner::new(input.as_ref(), finds_events)
        .map(describe)
        .collect()
}

fn outline(input: &str) -> Vec<String> {
    let records = scan(input, true).into_iter();
    records
        .map(|(line, kind, _)| format!("{line}{kind}"))
        .collect()
}

#[test]
fn every_line_ending_is_accepted() {
    for end in ["\n", "\r\n", "\r"] {
        let text = ["a", "", "{b"].join(end);
        assert_eq!(
            scan(text, false),
            [(1, 'T', "a".into()), (3, 'T', "{b".into())]
        );
        let pretty = format!("{:#}\nx\n{}\n", event("a"), event("b"));
        assert_eq!(outline(&pretty.replace('\n', end)), ["1E", "15T", "16E"]);
    }
    assert_eq!(scan("a\rb\n", false), [(1, 'T', "a\rb".into())]);
}

#[test]
fn plain_input_is_not_searched() {
    let line = event("a").to_string();
    assert_eq!(scan(&line, false), [(1, 'T', line)]);
}

#[test]
fn a_repost_is_one_event() {
    assert_eq!(outline(&event(&event("a").to_string()).to_string()), ["1E"]);
}

#[test]
fn an_event_cut_off_anywhere_spares_the_next() {
    let whole = event("a").to_string();
    for cut in 14..whole.len() {
        assert_eq!(
            outline(&format!("{}\n{whole}\n", &whole[..cut])),
            ["1!", "2E"]
        );
        assert_eq!(
            outline(&format!("[{},{whole}]", &whole[..cut])),
            ["1!", "1E"]
        );
    }
}

#[test]
fn the_limit_is_one_entry() {
    let fits = "x".repeat(ITEM_BYTES_MAX);
    assert_eq!(
        outline(&format!("{fits}\r\n{fits}x\n{fits}\r{{\na")),
        ["1T", "2!", "3!", "4T"]
    );
    for length in [ITEM_BYTES_MAX, 2 * LOOKAHEAD_BYTES] {
        let found = scan(
            json!([event(&"x".repeat(length)), event("a")]).to_string(),
            true,
        );
        assert!(found[0].2.contains("1 MiB"));
        assert_eq!(found[1..], [(1, 'E', "a".into())]);
    }
}

#[test]
fn a_wrapper_may_exceed_the_buffer() {
    let events = vec![event(&"x".repeat(100_000)); 160];
    assert_eq!(
        outline(&json!({ "events": events }).to_string()),
        ["1E"; 160]
    );
}

#[test]
fn a_read_error_follows_the_whole_lines_before_it() {
    let dir = tempfile::tempdir().unwrap();
    let unreadable = std::fs::File::open(dir.path()).unwrap();
    let mut scanner = Scanner::new(b"a\nhalf a li".chain(unreadable), false);
    assert_eq!(
        scanner.next().unwrap().unwrap().content,
        Content::Text(b"a".into())
    );
    assert!(scanner.next().unwrap().is_err());
    assert!(scanner.next().is_none());
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn no_noise_hides_an_event(
        parts in prop::collection::vec(
            (r#"([\[\]{}",:\\\r\n ]|\{"id":|"sig"|.){0,12}"#, ".{0,20}", any::<bool>()),
            0..8,
        ),
    ) {
        let mut input = String::new();
        for (noise, content, pretty) in &parts {
            input += noise;
            let print = if *pretty { serde_json::to_string_pretty } else { serde_json::to_string };
            input += &print(&event(content)).unwrap();
        }
        let found = scan(input, true).into_iter().filter(|record| record.1 == 'E');
        prop_assert!(found.map(|record| record.2).eq(parts.into_iter().map(|part| part.1)));
    }
}

#[test]
fn a_cut_between_events_is_noticed() {
    let is_cut = |input: &str| scan(input, true).iter().any(|(.., what)| what == "cut off");
    let first = event("a").to_string();
    for tail in ["", ",", ",\n", ",\n{"] {
        assert!(is_cut(&format!("[\n{first}{tail}")), "{tail}");
    }
    assert!(is_cut(&format!("{first}\n{{")));
    for whole in [
        format!("[{first}]"),
        format!("[info] {first}"),
        format!("{first}\n{{\n"),
    ] {
        assert!(!is_cut(&whole), "{whole}");
    }
}
