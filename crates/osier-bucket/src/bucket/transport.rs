//! What `object_store`'s HTTP client lacks: `Retry-After`, timeouts that allow for the size of an
//! upload, a limit on error responses, responses without a length, and root certificates of its own.

use std::time::{Duration, Instant, SystemTime};

use futures_util::StreamExt;
use object_store::{
    Certificate, ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
        HttpService, ReqwestConnector,
    },
};
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};

use crate::limit::{
    ERROR_BYTES_MAX, OBJECT_BYTES_MAX, RATE_MIN, RETRY_AFTER_MAX, RETRY_WAIT_MAX, SILENCE_MAX,
};

#[derive(Debug)]
pub(super) struct Connector;

impl HttpConnector for Connector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        // reqwest panics without a provider. An error means that there is one already.
        #[expect(
            deprecated,
            reason = "the post-quantum alternative, aws-lc, would be a second library beside iroh's ring"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let options = options.clone().with_timeout(time_for(OBJECT_BYTES_MAX));
        Ok(HttpClient::new(Transport {
            client: client(options)?,
            not_before: Mutex::new(Instant::now()),
        }))
    }
}

/// Trusts the system's root certificates, or Mozilla's if the system has none, as in a slim container.
///
/// Without any, reqwest builds no client, even for plain HTTP. That error has no type of its own, but any
/// other one recurs in the second attempt.
fn client(mut options: ClientOptions) -> object_store::Result<HttpClient> {
    let connector = ReqwestConnector::default();
    if let Ok(client) = connector.connect(&options) {
        return Ok(client);
    }
    for root in webpki_root_certs::TLS_SERVER_ROOT_CERTS {
        options = options.with_root_certificate(Certificate::from_der(root)?);
    }
    let client = connector.connect(&options)?;
    tracing::info!("the system has no root certificates, so buckets use the built-in ones");
    Ok(client)
}

#[derive(Debug)]
struct Transport {
    client: HttpClient,
    /// A service that asks for a pause gets it from all requests.
    not_before: Mutex<Instant>,
}

#[async_trait::async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let pause = self
            .not_before
            .lock()
            .saturating_duration_since(Instant::now());
        if pause > RETRY_WAIT_MAX {
            let why = format!("the service asks to wait {} s", pause.as_secs());
            return Err(HttpError::new_boxed(HttpErrorKind::Unknown, why.into()));
        } else if !pause.is_zero() {
            sleep(pause).await;
        }
        let limit = time_for(request.body().content_length() as u64);
        let is_read = matches!(request.method().as_str(), "GET" | "HEAD");
        let sent = timeout(limit, self.send(request)).await;
        let response = sent.map_err(|_| no_answer(limit))??;
        let has_length = response.headers().contains_key("content-length");
        if is_read && response.status().is_success() && !has_length {
            return with_length(response).await;
        }
        Ok(response)
    }
}

/// Buffers a response in chunked encoding, because `object_store` insists on knowing its length.
async fn with_length(response: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (mut head, body) = response.into_parts();
    let mut chunks = body.bytes_stream();
    let mut bytes = Vec::new();
    // The caller rejects what is too large.
    while bytes.len() as u64 <= OBJECT_BYTES_MAX {
        let next = timeout(SILENCE_MAX, chunks.next()).await;
        let Some(chunk) = next.map_err(|_| no_answer(SILENCE_MAX))? else {
            break;
        };
        bytes.extend_from_slice(&chunk?);
    }
    head.headers.insert("content-length", bytes.len().into());
    Ok(HttpResponse::from_parts(head, bytes.into()))
}

fn no_answer(limit: Duration) -> HttpError {
    let why = format!("no answer within {} s", limit.as_secs());
    HttpError::new_boxed(HttpErrorKind::Timeout, why.into())
}

impl Transport {
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let response = self.client.execute(request).await?;
        if response.status().is_success() {
            return Ok(response);
        }
        let (head, body) = response.into_parts();
        let asked = head.headers.get("retry-after");
        if let Some(pause) =
            asked.and_then(|value| retry_after(value.to_str().ok()?, SystemTime::now()))
        {
            let mut not_before = self.not_before.lock();
            *not_before = (Instant::now() + pause).max(*not_before);
        }
        let mut chunks = body.bytes_stream();
        let mut text = Vec::new();
        while text.len() < ERROR_BYTES_MAX
            && let Some(Ok(chunk)) = chunks.next().await
        {
            text.extend_from_slice(&chunk);
        }
        text.truncate(ERROR_BYTES_MAX);
        let text = String::from_utf8_lossy(&text).into_owned();
        Ok(HttpResponse::from_parts(head, text.into()))
    }
}

fn time_for(bytes: u64) -> Duration {
    SILENCE_MAX + Duration::from_secs(bytes / RATE_MIN)
}

fn retry_after(value: &str, now: SystemTime) -> Option<Duration> {
    let pause = match value.parse() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => httpdate::parse_http_date(value)
            .ok()?
            .duration_since(now)
            .ok()?,
    };
    Some(pause.min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let seconds = |value| Some(retry_after(value, SystemTime::UNIX_EPOCH)?.as_secs());
        assert_eq!(seconds("7"), Some(7));
        assert_eq!(seconds("Thu, 01 Jan 1970 00:01:30 GMT"), Some(90));
        assert_eq!(seconds("18446744073709551615"), Some(3600));
        assert_eq!(seconds("soon"), None);
    }
}
