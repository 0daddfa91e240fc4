//! `osier backup`: a copy of the store that is a store itself.

use std::path::Path;

use serde_json::json;

use super::Context;
use crate::{
    connection::{Missing, NodeConnection},
    exit::Exit,
    failure::{Failure, Result},
    progress,
};

pub(crate) fn run(context: &Context, file: &Path) -> Result {
    if file.exists() {
        let what = format!("{} is there already", file.display());
        return Err(Failure::new(Exit::Usage, what).hint("Name a file that does not exist"));
    }
    let path = std::path::absolute(file).map_err(|error| {
        Failure::other(format!("cannot tell where {} is", file.display())).because(error)
    })?;
    let connection = NodeConnection::any(&context.config, Missing::Refuse)?;
    let bar = progress::spinner(context.out, "backup");
    let answer = connection
        .api
        .post_slow("/v1/backup", &json!({ "path": path }));
    bar.finish_and_clear();
    let answer = answer?;
    let bytes = &answer["bytes"];
    context
        .out
        .note("the copy holds no key: copy DATA/key too if the node itself must return");
    context.out.print(
        &answer,
        &format!("wrote {bytes} bytes to {}", file.display()),
    )
}
