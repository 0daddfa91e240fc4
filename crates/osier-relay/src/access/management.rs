//! Serves NIP-86 calls from the keys in `relay.admins` (`MOD-6`).

use std::{collections::BTreeSet, error::Error};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{
    Method as HttpMethod, Request, StatusCode,
    body::Incoming,
    header::{AUTHORIZATION, CONTENT_TYPE, HeaderName, HeaderValue, WWW_AUTHENTICATE},
};
use osier_nostr::{
    Event, PublicKey, Seconds, Signature,
    moderation::{Action, Category},
    nip::{
        nip86::{self, Call, Change, Method},
        nip98,
    },
};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::{
    access::moderator::Moderator,
    relay::Relay,
    server::{Frontend, http::HttpResponse},
};

/// Bytes of a call: one subject and one reason. Over it: status 413.
const BODY_BYTES_MAX: usize = 16 * 1024;

type Refusal = (StatusCode, &'static str);
type Outcome = Result<Value, Box<dyn Error + Send + Sync>>;

/// The unexpired tokens that have changed something. Only admins can add to it.
#[derive(Debug, Default)]
pub(crate) struct Replays(Mutex<BTreeSet<(Seconds, Signature)>>);

impl Replays {
    fn is_first_use(&self, token: &Event, now: Seconds) -> bool {
        let mut used = self.0.lock();
        // Twice the window, in case the clock has moved since the token was checked.
        used.retain(|(time, _)| time.after(2 * nip98::WINDOW_S) >= now);
        used.insert((token.created_at(), token.signature()))
    }
}

pub(crate) fn is_request(request: &Request<Incoming>) -> bool {
    let media = header(request, &CONTENT_TYPE).split(';').next();
    request.method() == HttpMethod::POST
        && media.is_some_and(|media| media.trim().eq_ignore_ascii_case(nip86::MEDIA_TYPE))
}

pub(crate) async fn answer(frontend: &Frontend, request: Request<Incoming>) -> HttpResponse {
    // Clients read the `error` of a failed call only with status 200.
    let (status, body) = match serve(frontend, request).await {
        Ok(Ok(result)) => (StatusCode::OK, json!({ "result": result })),
        Ok(Err(error)) => (StatusCode::OK, json!({ "error": error.to_string() })),
        Err((status, error)) => (status, json!({ "error": error })),
    };
    let mut response = HttpResponse::new(Full::from(body.to_string()));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    if status == StatusCode::UNAUTHORIZED {
        headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static("Nostr"));
    }
    response
}

async fn serve(frontend: &Frontend, request: Request<Incoming>) -> Result<Outcome, Refusal> {
    let relay = &frontend.relay;
    let (token, body) = authorize(relay, request).await?;
    let call = match Call::parse(&body) {
        Ok(call) => call,
        Err(why) => return Ok(Err(why.into())),
    };
    Ok(match call.method {
        Method::Supported => Ok(nip86::supported_methods()),
        Method::Reports => block_in_place(|| reports(relay)),
        Method::List(category, verbs) => block_in_place(|| {
            let mut rules = relay.index.view()?.rules(category)?;
            rules.retain(|rule| verbs.contains(&rule.record.action.verb()));
            Ok(rules
                .iter()
                .map(|rule| nip86::list_item(&rule.record.action))
                .collect())
        }),
        Method::Change(category, change) => {
            if !frontend
                .replays
                .is_first_use(&token, relay.clock.now().wall)
            {
                return Err(unauthorized(
                    "this authorization has been used; sign a new one",
                ));
            }
            apply(relay, token.pubkey(), &call, category, change).await
        }
    })
}

async fn authorize(relay: &Relay, request: Request<Incoming>) -> Result<(Event, Bytes), Refusal> {
    let authorization = header(&request, &AUTHORIZATION).to_owned();
    // Read first: closing with an unread body can reset the connection and lose the answer.
    let body = Limited::new(request.into_body(), BODY_BYTES_MAX)
        .collect()
        .await;
    let too_large = (
        StatusCode::PAYLOAD_TOO_LARGE,
        "the body is over 16 KiB or cut off",
    );
    let body = body.map_err(|_| too_large)?.to_bytes();
    let settings = relay.settings();
    let now = relay.clock.now().wall;
    let urls = settings.nostr.urls.iter().chain(settings.plain.urls.iter());
    let token =
        nip98::verify(&authorization, &urls.cloned().collect(), now).map_err(unauthorized)?;
    if !settings.server.admins.contains(&token.pubkey()) {
        return Err(unauthorized("this key is not in relay.admins"));
    }
    if !nip98::covers(&token, &body) {
        return Err(unauthorized(
            "the authorization's `payload` is not the body's SHA-256",
        ));
    }
    Ok((token, body))
}

fn reports(relay: &Relay) -> Outcome {
    let open = relay.index.view()?.reports()?.open.into_iter();
    let events = open.filter(|report| report.event.is_some()).map(|report| {
        let reason = Vec::from_iter(report.types).join(", ");
        json!({ "id": report.subject.to_string(), "reason": reason })
    });
    Ok(events.collect())
}

async fn apply(
    relay: &Relay,
    admin: PublicKey,
    call: &Call,
    category: Category,
    change: Change,
) -> Outcome {
    let moderator = Moderator::new(&relay.osier, &relay.index, &relay.settings().server);
    let subject = block_in_place(|| moderator.subject(category, &call.subject))?;
    let rule = block_in_place(|| relay.index.view()?.rule(subject))?;
    if let Some(verb) = change.verb(category, rule, &relay.index.lists()) {
        let action = Action::new(verb, subject, &call.reason)?;
        let target = relay.target.borrow().clone();

        let acted = moderator
            .act(vec![action], Some(admin), Some(target))
            .await?;
        if let Some(error) = acted.topics.into_iter().find_map(|(_, error)| error) {
            return Err(
                format!("done on this node, but not shared with all others: {error}").into(),
            );
        }
    }
    Ok(true.into())
}

fn unauthorized(why: &'static str) -> Refusal {
    (StatusCode::UNAUTHORIZED, why)
}

fn header<'r>(request: &'r Request<Incoming>, name: &HeaderName) -> &'r str {
    let value = request.headers().get(name);
    value
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}
