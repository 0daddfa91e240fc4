"""The calls on the node and on topics, and those that topics and spaces have in common."""

from typing import Any, Literal, NamedTuple, TypeAlias

from ..schema import Status, Topic
from .error import OsierError
from .messages import Sent, TopicMessage, encode_item, parse_entry, parse_timeline_message
from .steps import Request, Steps, path
from .window import Snapshot, parse_status

Collection: TypeAlias = Literal["topics", "spaces"]
JoinRole: TypeAlias = Literal["archive", "replay", "peer", "light"]
GrantRole: TypeAlias = Literal["archive", "replay", "peer", "writer"]


class Label(NamedTuple):
    """What a handle knows of its topic or space."""

    id: str
    name: str


def label(described: Any) -> Label:
    return Label(described["id"], described["name"])


def without_none(**fields: object) -> dict[str, object]:
    return {name: value for name, value in fields.items() if value is not None}


def node_id() -> Steps[str]:
    node = yield Request("GET", path("node"))
    return str(node["node"])


def find(collection: Collection, named: str) -> Steps[Label]:
    described = yield Request("GET", path(collection, named))
    return label(described)


def add(collection: Collection, **fields: object) -> Steps[Label]:
    """Creates or joins a topic, or creates a space."""
    described = yield Request("POST", path(collection), without_none(**fields))
    return label(described)


def join(collection: Collection, ticket: str, role: str | None, use_relay: bool) -> Steps[Label]:
    # Left out unless set, because a node of an earlier release refuses a field that it lacks.
    return add(collection, ticket=ticket, role=role, use_relay=use_relay or None)


def ticket(collection: Collection, id: str) -> Steps[str]:
    response = yield Request("GET", path(collection, id, "ticket"))
    return str(response["ticket"])


def grant(
    collection: Collection, id: str, node: str, role: GrantRole, rank: int | None
) -> Steps[str]:
    body = without_none(role=role, rank=rank)
    response = yield Request("PUT", path(collection, id, "grants", node), body)
    return str(response["text"])


def revoke(collection: Collection, id: str, node: str, after: str | None = None) -> Steps[str]:
    response = yield Request("DELETE", path(collection, id, "grants", node, after=after))
    return str(response["text"])


def leave(collection: Collection, id: str, delete_history: bool) -> Steps[None]:
    yield Request("DELETE", path(collection, id, delete_history=delete_history))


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


def publish(topic: str, entries: tuple[str | bytes, ...], force: bool) -> Steps[list[str]]:
    body = {"entries": [encode_item(entry) for entry in entries]}
    written = yield Request("POST", path("topics", topic, "entries", force=force), body)
    return list(written["hashes"])


def publish_one(topic: str, content: str | bytes, force: bool) -> Steps[Sent]:
    hashes = yield from publish(topic, (content,), force)
    return Sent(hashes[0])


def retract(topic: str, hash: str) -> Steps[None]:
    yield Request("POST", path("topics", topic, "entries", hash, "retract"))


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


def messages(topic: str, limit: int, before: str | None, after: str | None) -> Steps[Snapshot]:
    route = path("topics", topic, "messages", limit=limit, before=before, after=after)
    page = yield Request("GET", route)
    found = tuple(parse_timeline_message(message) for message in page["messages"])
    return Snapshot(found, parse_status(page["status"]))


def send_ephemeral(topic: str, content: str | bytes) -> Steps[bool]:
    response = yield Request("POST", path("topics", topic, "ephemeral"), encode_item(content))
    return bool(response["sent"])
