"""Messages: the entries that an app shows."""

import base64
import builtins
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields
from typing import Any, Literal, TypeAlias, TypeVar

from ..schema import Away, Entry, Item
from .error import OsierError

Removal: TypeAlias = Literal["retracted", "deleted", "vanished", "replaced", "expired", "withheld"]

T = TypeVar("T")

APPLICATION_KIND = 0
NOSTR_KIND = 1

# All other kinds are records for the nodes themselves.
MESSAGE_KINDS = (APPLICATION_KIND, NOSTR_KIND)


@dataclass(frozen=True, kw_only=True)
class TopicMessage:
    """One message. `time_ms` is by its author's clock, and `removed` says why it has no content."""

    hash: str
    author: str
    seq: int
    time_ms: int
    kind: int
    items: list[Item]
    removed: Removal | None
    member: str | None = None
    """In a closed space: the member whose device `author` is."""
    reply_to: str | None = None
    """The hash of the message that it replies to, unless it has lost its content."""

    @property
    def person(self) -> str:
        """Who has written it: its `member`, or else its `author`. Compare this field."""
        return self.member or self.author

    @property
    def text(self) -> str | None:
        """The first item that is left, or None if it is not UTF-8 or the message is removed."""
        content = _first_content(self.items)
        return content if isinstance(content, str) else None

    @property
    def bytes(self) -> builtins.bytes | None:
        """The first item that is left, or None if the message is removed."""
        content = _first_content(self.items)
        return content.encode() if isinstance(content, str) else content


@dataclass(frozen=True, kw_only=True)
class Value:
    """What one node has set for a subject and a key. `mark` and `pending` are as for a message."""

    author: str
    key: str
    bytes: builtins.bytes
    hash: str
    time_ms: int
    mark: str
    pending: bool
    member: str | None = None
    """In a closed space: the member whose device `author` is."""
    undelivered: bool = False

    @property
    def person(self) -> str:
        """Who has written it: its `member`, or else its `author`. Compare this field."""
        return self.member or self.author

    @property
    def text(self) -> str | None:
        """None if the bytes are not UTF-8."""
        try:
            return self.bytes.decode()
        except UnicodeDecodeError:
            return None


@dataclass(frozen=True, kw_only=True)
class ValueTotals:
    count: int
    """How many values the subject has, including those that are not listed."""
    has_more: bool
    """Some are left out for lack of room, or are on another page."""
    withheld: int
    """How many have come without their content, and so are not listed."""
    older: str | None
    """Pass this as `upto` for the next older page."""


@dataclass(frozen=True, kw_only=True)
class Reaction:
    """How many people have reacted to a message in one way."""

    name: str
    """What follows "reaction/" in the key of their values."""
    count: int
    own: bool
    """This node's member is among them."""


@dataclass(frozen=True, kw_only=True)
class Unread:
    """The messages of others that have arrived in a topic since a read mark."""

    topic: str
    name: str
    count: int
    """How many, whatever their dates. Retracted messages do not count."""
    has_more: bool
    """There may be more, because the count has stopped at its limit."""
    by_date: bool
    """It has only the messages that are dated after the mark, and so lacks back-dated ones."""
    proven: bool
    reason: str | None
    reason_code: str | None = None
    """It is "no_access" if a closed space keeps the topic from this node. Its roster says why."""
    code: str | None = None
    """The state, such as "proven" or "unreachable". A node of release 0.3.0 sends none."""
    away: list[Away] = field(default_factory=list, hash=False)
    """The archives that are out of reach."""


@dataclass(frozen=True, kw_only=True)
class TimelineMessage(TopicMessage):
    """Marks sort in timeline order. A `future` message is dated ahead of this node's clock.

    A `pending` message is this node's own, and no trusted archive is known to have stored it.
    """

    mark: str
    future: bool
    own: bool = False
    """This node or another device of its member has written it."""
    pending: bool = False
    undelivered: bool = False
    """It stays `pending`, because this node lost write access before an archive had it."""
    values: tuple[Value, ...] = ()
    """If asked for: the newest 200 of its person, as many own ones, and 50 of all others."""
    value_totals: ValueTotals | None = None
    reactions: tuple[Reaction, ...] | None = None
    """With `values`, unless an archive is of release 0.3.0: its reactions, the commonest first."""
    replies: int | None = None
    """Likewise: how many replies it has that are not retracted."""
    unsaved_bytes: int | None = None
    """The size of its content, if a light node has saved only this placeholder."""


@dataclass(frozen=True, kw_only=True)
class ReplayMessage(TopicMessage):
    """A message that has its content."""

    @property
    def bytes(self) -> builtins.bytes:
        """The first item that is left."""
        return super().bytes or b""


@dataclass(frozen=True)
class Sent:
    """A message that is safely on this node's disk."""

    hash: str


def texts(entry: Entry) -> list[str]:
    """A message's text items. Other entries, such as grants and moderation records, have none."""
    if entry["kind"] not in MESSAGE_KINDS:
        return []
    return [text for item in entry["items"] if isinstance(text := item.get("text"), str)]


def contents(entry: Entry) -> list[bytes]:
    """The bytes of a message's items, whether they arrived as text or not."""
    if entry["kind"] not in MESSAGE_KINDS:
        return []
    decoded = [decode_item(item) for item in entry["items"]]
    held = [content for content in decoded if content is not None]
    return [content.encode() if isinstance(content, str) else content for content in held]


def parse_fields(record: type[T], data: Mapping[str, Any]) -> T:
    """Makes a dataclass. An earlier node may lack a field with a default, and a later has more."""
    names = [known.name for known in fields(record)]  # type: ignore[arg-type]
    return record(**{name: data[name] for name in names if name in data})


def parse_value(data: Mapping[str, Any]) -> Value:
    content = decode_item(data["item"]) or b""
    as_bytes = content.encode() if isinstance(content, str) else content
    return parse_fields(Value, {**data, "bytes": as_bytes})


def parse_timeline_message(data: Mapping[str, Any]) -> TimelineMessage:
    totals = data.get("value_totals")
    reactions = data.get("reactions")
    if reactions is not None:
        reactions = tuple(parse_fields(Reaction, reaction) for reaction in reactions)
    return TimelineMessage(
        **_entry_fields(data),
        removed=data["removed"],
        mark=data["mark"],
        future=data["future"],
        # Earlier releases of the node do not send these.
        own=data.get("own", False),
        pending=data.get("pending", False),
        undelivered=data.get("undelivered", False),
        values=tuple(parse_value(value) for value in data.get("values", ())),
        value_totals=None if totals is None else parse_fields(ValueTotals, totals),
        reactions=reactions,
        replies=data.get("replies"),
        unsaved_bytes=data.get("unsaved_bytes"),
    )


def parse_entry(entry: Mapping[str, Any]) -> TopicMessage | None:
    """Returns None for an entry that is not a message."""
    if entry["kind"] not in MESSAGE_KINDS:
        return None
    return TopicMessage(**_entry_fields(entry), removed=_removal(entry["kind"], entry["items"]))


def parse_replay_message(entry: Mapping[str, Any]) -> ReplayMessage | None:
    """Returns None for an entry that is not a message, or has no content."""
    if entry["kind"] not in MESSAGE_KINDS or _first_content(entry["items"]) is None:
        return None
    return ReplayMessage(**_entry_fields(entry), removed=None)


def encode_item(content: str | bytes) -> dict[str, str]:
    if isinstance(content, str):
        return {"text": content}
    try:
        return {"base64": base64.b64encode(content).decode()}
    except TypeError as cause:
        error = f"cannot send a value of the type {type(content).__name__}"
        hint = "pass str or bytes; json.dumps turns an object into a str"
        raise OsierError(error, hint, code="invalid_input") from cause


def decode_item(item: Mapping[str, Any]) -> str | bytes | None:
    """Returns None for an item whose content was removed."""
    if "text" in item:
        return str(item["text"])
    if "base64" in item:
        return base64.b64decode(item["base64"])
    return None


def _entry_fields(data: Mapping[str, Any]) -> dict[str, Any]:
    names = ("hash", "author", "seq", "time_ms", "kind", "items")
    optional = {name: data.get(name) for name in ("member", "reply_to")}
    return optional | {name: data[name] for name in names}


def _first_content(items: Sequence[Mapping[str, Any]]) -> str | bytes | None:
    for item in items:
        content = decode_item(item)
        if content is not None:
            return content
    return None


def _removal(kind: int, items: Sequence[Mapping[str, Any]]) -> Removal | None:
    if not items or _first_content(items) is not None:
        return None
    for item in items:
        if "gone" in item:
            why: Removal = item["gone"]["why"]
            # A retracted item is stored as "deleted", and nothing else deletes application data.
            if kind == APPLICATION_KIND and why == "deleted":
                return "retracted"
            return why
    return "withheld"
