//! `osier dashboard`: a link that opens the running node's dashboard once.

use osier_api::Link;

use super::Context;
use crate::failure::Result;

pub(crate) fn run(context: &Context) -> Result {
    let link: Link = context.connect_running()?.post("/v1/links", &())?;
    let out = context.out;
    let minutes = link.expires_s / 60;
    out.note(format!("opens once, within {minutes} minutes"));
    out.print(&link, &link.link)
}
