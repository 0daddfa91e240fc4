//! Runs disk reads, compression and encryption without stalling other tasks.

use tokio::runtime::{Handle, RuntimeFlavor};

use crate::error::Result;

/// On a runtime with one thread, as in the simulator, the work runs in place, so that the order of
/// events is reproducible.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    match Handle::current().runtime_flavor() {
        RuntimeFlavor::CurrentThread => work(),
        _ => tokio::task::spawn_blocking(work).await?,
    }
}
