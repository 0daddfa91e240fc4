//! No removed member regains access, and no private message becomes readable (`GRP-1`, `GRP-7`,
//! `GRP-8`).

use osier_sim::{
    TraceMode,
    groups::{Flaw, run},
};

#[test]
#[ignore = "takes long"]
fn private_messages_stay_private() {
    // The last two repeat a removal, and undo one through an admin who is being removed.
    for seed in (1..=58).chain([86, 67]) {
        assert_eq!(
            run(seed, None, TraceMode::Off).violation,
            None,
            "seed {seed}"
        );
    }
}

#[test]
fn each_flaw_leaks_a_message() {
    for flaw in [Flaw::LastWriterWins, Flaw::NothingIsHeldBack] {
        let found = (1..=200).find_map(|seed| run(seed, Some(flaw), TraceMode::Off).violation);
        let found = found.map_or_default(|violation| violation.to_string());
        assert!(
            found.contains("reads the private message"),
            "{flaw:?}: {found}"
        );
    }
}
