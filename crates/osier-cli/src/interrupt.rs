//! Ctrl-C for commands that follow an endless stream.

use std::{process, thread};

use tokio::{runtime::Builder, signal};

/// Makes Ctrl-C exit with 0. Such commands have no store open, so there is nothing to clean up.
pub(crate) fn exit_on_ctrl_c() {
    thread::spawn(|| {
        // Without a handler the signal itself ends the process.
        let Ok(runtime) = Builder::new_current_thread().enable_all().build() else {
            return;
        };
        if runtime.block_on(signal::ctrl_c()).is_ok() {
            process::exit(0);
        }
    });
}
