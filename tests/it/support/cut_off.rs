//! Downloads that break off after the checkpoint and before the first entry, whatever the timing.
//!
//! Each takes the folders of a stopped owner and a stopped member.

use std::{fs, path::Path};

use serde_json::Value;

use super::{
    lobby::{TOPIC, provider, stored_entries},
    network::Network,
    node::{Folder, Node, arg},
    ok,
    program::Program,
};

/// What the owner may send in [`in_a_session`]. The entries to download must be much larger.
const SENT_KIB: u32 = 60;

/// A member that has heard a checkpoint of the owner, and got none of its new entries.
pub(crate) struct CutOff {
    pub(crate) member: Folder,
    /// The number of entries in that checkpoint.
    pub(crate) announced: u64,
}

/// The owner uploads to an empty directory, whose segments are gone while the member reads it.
pub(crate) fn in_a_bucket(
    bucket: &Path,
    owner: &Folder,
    of_member: &Program,
    member: Folder,
) -> CutOff {
    let url = arg(bucket);
    ok(&owner.path(), &["archive", TOPIC, &url]);
    let ticket = ok(&owner.path(), &["topic", "ticket", TOPIC]);
    let join = ["topic", "join", ticket.trim(), "--bucket", &url];
    of_member.ok(&member.path(), &join);

    let listed = fs::read_dir(bucket).expect("the bucket is a directory");
    let mut paths = listed.flatten().map(|entry| entry.path().join("seg"));
    let segments = paths.find(|path| path.is_dir()).expect("it has segments");
    let hidden = segments.with_extension("hidden");
    fs::rename(&segments, &hidden).expect("the bucket is ours");
    let cut_off = hear(of_member, member, stored_entries(owner));
    fs::rename(&hidden, &segments).expect("the bucket is ours");
    cut_off
}

/// The owner runs at host 1 and the member at host 2. The network drops all but the owner's first
/// packets, and the owner is then killed.
pub(crate) fn in_a_session(network: &Network, owner: Folder, member: Folder) -> CutOff {
    let announced = stored_entries(&owner);
    network.cut_after(1, SENT_KIB);
    let owner = Node::start_of(&network.host(1), owner);
    let cut_off = hear(&network.host(2), member, announced);
    owner.kill();
    network.heal();
    cut_off
}

/// Whether the caveat about the owner names this number of entries.
pub(crate) fn lacks_announced(state: &Value, announced: u64) -> bool {
    let owner = state["owner"].as_str().expect("the topic has an owner");
    let caveat = provider(state, owner)["why"].as_str();
    caveat.is_some_and(|caveat| caveat.contains(&format!(" {announced} entries")))
}

fn hear(program: &Program, member: Folder, announced: u64) -> CutOff {
    let before = program.json(&member.path(), &["status", TOPIC]);
    let member = Node::start_of(program, member);
    let state = member.until_state(TOPIC, |state| lacks_announced(state, announced));
    assert_eq!(state["entries"], before["entries"], "{state}");
    CutOff {
        member: member.stop(),
        announced,
    }
}
