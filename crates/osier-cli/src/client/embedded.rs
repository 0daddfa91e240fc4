//! A node opened offline in this process. Its API handlers are called directly.

use std::io::Cursor;

use osier::Osier;
use osier_daemon::InProcess;
use tokio::runtime::Runtime;
use ureq::http::Request;

use super::Response;
use crate::bridge::Intake;
use crate::bridge::{self};
use crate::command::Context;
use crate::command::{self};
use crate::failure::Result;

pub(crate) struct EmbeddedNode {
    runtime: Runtime,
    osier: Osier,
    api: InProcess,
}

impl EmbeddedNode {
    pub(crate) fn open(Context { out, config }: &Context) -> Result<Self> {
        let runtime = command::runtime()?;
        let _entered = runtime.enter();
        let bridge = bridge::prepare(config);
        let builder = Osier::builder()
            .data_dir(&config.data_dir)
            .buckets(config.bucket.settings())
            .replay_entries(config.limits.replay_entries.get())
            .projection(bridge.projection())
            .offline()
            .isolated();
        let osier = runtime.block_on(builder.open())?;
        let intake = Intake::of(&bridge::attach(*out, bridge, &osier)?, &osier, config);
        let api = InProcess::new(osier.clone(), Some(intake), config.limits.request_bytes_max);
        Ok(Self {
            runtime,
            osier,
            api,
        })
    }

    pub(super) fn send(&self, request: Request<&[u8]>) -> Response {
        let response = self.runtime.block_on(self.api.call(request.map(Vec::from)));
        response.map(|body| Box::new(Cursor::new(body)) as _)
    }
}

impl Drop for EmbeddedNode {
    fn drop(&mut self) {
        self.runtime.block_on(self.osier.shutdown());
    }
}
