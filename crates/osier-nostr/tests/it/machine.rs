//! The machine of a connection: every input for every state of a request.

use std::assert_matches;

use osier_core::Instant;
use osier_nostr::{
    Commit, Connection, ConnectionId, CountAnswer, Generation, Input, Now, Output, Prefix,
    Published, Purpose, Reason, ScanEnd, Seconds, Settings, limit, nip::nip67::Gaps, testing,
};

fn now() -> Now {
    Now {
        wall: Seconds::new(1_000_000).expect("in range"),
        instant: Instant::START,
    }
}

struct Machine {
    connection: Connection,
}

impl Machine {
    fn new() -> Self {
        let mut out = Vec::new();
        let settings = Settings::default().into();
        let connection = Connection::open(ConnectionId(1), settings, "c", &mut out);
        Self { connection }
    }

    fn input(&mut self, input: Input<'_>) -> Vec<Output> {
        let mut out = Vec::new();
        self.connection.handle(now(), input, &mut out);
        out
    }

    fn text(&mut self, text: &str) -> Vec<Output> {
        self.input(Input::Text(text))
    }
}

fn frames(out: &[Output]) -> Vec<String> {
    let sent = out.iter().filter_map(|output| match output {
        Output::Send(frame) => Some(frame.to_text()),
        _ => None,
    });
    sent.collect()
}

fn end(commit: u64) -> ScanEnd {
    ScanEnd::Done {
        drained: true,
        more: false,
        synced: true,
        gaps: Gaps::default(),
        commit: Commit(commit),
    }
}

/// NOS-217: for a request that is over, whatever comes is ignored.
#[test]
fn nothing_is_sent_for_a_request_that_is_over() {
    let event = testing::note(1, 5, "x");
    let generation = Generation(1);
    let late = || {
        [
            Input::Stored {
                generation,
                event: &event,
            },
            Input::ScanEnded {
                generation,
                end: end(1),
            },
            Input::ScanEnded {
                generation,
                end: ScanEnd::Failed(Reason::new(Prefix::Error, "x")),
            },
            Input::Live {
                generation,
                event: &event,
                commit: Some(Commit(5)),
            },
            Input::Lagged { generation },
            Input::Counted {
                generation,
                outcome: Ok(CountAnswer::exact(5)),
            },
            Input::NegAnswered {
                generation,
                outcome: Ok(vec![0x61]),
            },
        ]
    };
    for (open, close) in [
        (r#"["REQ","s",{}]"#, r#"["CLOSE","s"]"#),
        (r#"["REQ","s",{}]"#, r#"["REQ","s",{"kinds":[1059]}]"#),
        (r#"["REQ","s",{}]"#, r#"["REQ","s",{"limit":0}]"#),
        (r#"["NEG-OPEN","s",{},"61"]"#, r#"["NEG-CLOSE","s"]"#),
        (
            r#"["NEG-OPEN","s",{},"61"]"#,
            r#"["NEG-OPEN","s",{"kinds":[1059]},"61"]"#,
        ),
    ] {
        let mut machine = Machine::new();
        machine.text(open);
        let closed = machine.text(close);
        assert!(closed.contains(&Output::Stop { generation }), "{close}");
        for input in late() {
            let said = format!("{input:?}");
            assert_eq!(machine.input(input), [], "{close}: {said}");
        }
    }
    let mut machine = Machine::new();
    machine.text(r#"["REQ","s",{}]"#);
    machine.text(r#"["COUNT","s",{}]"#);
    assert_eq!(machine.connection.open_requests(), 2);
    assert_eq!(machine.input(Input::Gone).len(), 2);
    assert_eq!(machine.connection.open_requests(), 0);
    for input in late() {
        assert_eq!(machine.input(input), []);
    }
}

/// NOS-40: live events wait for `EOSE`, and those of the snapshot are not sent twice.
#[test]
fn stored_and_live_events_have_no_gap_or_duplicate() {
    let mut machine = Machine::new();
    let out = machine.text(r#"["REQ","s",{"kinds":[1]}]"#);
    assert_matches!(
        &out[..],
        [Output::Subscribe { .. }, Output::Scan { .. }],
        "in this order"
    );
    let generation = Generation(1);
    let early = testing::note(1, 5, "early");
    let late = testing::note(1, 6, "late");
    let ephemeral = testing::note(1, 7, "never stored");
    let live = |event, commit: Option<u64>| Input::Live {
        generation,
        event,
        commit: commit.map(Commit),
    };
    assert_eq!(machine.input(live(&early, Some(3))), []);
    assert_eq!(machine.input(live(&late, Some(4))), []);
    assert_eq!(machine.input(live(&ephemeral, None)), []);
    assert_eq!(
        machine
            .input(Input::Stored {
                generation,
                event: &early
            })
            .len(),
        1
    );
    let out = frames(&machine.input(Input::ScanEnded {
        generation,
        end: end(3),
    }));
    assert_eq!(out.len(), 3);
    assert!(out[0].starts_with("[\"EOSE\"") && out[1].contains("late"));
    assert!(out[2].contains("never stored"));
    // A live feed may be slower than a scan: what the snapshot held has been sent.
    assert_eq!(machine.input(live(&early, Some(3))), []);
    assert_eq!(machine.input(live(&late, Some(4))).len(), 1);
    assert_eq!(
        machine.input(Input::ScanEnded {
            generation,
            end: end(9)
        }),
        [],
        "one EOSE"
    );
    assert_eq!(
        machine.input(Input::Stored {
            generation,
            event: &early
        }),
        []
    );
}

/// NOS-40: large events that wait for `EOSE` are bounded by their bytes, long before their number.
#[test]
fn held_events_have_a_bound_in_bytes() {
    let mut machine = Machine::new();
    machine.text(r#"["REQ","s",{"kinds":[1]}]"#);
    let event = testing::note(1, 5, &"x".repeat(200_000));
    let mut held = 0;
    let closed = loop {
        let out = machine.input(Input::Live {
            generation: Generation(1),
            event: &event,
            commit: Some(Commit(4)),
        });
        if !out.is_empty() {
            break frames(&out);
        }
        held += event.json().len();
    };
    assert!(closed[0].starts_with("[\"CLOSED\",\"s\",\"error: "));
    let over = event.json().len();
    assert!((limit::BUFFERED_BYTES_MAX..limit::BUFFERED_BYTES_MAX + over).contains(&held));
}

/// NOS-203: what was durable before a request that wants live events only is not live, however late
/// it is told.
#[test]
fn limit_zero_skips_events_committed_before_the_request() {
    let mut machine = Machine::new();
    let out = machine.text(r#"["REQ","s",{"kinds":[1],"limit":0}]"#);
    let generation = Generation(1);
    assert_matches!(
        &out[..],
        [Output::Subscribe { .. }, Output::Mark { .. }],
        "{out:?}"
    );
    let eose = frames(&machine.input(Input::ScanEnded {
        generation,
        end: end(3),
    }));
    assert_eq!(eose, [r#"["EOSE","s"]"#]);
    let event = testing::note(1, 5, "x");
    let mut live = |commit| {
        let live = Input::Live {
            generation,
            event: &event,
            commit: Some(Commit(commit)),
        };
        machine.input(live).len()
    };
    assert_eq!((live(3), live(4)), (0, 1));
}

/// NOS-203, NOS-40 in one request: its snapshot is younger than itself, so of the filter that
/// wants live events only it has sent nothing.
#[test]
fn snapshot_events_are_live_for_unscanned_filters() {
    let mut machine = Machine::new();
    machine.text(r#"["REQ","s",{"kinds":[1]},{"kinds":[7],"limit":0}]"#);
    let generation = Generation(1);
    machine.input(Input::ScanEnded {
        generation,
        end: end(3),
    });
    let read = testing::event(1, 5, 1, &[], "");
    let unread = testing::event(1, 5, 7, &[], "");
    let mut live = |event, commit| {
        let live = Input::Live {
            generation,
            event,
            commit: Some(Commit(commit)),
        };
        machine.input(live).len()
    };
    assert_eq!((live(&read, 3), live(&unread, 3)), (0, 1));
    assert_eq!((live(&read, 4), live(&unread, 4)), (1, 1));
}

/// NOS-217: the client takes a refusal for the end of whatever has that id.
#[test]
fn a_refusal_ends_all_requests_with_its_id() {
    let stop = Output::Stop {
        generation: Generation(1),
    };
    for (open, refused) in [
        (r#"["REQ","s",{}]"#, r#"["REQ","s"]"#),
        (r#"["REQ","s",{}]"#, r#"["REQ","s",{"x":1}]"#),
        (r#"["REQ","s",{}]"#, r#"["COUNT","s",{"kinds":[1059]}]"#),
        (r#"["NEG-OPEN","s",{},"61"]"#, r#"["NEG-MSG","s","6"]"#),
    ] {
        let mut machine = Machine::new();
        machine.text(open);
        let out = machine.text(refused);
        assert!(out.contains(&stop), "{refused}");
        assert_eq!(frames(&out).len(), 1);
    }
}

#[test]
fn a_failed_scan_closes_the_subscription() {
    let mut machine = Machine::new();
    machine.text(r#"["REQ","s",{}]"#);
    let failed = ScanEnd::Failed(Reason::new(Prefix::Error, "the store is busy"));
    let out = machine.input(Input::ScanEnded {
        generation: Generation(1),
        end: failed,
    });
    assert_eq!(
        frames(&out),
        [r#"["CLOSED","s","error: the store is busy"]"#]
    );
    assert!(out.contains(&Output::Stop {
        generation: Generation(1)
    }));
}

/// Limits of a connection: each is a refusal with an id.
#[test]
fn limit_refusals_carry_the_id() {
    let mut machine = Machine::new();
    for n in 0..limit::SUBSCRIPTIONS_MAX {
        machine.text(&format!(r#"["REQ","s{n}",{{}}]"#));
    }
    let out = frames(&machine.text(r#"["REQ","over",{}]"#));
    assert!(out[0].starts_with("[\"CLOSED\",\"over\",\"rate-limited: "));
    assert_eq!(
        frames(&machine.text(r#"["REQ","s0",{}]"#)),
        [""; 0],
        "replacing takes no more"
    );
    for n in 0..limit::COUNTS_MAX {
        machine.text(&format!(r#"["COUNT","c{n}",{{}}]"#));
    }
    let out = frames(&machine.text(r#"["COUNT","over",{}]"#));
    assert!(out[0].starts_with("[\"CLOSED\",\"over\",\"rate-limited: "));
    for n in 0..limit::SUBSCRIPTIONS_MAX {
        machine.text(&format!(r#"["NEG-OPEN","n{n}",{{}},"61"]"#));
    }
    let out = frames(&machine.text(r#"["NEG-OPEN","over",{},"61"]"#));
    assert!(out[0].starts_with("[\"NEG-ERR\",\"over\",\"rate-limited: "));
    let out = frames(&machine.text(r#"["NEG-MSG","n0","61"]"#));
    assert!(
        out[0].starts_with("[\"NEG-ERR\",\"n0\",\"invalid: "),
        "out of turn"
    );
}

/// A client that sends faster than events become durable waits; it is not cut off.
#[test]
fn unanswered_events_make_the_client_wait() {
    let mut machine = Machine::new();
    let event = testing::note(1, 5, "x");
    let text = format!("[\"EVENT\",{}]", event.json());
    for _ in 0..limit::UNANSWERED_EVENTS_MAX / 2 {
        assert!(machine.connection.wants_input());
        assert_matches!(&machine.text(&text)[..], [Output::Verify { .. }]);
    }
    assert!(!machine.connection.wants_input());
    let id = event.id();
    let out = machine.input(Input::Published {
        id,
        outcome: Published::Duplicate,
    });
    assert!(frames(&out)[0].contains(",true,\"duplicate: "));
    assert!(machine.connection.wants_input());
    while machine
        .text(&text)
        .iter()
        .all(|output| !matches!(output, Output::Send(_)))
    {}
    let refused = frames(&machine.text(&text));
    assert!(refused[0].contains(",false,\"rate-limited: "));
}

/// NOS-32: admission.
#[test]
fn policy_refusals_give_a_reason() {
    let admit = |event: osier_nostr::Event| {
        let mut machine = Machine::new();
        machine.text(&format!("[\"EVENT\",{}]", event.json()));
        let id = event.id();
        machine.input(Input::Verified {
            purpose: Purpose::Publish,
            id,
            outcome: Ok(event),
        })
    };
    let reason = |event| frames(&admit(event)).first().cloned().unwrap_or_default();
    let at = |seconds| testing::note(1, seconds, "x");
    assert_matches!(&admit(at(1_000_900))[..], [Output::Append(_)]);
    assert!(reason(at(1_000_901)).contains("invalid: the event is dated"));
    assert!(reason(testing::event(1, 5, 22_242, &[], "")).contains("invalid: "));
    assert!(reason(testing::event(1, 5, 1, &[&["expiration", "7"]], "")).contains("expired"));
    assert!(reason(testing::event(1, 5, 1, &[&["-"]], "")).contains("auth-required: "));
    let ephemeral = testing::event(1, 5, 20_000, &[], "");
    assert_matches!(&admit(ephemeral)[..], [Output::Broadcast(_)]);
}
