//! `osier compact`: free pages go back to the file system.

use osier::Home;
use serde_json::json;

use super::Context;
use crate::{connection, failure::Result, progress, store_failure};

pub(crate) fn run(context: &Context) -> Result {
    let home = Home::at(&context.config.data_dir);
    if !home.store_path().exists() {
        return Err(connection::nothing_here(&context.config));
    }
    let bar = progress::spinner(context.out, "compact");
    let compacted = home.compact();
    bar.finish_and_clear();
    let it = compacted.map_err(|error| store_failure::from(&error))?;
    let value = json!({ "bytes_before": it.bytes_before, "bytes": it.bytes });
    let text = format!("{} bytes, {} before", it.bytes, it.bytes_before);
    context.out.print(&value, &text)
}
