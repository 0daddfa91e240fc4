//! NIP-86, relay management: <https://github.com/nostr-protocol/nips/blob/master/86.md>.

use serde_json::{Value, json};

use crate::moderation::{
    Action,
    Category::{self, Address, Event, Key, Kind},
    Lists, Subject,
    Verb::{self, Allow, Ban, Clear, Dismiss, Remove},
};

pub const MEDIA_TYPE: &str = "application/nostr+json+rpc";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Method {
    Supported,
    Reports,
    /// Lists the subjects under any of these rules.
    List(Category, &'static [Verb]),
    Change(Category, Change),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Set(Verb),
    /// Clears the rule if it is one of these.
    Unset(&'static [Verb]),
}

const BANNED: &[Verb] = &[Ban, Remove];

/// `removepubkey` and `listdisallowedkinds` are not in the NIP.
const METHODS: [(&str, Method); 18] = [
    ("banpubkey", Method::Change(Key, Change::Set(Ban))),
    ("removepubkey", Method::Change(Key, Change::Set(Remove))),
    ("unbanpubkey", Method::Change(Key, Change::Unset(BANNED))),
    ("listbannedpubkeys", Method::List(Key, BANNED)),
    ("allowpubkey", Method::Change(Key, Change::Set(Allow))),
    (
        "unallowpubkey",
        Method::Change(Key, Change::Unset(&[Allow])),
    ),
    ("listallowedpubkeys", Method::List(Key, &[Allow])),
    ("listeventsneedingmoderation", Method::Reports),
    ("allowevent", Method::Change(Event, Change::Set(Dismiss))),
    ("banevent", Method::Change(Event, Change::Set(Remove))),
    ("listbannedevents", Method::List(Event, BANNED)),
    ("allowkind", Method::Change(Kind, Change::Set(Allow))),
    ("disallowkind", Method::Change(Kind, Change::Set(Ban))),
    ("listallowedkinds", Method::List(Kind, &[Allow])),
    ("listdisallowedkinds", Method::List(Kind, BANNED)),
    ("blockip", Method::Change(Address, Change::Set(Ban))),
    ("unblockip", Method::Change(Address, Change::Unset(BANNED))),
    ("listblockedips", Method::List(Address, BANNED)),
];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub method: Method,
    /// The first two parameters as text; empty if absent.
    pub subject: String,
    pub reason: String,
}

impl Call {
    pub fn parse(body: &[u8]) -> Result<Self, &'static str> {
        let call: Value = serde_json::from_slice(body).map_err(|_| "the body is not JSON")?;
        let name = call.get("method").and_then(Value::as_str);
        let (_, method) = METHODS
            .into_iter()
            .chain([("supportedmethods", Method::Supported)])
            .find(|(known, _)| Some(*known) == name)
            .ok_or("unsupported method; supportedmethods lists the others")?;
        let text = |pointer| match call.pointer(pointer) {
            None | Some(Value::Null) => String::new(),
            Some(Value::String(text)) => text.clone(),
            Some(other) => other.to_string(),
        };
        Ok(Self {
            method,
            subject: text("/params/0"),
            reason: text("/params/1"),
        })
    }
}

impl Change {
    /// The verb that makes this change to a subject under `rule`, if one is needed (`MOD-206`).
    pub fn verb(self, category: Category, rule: Option<Verb>, lists: &Lists) -> Option<Verb> {
        match (self, category, rule) {
            // `allowevent` and `allowkind` are also the NIP's only ways to undo a ban. Undoing one
            // must not start an allow list, which would refuse every other kind.
            (Self::Set(Dismiss), Event, Some(Remove)) => Some(Clear),
            (Self::Set(Allow), Kind, Some(Ban)) if !lists.restricts_kinds() => Some(Clear),
            (Self::Set(verb), ..) => Some(verb),
            // Also without a rule, so that a call whose record was not shared can be repeated.
            (Self::Unset(verbs), ..) => rule
                .is_none_or(|rule| verbs.contains(&rule))
                .then_some(Clear),
        }
    }
}

pub fn supported_methods() -> Value {
    METHODS.iter().map(|(name, _)| *name).collect()
}

/// A rule as an element of a list's result.
pub fn list_item(action: &Action) -> Value {
    let name = match action.subject() {
        Subject::Kind(kind) => return kind.get().into(),
        Subject::Event(_) | Subject::Node(_) => "id",
        Subject::Key(_) => "pubkey",
        Subject::Address(_) => "ip",
    };
    json!({ name: action.subject().to_string(), "reason": action.reason() })
}
