//! `osier group`: the node that decides changes to the relay's groups (NIP-29).

use osier_api::{GroupDecider, RemovedGroup};
use serde_json::json;

use super::Context;
use crate::{
    args::{ActionArgs, GroupCommand},
    client::escape,
    failure::{Failure, Result},
    text,
};

const PATH: &str = "/v1/relay/decider";

pub(crate) fn run(context: &Context, command: GroupCommand) -> Result {
    let node = context.connect_running()?;
    let decider: GroupDecider = match command {
        GroupCommand::Decider => node.get(PATH)?,
        GroupCommand::TakeOver => node.put(PATH, &json!({}))?,
    };
    let text = match &decider.node {
        None => "no node decides yet; the first that is asked for a change will".to_owned(),
        Some(_) if decider.is_this_node => "this node decides changes to groups".to_owned(),
        Some(id) => format!(
            "node {id} decides changes to groups\nThey fail while it is out of reach, which `osier status` \
             reports. If it is gone for good, run `osier group take-over`."
        ),
    };
    context.out.print(&decider, text)
}

/// `osier moderate remove group`.
pub(super) fn remove(context: &Context, args: &ActionArgs) -> Result {
    if args.local || args.reason.is_some() {
        let what = "a group is removed on all nodes, and without an entry in the moderation log";
        return Err(Failure::usage(what).hint("Leave out --local and --reason"));
    }
    let node = context.connect_running()?;
    for id in &args.subjects {
        let removed: RemovedGroup = node.delete(&format!("/v1/relay/groups/{}", escape(id)))?;
        let state = if removed.changed {
            "is deleted"
        } else {
            "was deleted before"
        };
        context
            .out
            .print(&removed, format!("group {} {state}", text::one_line(id)))?;
    }
    Ok(())
}
