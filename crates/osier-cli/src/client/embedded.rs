//! A node opened offline in this process. Its API handlers are called directly.

use std::io::Cursor;

use osier_daemon::{DaemonError, OfflineNode, StoreWait};
use tokio::runtime::Runtime;
use ureq::http::Request;

use super::Response;
use crate::{
    command::{self, Context},
    failure::Result,
};

pub(crate) struct EmbeddedNode {
    runtime: Runtime,
    node: OfflineNode,
}

impl EmbeddedNode {
    /// Returns `None` after a pause if the store is in use, and `wait` has time left. A node may be running by then.
    pub(crate) fn open(context: &Context, wait: StoreWait) -> Result<Option<Self>> {
        let runtime = command::runtime()?;
        match runtime.block_on(OfflineNode::open(&context.config, &context.out)) {
            Ok(node) => Ok(Some(Self { runtime, node })),
            Err(DaemonError::Node(error)) => {
                std::thread::sleep(wait.pause_after(&error).ok_or(error)?);
                Ok(None)
            }
            Err(error) => Err(error.into()),
        }
    }

    pub(super) fn send(&self, request: Request<&[u8]>) -> Response {
        let response = self
            .runtime
            .block_on(self.node.call(request.map(Vec::from)));
        response.map(|body| Box::new(Cursor::new(body)) as _)
    }
}

impl Drop for EmbeddedNode {
    fn drop(&mut self) {
        self.runtime.block_on(self.node.shutdown());
    }
}
