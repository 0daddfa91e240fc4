"""The calls on the node and on topics, and those that topics and spaces have in common."""

from typing import Any, Literal, NamedTuple, TypeAlias

from ..schema import Entry, Leftover, Status, Topic
from .error import OsierError
from .messages import (
    TopicMessage,
    Unread,
    encode_item,
    parse_entry,
    parse_fields,
    parse_timeline_message,
)
from .queue import NODE_LANE, Write
from .steps import Request, Steps, path
from .text import well_formed, without_line_end
from .window import Snapshot, parse_status
from .write import Change, Publication, send

Collection: TypeAlias = Literal["topics", "spaces"]
JoinRole: TypeAlias = Literal["archive", "replay", "peer", "light"]
GrantRole: TypeAlias = Literal["archive", "replay", "peer", "writer"]


class Label(NamedTuple):
    """What a handle knows of its topic or space."""

    id: str
    name: str
    is_closed: bool = False


def label(described: Any) -> Label:
    return Label(described["id"], described["name"], described.get("closed", False))


def without_none(**fields: object) -> dict[str, object]:
    return {name: value for name, value in fields.items() if value is not None}


def node_id() -> Steps[str]:
    node = yield Request("GET", path("node"))
    return str(node["node"])


def find(collection: Collection, named: str) -> Steps[Label]:
    described = yield Request("GET", path(collection, named))
    return label(described)


def create(collection: Collection, **fields: object) -> Write:
    return Write(NODE_LANE, Change(Request("POST", path(collection), without_none(**fields))))


def join(
    collection: Collection,
    ticket: str,
    role: str | None,
    use_relay: bool,
    addresses_of: str | None = None,
    keep_retractions: bool = False,
) -> Steps[Label]:
    # Left out unless set, because a node of an earlier release refuses a field that it lacks.
    body = without_none(
        ticket=ticket,
        role=role,
        use_relay=use_relay or None,
        addresses_of=addresses_of,
        keep_retractions=keep_retractions or None,
    )
    described = yield Request("POST", path(collection), body)
    return label(described)


def ticket(collection: Collection, id: str) -> Steps[str]:
    response = yield Request("GET", path(collection, id, "ticket"))
    return str(response["ticket"])


def grant(collection: Collection, id: str, node: str, role: GrantRole, rank: int | None) -> Write:
    body = without_none(role=role, rank=rank)
    return Write(id, Change(Request("PUT", path(collection, id, "grants", node), body)))


def revoke(collection: Collection, id: str, node: str, after: str | None = None) -> Write:
    return Write(id, Change(Request("DELETE", path(collection, id, "grants", node, after=after))))


def leave(collection: Collection, id: str, delete_history: bool) -> Write:
    return Write(id, Change(Request("DELETE", path(collection, id, delete_history=delete_history))))


def leftovers() -> Steps[list[Leftover]]:
    response = yield Request("GET", path("leftovers"))
    listed: list[Leftover] = response["leftovers"]
    return listed


def discard_leftover(id: str) -> Write:
    return Write(NODE_LANE, Change(Request("DELETE", path("leftovers", id))))


def topics() -> Steps[list[Topic]]:
    response = yield Request("GET", path("topics"))
    listed: list[Topic] = response["topics"]
    return listed


def topic_info(topic: str) -> Steps[Topic]:
    described: Topic = yield Request("GET", path("topics", topic))
    return described


def topic_status(topic: str) -> Steps[Status]:
    described = yield from topic_info(topic)
    return described["status"]


def publish(
    topic: str,
    entries: tuple[str | bytes, ...],
    force: bool,
    key: str | None,
    reply_to: str | None = None,
) -> Write:
    items = [encode_item(entry) for entry in entries]
    return Write(topic, Publication(items, force, key, reply_to))


def set_value(
    topic: str, subject: str, key: str, content: str | bytes | None, force: bool
) -> Write:
    """A repeat sets the same value again, before any later write of this client."""
    if not isinstance(subject, str):
        raise TypeError(f"`subject` takes a hash, a mark or a name, not {type(subject).__name__}")
    body = {
        # The same as in the URL that reads it.
        "subject": well_formed(without_line_end(subject)),
        "key": key,
        "value": None if content is None else encode_item(content),
    }
    request = Request("POST", path("topics", topic, "values", force=force), body)
    return Write(topic, Change(request, is_repeatable=True))


def unread(topic: str, since: str | None, limit: int | None) -> Steps[Unread]:
    counted = yield Request("GET", path("topics", topic, "unread", since=since, limit=limit))
    return parse_fields(Unread, counted)


def mark_read(topic: str, mark: str) -> Steps[str]:
    request = Request("POST", path("topics", topic, "read"), {"read_mark": mark})
    marked = yield from send(Change(request, is_repeatable=True))
    return str(marked["read_mark"])


def retract(topic: str, hash: str) -> Write:
    request = Request("POST", path("topics", topic, "entries", hash, "retract"))
    return Write(topic, Change(request, is_repeatable=True))


def retract_all(topic: str, author: str) -> Write:
    request = Request("POST", path("topics", topic, "authors", author, "retract"))
    return Write(topic, Change(request, is_repeatable=True))


def message(topic: str, hash: str) -> Steps[TopicMessage | None]:
    try:
        entry = yield Request("GET", path("topics", topic, "entries", hash))
    except OsierError as error:
        if error.status != 404:
            raise
    else:
        return parse_entry(entry)
    # A topic that this node has left gives 404 too, and that is an error.
    yield from find("topics", topic)
    return None


def messages(
    topic: str,
    limit: int,
    before: str | None,
    after: str | None,
    local: bool,
    values: bool,
    thread: str | None,
) -> Steps[Snapshot]:
    route = path(
        "topics",
        topic,
        "messages",
        limit=limit,
        before=before,
        after=after,
        local=local,
        values=values,
        thread=thread,
    )
    page = yield Request("GET", route)
    found = tuple(parse_timeline_message(message) for message in page["messages"])
    return Snapshot(found, parse_status(page["status"]), read_mark=page.get("read_mark"))


def undelivered(topic: str) -> Steps[list[Entry]]:
    response = yield Request("GET", path("topics", topic, "undelivered"))
    listed: list[Entry] = response["entries"]
    return listed


def discard_undelivered(topic: str) -> Write:
    return Write(topic, Change(Request("DELETE", path("topics", topic, "undelivered"))))


def send_ephemeral(topic: str, content: str | bytes) -> Steps[bool]:
    response = yield Request("POST", path("topics", topic, "ephemeral"), encode_item(content))
    return bool(response["sent"])
