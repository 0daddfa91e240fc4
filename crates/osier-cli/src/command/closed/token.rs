//! The server tokens of this node.

use osier_api::{AddServerToken, Hex, IssuedToken, IssuedTokens, LimitServerToken, ServerToken};

use super::read_secret;
use crate::{client::escape, command::Context, failure::Result, output::Tone, table, text};

const PATH: &str = "/v1/server-tokens";

/// The token is alone on standard output, so that a script can capture it.
pub(super) fn issue(
    context: &Context,
    spaces: u32,
    expires_in: Option<String>,
    bytes_max: Option<u64>,
) -> Result {
    let request = AddServerToken {
        spaces: Some(spaces),
        expires_in,
        bytes_max,
    };
    let token: ServerToken = context.connect_running()?.post(PATH, &request)?;
    let id = token
        .id
        .as_ref()
        .map_or_default(|id| format!(" {}", id.short()));
    context.out.note(format!(
        "made token{id}, for the owner's `osier space new NAME --closed --server TOKEN`, `add-archive` or `move`:"
    ));
    context.out.print(&token, &token.token)
}

pub(super) fn list(context: &Context) -> Result {
    let issued: IssuedTokens = context.connect()?.get(PATH)?;
    if issued.tokens.is_empty() {
        return context
            .out
            .print(&issued, "no tokens; `osier space server-token` makes one");
    }
    let rows = issued.tokens.iter().map(|token| {
        let (tone, until) = match token.until {
            _ if token.withdrawn => (Tone::Faint, "withdrawn".to_owned()),
            Some(time) => (Tone::Plain, osier_api::time(time)),
            None => (Tone::Plain, "-".to_owned()),
        };
        let used = of_limit(token.spaces.len() as u64, token.spaces_max.map(u64::from));
        let ids = spaces_of(token).unwrap_or_default();
        (
            tone,
            [
                token.id.short().to_owned(),
                until,
                of_limit(token.bytes, token.bytes_max),
                used,
                ids,
            ],
        )
    });
    let headings = ["token", "until", "bytes", "spaces", "their ids"];
    context
        .out
        .print(&issued, table::render(context.out, headings, rows))
}

pub(super) fn limit(context: &Context, named: String, bytes_max: Option<u64>) -> Result {
    let token: IssuedToken = context
        .connect()?
        .put(&path(named)?, &LimitServerToken { bytes_max })?;
    let limit = bytes_max.map_or("no limit".to_owned(), |most| format!("a limit of {most}"));
    let text = format!(
        "the spaces of token {} take {} bytes, and have {limit}",
        token.id.short(),
        token.bytes
    );
    context.out.print(&token, text)
}

pub(super) fn withdraw(context: &Context, named: String) -> Result {
    let token: IssuedToken = context.connect()?.delete(&path(named)?)?;
    let staying = spaces_of(&token).map(|ids| {
        format!("; its spaces stay until `osier space leave SPACE --delete-history`: {ids}")
    });
    let text = format!(
        "withdrew token {}{}",
        token.id.short(),
        staying.unwrap_or_default()
    );
    context.out.print(&token, text)
}

/// A token is a secret, so only its id goes into a URL.
fn path(named: String) -> Result<String> {
    let named = read_secret(named)?;
    let id = named
        .parse::<osier::ServerToken>()
        .ok()
        .and_then(|token| token.id());
    Ok(format!(
        "{PATH}/{}",
        escape(&id.map_or(named, |id| id.to_string()))
    ))
}

fn spaces_of(token: &IssuedToken) -> Option<String> {
    text::list(token.spaces.iter().map(Hex::short))
}

fn of_limit(used: u64, limit: Option<u64>) -> String {
    limit.map_or(used.to_string(), |limit| format!("{used} of {limit}"))
}
