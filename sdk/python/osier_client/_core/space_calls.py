"""The calls on spaces. Some wait, because a space's list of topics comes from other nodes."""

from collections.abc import Iterable, Iterator, Mapping

from ..schema import Writing
from . import calls, roster_calls
from .calls import Label, label, without_none
from .error import OsierError
from .events import Space
from .messages import Unread, parse_fields
from .queue import Write
from .status import details_of
from .steps import Pause, Request, Steps, path
from .text import well_formed, without_line_end
from .write import Change, send

# The node gives up on unreachable providers sooner. This only ends a transfer that crawls.
LIST_TIMEOUT_S = 60.0

# The failure may be that of an earlier join, which the addresses in a new ticket are about to end.
_FAILURE_GRACE_S = 3.0

# A list from a nearby node is here within milliseconds, so the first pauses are short.
_PAUSE_MIN_S = 0.005
_PAUSE_MAX_S = 0.1


def create(name: str, closed: bool, server: str | None) -> Write:
    token = None if server is None else without_line_end(server)
    # Left out unless set, because a node of an earlier release refuses a field that it lacks.
    return calls.create("spaces", name=name, closed=closed or None, server=token)


def spaces() -> Steps[list[Space]]:
    response = yield Request("GET", path("spaces"))
    return list(response["spaces"])


def status(space: str) -> Steps[Space]:
    described: Space = yield Request("GET", path("spaces", space))
    return described


def unread(space: str, marks: Mapping[str, str], limit: int | None) -> Steps[list[Unread]]:
    body = without_none(marks=dict(marks), limit=limit)
    request = Request("POST", path("spaces", space, "unread"), body)
    # Unlike other requests of its method it changes nothing, so a lost reply leaves no doubt.
    counted = yield from send(Change(request, is_repeatable=True))
    return [parse_fields(Unread, topic) for topic in counted["topics"]]


def join(
    ticket: str,
    role: calls.JoinRole | None,
    use_relay: bool,
    timeout_s: float,
    addresses_of: str | None,
    keep_retractions: bool,
) -> Steps[Label]:
    before = yield from spaces()
    have_list = {space["id"] for space in before if space["version"] is not None}
    space = yield from calls.join("spaces", ticket, role, use_relay, addresses_of, keep_retractions)
    # An app joins at every start, and must not wait for an owner who is away.
    if space.id in have_list:
        return space
    failing_s = 0.0
    for pause in _pauses(timeout_s):
        state = yield from status(space.id)
        if (yield from _has_list(state)):
            return space
        yield from roster_calls.require_access(space)
        if state["control"] != "pending":
            failing_s += pause.seconds
            if failing_s > _FAILURE_GRACE_S and not (yield from _is_receiving(space.id)):
                break
        yield pause
    raise (yield from _no_list(space))


def topic(space: Label, named: str) -> Steps[Label]:
    """Finds a listed topic by its name or id, and waits if the list or the topic is on its way."""
    named = well_formed(without_line_end(named))
    for pause in _pauses(LIST_TIMEOUT_S):
        state = yield from status(space.id)
        found = _listed(space, state, named)
        if found is not None:
            yield from _wait_until_joined(found)
            return found
        yield from roster_calls.require_access(label(state))
        if state["control"] == "synced":
            names = ", ".join(repr(topic["name"]) for topic in state["topics"]) or "nothing"
            error = f"the space {space.name!r} has no topic {named!r}"
            raise OsierError(error, f"it lists {names}", 404)
        if state["control"] == "degraded":
            break
        yield pause
    raise (yield from _no_list(space))


def topics(space: str) -> Steps[list[Label]]:
    state = yield from status(space)
    listed = [label(topic) for topic in state["topics"]]
    for topic in listed:
        yield from _wait_until_joined(topic)
    return sorted(listed, key=lambda topic: (topic.name, topic.id))


def create_topic(
    space: str, name: str, writing: Writing | None, readers: Iterable[str] | None
) -> Write:
    members = None if readers is None else roster_calls.ids("readers", readers)
    body = without_none(name=name, writing=writing, readers=members)
    return Write(space, Change(Request("POST", path("spaces", space, "topics"), body)))


def remove_topic(space: str, topic: str, delete_history: bool) -> Write:
    route = path("spaces", space, "topics", topic, delete_history=delete_history)
    return Write(space, Change(Request("DELETE", route)))


def share_grants(space: str) -> Write:
    return Write(space, Change(Request("POST", path("spaces", space, "share-grants"))))


def _has_list(state: Space) -> Steps[bool]:
    if state["version"] is None:
        return False
    if state["control"] != "pending":
        return True
    # While the list is syncing, the version that is here may be an early one. But once an archive
    # has sent all that it has, there is no need to wait for an owner who is away.
    control = yield from calls.topic_info(state["id"])
    return any(
        provider["trusted"] and provider["role"] == "archive" and provider["outcome"] == "drained"
        for provider in control["providers"]
    )


def _is_receiving(space: str) -> Steps[bool]:
    """A topic stays failed until the sync that mends it has ended."""
    control = yield from calls.topic_info(space)
    return any(
        provider["trusted"] and provider["connected"] and provider["outcome"] == "streaming"
        for provider in control["providers"]
    )


def _listed(space: Label, state: Space, named: str) -> Label | None:
    matches = [label(topic) for topic in state["topics"] if named in (topic["id"], topic["name"])]
    if len(matches) > 1:
        error = f"the space {space.name!r} has {len(matches)} topics named {named!r}"
        ids = ", ".join(topic.id for topic in matches)
        raise OsierError(error, f"use the id of one: {ids}", 400)
    return matches[0] if matches else None


def _wait_until_joined(topic: Label) -> Steps[None]:
    """The node joins a topic a moment after it has stored the list that names it."""
    for pause in _pauses(LIST_TIMEOUT_S):
        try:
            yield from calls.find("topics", topic.id)
            return
        except OsierError as error:
            if error.status != 404:
                raise
        yield pause
    # The last attempt raises the node's own error.
    yield from calls.find("topics", topic.id)


def _no_list(space: Label) -> Steps[OsierError]:
    # The list is stored in a topic with the space's id, whose status names the missing providers.
    control = yield from calls.topic_status(space.id)
    reason = details_of(control)
    if control["complete"]:
        state = yield from status(space.id)
        reason = details_of(state)
    error = f"cannot get the list of topics of the space {space.name!r}: {reason.rstrip('.')}"
    return OsierError(error, "the node stays in the space and keeps trying", code="no_list")


def _pauses(total_s: float) -> Iterator[Pause]:
    pause_s = _PAUSE_MIN_S
    waited_s = 0.0
    while waited_s <= total_s:
        yield Pause(pause_s)
        waited_s += pause_s
        pause_s = min(pause_s * 1.5, _PAUSE_MAX_S)
