//! A node opened offline in this process. Its API handlers are called directly.

use std::io::Cursor;

use osier_daemon::OfflineNode;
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
    pub(crate) fn open(Context { out, config, .. }: &Context) -> Result<Self> {
        let runtime = command::runtime()?;
        let node = runtime.block_on(OfflineNode::open(config, out))?;
        Ok(Self { runtime, node })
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
