//! HTTP transport to a node that runs in another process.

use std::{
    io::Read,
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use osier::Home;
use osier_api::{Node, hex};
use ureq::{Agent, http::Request};

use super::{Response, parse};
use crate::{
    exit::Exit,
    failure::{Failure, Result},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// `/v1/node` needs neither disk nor engine, so a slower node is suspended or overloaded.
const IDENTIFY_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct RemoteNode {
    agent: Agent,
    address: SocketAddr,
    token: String,
}

impl RemoteNode {
    /// Finds the node that is running on this data directory, if any.
    pub(crate) fn find(home: &Home) -> Result<Option<Self>> {
        let Some((id, address)) = home.read_run().and_then(|run| Some((run.node, run.api?))) else {
            return Ok(None);
        };
        // A killed node leaves `run.json` behind, and another program may now have its port.
        if TcpStream::connect_timeout(&address, IDENTIFY_TIMEOUT).is_err() {
            return Ok(None);
        }
        let node = Self::new(address, home.read_token()?);
        let info = node.identify(IDENTIFY_TIMEOUT)?;
        Ok(info
            .is_some_and(|info| info.node == hex(id))
            .then_some(node))
    }

    fn new(address: SocketAddr, token: String) -> Self {
        let config = Agent::config_builder()
            .http_status_as_error(false)
            .timeout_connect(Some(CONNECT_TIMEOUT))
            .proxy(None);
        Self {
            agent: config.build().into(),
            address,
            token,
        }
    }

    fn identify(&self, timeout: Duration) -> Result<Option<Node>> {
        let request = self
            .agent
            .get(format!("http://{}/v1/node", self.address))
            .header("Authorization", format!("Bearer {}", self.token));
        match request
            .config()
            .timeout_global(Some(timeout))
            .build()
            .call()
        {
            Ok(response) => Ok(parse(response.map(boxed)).ok()),
            Err(ureq::Error::Timeout(_)) => {
                Err(Failure::new(Exit::NoNode, "the node does not answer")
                    .because(format!("{} did not respond for {timeout:?}", self.address))
                    .hint("It is suspended or overloaded: check its process, or restart it"))
            }
            Err(_) => Ok(None),
        }
    }

    pub(super) fn send(
        &self,
        request: Request<&[u8]>,
        timeout: Option<Duration>,
    ) -> Result<Response, ureq::Error> {
        let (head, body) = request.into_parts();
        let mut request = Request::builder()
            .method(head.method)
            .uri(format!("http://{}{}", self.address, head.uri))
            .header("Authorization", format!("Bearer {}", self.token))
            .body(body)?;
        request.headers_mut().extend(head.headers);
        let config = self.agent.configure_request(request);
        let request = config.timeout_recv_response(timeout).build();
        Ok(self.agent.run(request)?.map(boxed))
    }
}

fn boxed(body: ureq::Body) -> Box<dyn Read> {
    Box::new(body.into_reader())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_node_is_an_error_and_a_closed_port_is_no_node() {
        let suspended = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let node = RemoteNode::new(suspended.local_addr().unwrap(), "secret".into());
        let failure = node.identify(Duration::from_millis(50)).unwrap_err();
        assert_eq!(failure.exit, Exit::NoNode);
        assert!(failure.to_string().contains("did not respond"), "{failure}");
        drop(suspended);
        assert!(node.identify(Duration::from_secs(1)).unwrap().is_none());
    }
}
