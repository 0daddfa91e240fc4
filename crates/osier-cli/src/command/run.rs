//! `osier run`: runs the daemon until it is interrupted.

mod banner;
mod report;
mod signal;

use std::{process, sync::Arc};

use osier_daemon::{Daemon, config::Layers};

use super::Context;
use crate::{exit::Exit, failure::Result, output::Output};

pub(crate) fn run(context: &Context, layers: Layers, until_stdin_closes: bool) -> Result {
    super::doctor::warn_of_low_disk(context);
    let runtime = super::runtime()?;
    let ended = runtime.block_on(async {
        let mut daemon = Box::pin(Daemon::start(layers, Arc::new(context.out))).await?;
        let ended = serve(context.out, &mut daemon, until_stdin_closes).await;
        daemon.shutdown().await;
        ended
    });
    // Do not wait for a long check or backup whose caller is gone.
    runtime.shutdown_background();
    ended
}

async fn serve(out: Output, daemon: &mut Daemon, until_stdin_closes: bool) -> Result {
    // Whoever sees that the node runs may signal it at once, so the handlers come first.
    let hangups = signal::reload_on_hangup(daemon.running());
    let interruption = signal::interrupted();
    let run = daemon.announce()?;
    banner::print(out, daemon, run)?;
    out.note("running; Ctrl-C stops it");
    daemon.spawn(report::follow_all(out, daemon.osier().clone()));
    let ended = tokio::select! {
        () = interruption => Ok(()),
        () = hangups => Ok(()),
        () = signal::stdin_closed(), if until_stdin_closes => Ok(()),
        error = daemon.failed() => Err(error.into()),
    };
    out.note("stopping; Ctrl-C again ends it at once");
    tokio::spawn(async {
        signal::interrupted().await;
        process::exit(Exit::Failure as i32);
    });
    ended
}
