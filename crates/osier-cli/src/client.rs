//! A blocking, typed client for the node's local API.

mod embedded;
mod remote;
mod sse;

use std::{
    io::{BufReader, Read},
    iter,
    time::Duration,
};

use osier_api::{Entry, EntryPage, ErrorBody, Node, Topic, Topics};
use percent_encoding::{NON_ALPHANUMERIC, PercentEncode, utf8_percent_encode};
use serde::{Serialize, de::DeserializeOwned};
use ureq::http::{Request, StatusCode, header::CONTENT_TYPE, request::Builder};

pub(crate) use self::{embedded::EmbeddedNode, remote::RemoteNode};
use crate::{
    exit::Exit,
    failure::{Failure, Result},
};

/// For requests that the node answers without scanning its store.
const TIMEOUT: Option<Duration> = Some(Duration::from_mins(1));

const PAGE_ENTRIES: usize = 500;

/// Fits a page of the largest entries, as JSON.
const RESPONSE_BYTES_MAX: u64 = 4 * 1024 * 1024 * 1024;

type Response = ureq::http::Response<Box<dyn Read>>;

pub(crate) enum Client {
    Remote(RemoteNode),
    Embedded(EmbeddedNode),
}

impl Client {
    /// Whether the node runs in another process, with networking.
    pub(crate) fn is_running(&self) -> bool {
        matches!(self, Self::Remote(_))
    }

    pub(crate) fn info(&self) -> Result<Node> {
        self.get("/v1/node")
    }

    pub(crate) fn topics(&self) -> Result<Topics> {
        self.get("/v1/topics")
    }

    pub(crate) fn topic(&self, name: &str) -> Result<Topic> {
        self.get(&topic_path(name))
    }

    /// Reads a topic's entries in `arrival`, `time` or `causal` order.
    pub(crate) fn pages<'a>(
        &'a self,
        topic: &str,
        order: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = Result<Vec<Entry>>> + use<'a> {
        self.query_pages(topic, &format!("order={order}"), after)
    }

    /// All entries in arrival order, without the events that the relay hides.
    pub(crate) fn visible_pages(&self, topic: &str) -> impl Iterator<Item = Result<Vec<Entry>>> {
        self.query_pages(topic, "visible=true", None)
    }

    fn query_pages<'a>(
        &'a self,
        topic: &str,
        query: &str,
        after: Option<&str>,
    ) -> impl Iterator<Item = Result<Vec<Entry>>> + use<'a> {
        let path = format!("{}/entries?{query}&limit={PAGE_ENTRIES}", topic_path(topic));
        let query = |after: &str| format!("&after={}", escape(after));
        let mut next = Some(after.map_or_default(query));
        iter::from_fn(move || {
            let page = self.get::<EntryPage>(&format!("{path}{}", next.take()?));
            Some(page.map(|page| {
                next = (!page.done).then(|| query(&page.next));
                page.entries
            }))
        })
    }

    /// Follows an event stream of a running node.
    pub(crate) fn stream<T: DeserializeOwned>(
        &self,
        path: &str,
    ) -> Result<impl Iterator<Item = std::io::Result<T>> + use<T>> {
        let response = self.send(Request::get(path), &[], TIMEOUT)?;
        let mut reader = BufReader::new(success_body(response)?);
        let messages = iter::from_fn(move || sse::read_message(&mut reader).transpose());
        Ok(messages.map(|data| Ok(serde_json::from_str(&data?)?)))
    }

    pub(crate) fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        parse(self.send(Request::get(path), &[], TIMEOUT)?)
    }

    pub(crate) fn delete<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        parse(self.send(Request::delete(path), &[], TIMEOUT)?)
    }

    pub(crate) fn put<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T> {
        self.send_json(Request::put(path), body, TIMEOUT)
    }

    pub(crate) fn post<T: DeserializeOwned>(&self, path: &str, body: &impl Serialize) -> Result<T> {
        self.send_json(Request::post(path), body, TIMEOUT)
    }

    /// Like `post`, without a timeout.
    pub(crate) fn post_slow<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T> {
        self.send_json(Request::post(path), body, None)
    }

    pub(crate) fn post_bytes<T: DeserializeOwned>(
        &self,
        path: &str,
        media: &str,
        body: &[u8],
    ) -> Result<T> {
        parse(self.send(Request::post(path).header(CONTENT_TYPE, media), body, None)?)
    }

    /// A conditional write. Returns `None` if the condition in `path` does not hold.
    pub(crate) fn post_bytes_if<T: DeserializeOwned>(
        &self,
        path: &str,
        media: &str,
        body: &[u8],
    ) -> Result<Option<T>> {
        let response = self.send(Request::post(path).header(CONTENT_TYPE, media), body, None)?;
        match response.status() {
            StatusCode::CONFLICT => Ok(None),
            _ => parse(response).map(Some),
        }
    }

    fn send_json<T: DeserializeOwned>(
        &self,
        request: Builder,
        body: &impl Serialize,
        timeout: Option<Duration>,
    ) -> Result<T> {
        let body = serde_json::to_vec(body).map_err(invalid_request)?;
        let request = request.header(CONTENT_TYPE, "application/json");
        parse(self.send(request, &body, timeout)?)
    }

    fn send(&self, request: Builder, body: &[u8], timeout: Option<Duration>) -> Result<Response> {
        let request = request.body(body).map_err(invalid_request)?;
        match self {
            Self::Embedded(node) => Ok(node.send(request)),
            Self::Remote(node) => node.send(request, timeout).map_err(|error| {
                Failure::new(Exit::NoNode, "the node does not answer")
                    .because(error)
                    .hint("Try again, or restart the node")
            }),
        }
    }
}

pub(crate) fn topic_path(topic: &str) -> String {
    format!("/v1/topics/{}", escape(topic))
}

/// Escapes a path segment or query value.
pub(crate) fn escape(text: &str) -> PercentEncode<'_> {
    utf8_percent_encode(text, NON_ALPHANUMERIC)
}

fn parse<T: DeserializeOwned>(response: Response) -> Result<T> {
    read_json(success_body(response)?).map_err(|error| {
        Failure::other("cannot read the node's response")
            .because(error)
            .hint("Try again, or run `osier doctor`")
    })
}

fn read_json<T: DeserializeOwned>(body: impl Read) -> std::io::Result<T> {
    let text = std::io::read_to_string(body.take(RESPONSE_BYTES_MAX))?;
    Ok(serde_json::from_str(&text)?)
}

fn success_body(response: Response) -> Result<Box<dyn Read>> {
    let status = response.status().as_u16();
    let body = response.into_body();
    let exit = match status {
        200..300 => return Ok(body),
        401 | 403 => Exit::Denied,
        404 => Exit::NotFound,
        400 | 405 | 413 | 422 => Exit::Usage,
        _ => Exit::Failure,
    };
    Err(match read_json(body) {
        Ok(ErrorBody {
            error, hint, code, ..
        }) => match code.as_deref() {
            Some(ErrorBody::RECOVERING) => Failure::new(Exit::Incomplete, error).hint(hint),
            _ => Failure::new(exit, error).hint(hint),
        },
        Err(_) => Failure::new(exit, format!("the node answered with status {status}"))
            .hint("Is another program on its port? Try `osier doctor`"),
    })
}

fn invalid_request(error: impl std::error::Error) -> Failure {
    Failure::usage("an argument cannot be sent to the node").because(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_become_one_segment() {
        assert_eq!(topic_path("a b/\u{e9}"), "/v1/topics/a%20b%2F%C3%A9");
    }

    #[test]
    fn error_responses_become_failures() {
        let failure = |status: u16, body: &'static str| {
            let mut response = Response::new(Box::new(body.as_bytes()));
            *response.status_mut() = status.try_into().unwrap();
            parse::<()>(response).unwrap_err()
        };
        let body = r#"{"error": "no topic x", "hint": "did you mean y?"}"#;
        assert_eq!(failure(404, body).exit, Exit::NotFound);
        assert_eq!(
            failure(404, body).to_string(),
            "no topic x. Did you mean y?"
        );
        assert_eq!(failure(401, body).exit, Exit::Denied);
        assert_eq!(failure(502, "").exit, Exit::Failure);
        assert_eq!(failure(503, body).exit, Exit::Failure);
        let recovering = r#"{"error": "lost", "hint": "", "code": "recovering"}"#;
        assert_eq!(failure(503, recovering).exit, Exit::Incomplete);
    }
}
