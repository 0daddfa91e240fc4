//! `osier run`: runs the daemon until it is interrupted.

mod banner;
mod report;
mod signal;
mod systemd;

use std::{process, sync::Arc, time::Duration};

use osier_daemon::{Daemon, config::Layers};

use super::Context;
use crate::{exit::Exit, failure::Result, output::Output};

/// How long the remaining tasks may take to end. Only a check or a backup whose caller is gone takes longer.
const TASKS_END_WITHIN: Duration = Duration::from_secs(2);

pub(crate) fn run(context: &Context, layers: Layers, until_stdin_closes: bool) -> Result {
    super::doctor::warn_of_low_disk(context);
    let runtime = super::runtime()?;
    let mut daemon = runtime.block_on(Box::pin(Daemon::start(layers, Arc::new(context.out))))?;
    // The store erases retracted text when its last handle is dropped (`STO-220`). If a task had that
    // handle, the process could end first.
    let store = daemon.osier().store();
    let ended = runtime.block_on(async {
        let ended = serve(context.out, &mut daemon, until_stdin_closes).await;
        daemon.shutdown().await;
        ended
    });
    runtime.shutdown_timeout(TASKS_END_WITHIN);
    let signals = super::runtime()?;
    signals.spawn(exit_when_interrupted());
    drop(store);
    ended
}

async fn exit_when_interrupted() {
    signal::interrupted().await;
    process::exit(Exit::Failure as i32);
}

async fn serve(out: Output, daemon: &mut Daemon, until_stdin_closes: bool) -> Result {
    // Whoever sees that the node runs may signal it at once, so the handlers come first.
    let hangups = signal::reload_on_hangup(daemon.running());
    let interruption = signal::interrupted();
    let run = daemon.announce()?;
    banner::print(out, daemon, run)?;
    out.note("running; Ctrl-C stops it");
    // A node that belongs to another program must not speak for that program's service.
    if !until_stdin_closes {
        systemd::notify_ready();
    }
    daemon.spawn(report::follow_all(out, daemon.osier().clone()));
    let ended = tokio::select! {
        () = interruption => Ok(()),
        () = hangups => Ok(()),
        () = signal::stdin_closed(), if until_stdin_closes => Ok(()),
        error = daemon.failed() => Err(error.into()),
    };
    out.note("stopping; Ctrl-C again ends it at once");
    tokio::spawn(exit_when_interrupted());
    ended
}
