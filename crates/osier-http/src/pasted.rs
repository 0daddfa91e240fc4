//! Tickets, links and server tokens. They look alike, so an error says which one was given.
//!
//! No error repeats the text, which is a secret.

use osier::{ServerToken, SpaceLink, Ticket};

use crate::{
    advice::by_platform,
    error::{ApiError, ApiResult, invalid},
};

pub(crate) fn ticket(text: &str) -> ApiResult<Ticket> {
    match text.parse::<SpaceLink>() {
        Ok(link) => {
            let error = format!("this is a link to the closed space {:?}", link.name());
            return Err(is_for_a_space(error));
        }
        Err(error) if SpaceLink::is_labelled(text) => return Err(invalid("")(error)),
        Err(_) => {}
    }
    if text.parse::<ServerToken>().is_ok() {
        let hint = by_platform(
            "create a space on that server with `osier space new NAME --closed --server TOKEN`",
            "give it as `server` when you create a closed space",
        );
        return Err(ApiError::bad(
            "this is a server token, which joins nothing",
            hint,
        ));
    }
    text.parse().map_err(invalid(""))
}

/// Refuses a space's ticket or link where a topic's ticket is expected.
pub(crate) fn is_for_a_space(error: String) -> ApiError {
    let hint = by_platform(
        "join it with `osier space join` (POST /v1/spaces)",
        "join it with `joinSpace`",
    );
    ApiError::bad(error, hint).with_route("/v1/spaces")
}

pub(crate) fn recovery_link(text: &str) -> ApiResult<SpaceLink> {
    let hint = "give the whole recovery link that was saved";
    text.parse()
        .map_err(|error| ApiError::bad(format!("cannot read the recovery link: {error}"), hint))
}

pub(crate) fn server_token(text: &str) -> ApiResult<ServerToken> {
    let hint = "the server's operator gets one from `osier space server-token`";
    if text.parse::<SpaceLink>().is_ok() || text.parse::<Ticket>().is_ok() {
        return Err(ApiError::bad(
            "this is a link or a ticket, and no server token",
            hint,
        ));
    }
    text.parse()
        .map_err(|error| ApiError::bad(format!("cannot read the server token: {error}"), hint))
}
