"""The calls on closed spaces.

No change is repeatable. Another admin may have acted since the first attempt, and a repeat would
undo that. A second invite would also leave an open link that nobody holds.
"""

from collections.abc import Iterable
from typing import Literal, TypeAlias

from ..schema import IssuedToken, LinkPreview, Roster
from .calls import Label, without_none
from .error import OsierError
from .queue import NODE_LANE, Write
from .steps import Request, Steps, path
from .text import without_line_end
from .write import Change, send

AssignedRole: TypeAlias = Literal["admin", "member"]


def roster(space: str) -> Steps[Roster]:
    described: Roster = yield Request("GET", path("spaces", space, "roster"))
    return described


def member(space: Label) -> Steps[str | None]:
    """The member whose device this node is, if the node can say."""
    if not space.is_closed:
        return None
    try:
        return (yield from roster(space.id)).get("me")
    except OsierError:
        # The space is created or joined by now, so that call must not fail.
        return None


def no_member(space: str) -> OsierError:
    error = f"this node is not known as a member of the space {space!r}"
    return OsierError(error, "only a closed space has members; roster() says more", 404)


def require_access(space: Label) -> Steps[None]:
    """The list of topics never syncs on a node that is out of the space, so a wait must end."""
    if not space.is_closed:
        return
    current = yield from roster(space.id)
    if current["membership"] not in ("device", "archive"):
        error = f"cannot get the topics of the space {space.name!r}: {current['text']}"
        raise OsierError(error, "", code="not_permitted")


def change(space: str, action: str, **fields: object) -> Write:
    return _post(space, path("spaces", space, "roster"), action=action, **fields)


def link(space: str, kind: str, **fields: object) -> Write:
    return _post(space, path("spaces", space, "links"), kind=kind, **fields)


def recovery_link(space: str) -> Steps[str | None]:
    """Returns None if this node does not have the link."""
    try:
        reply = yield Request("GET", path("spaces", space, "recovery-link"))
    except OsierError as error:
        if error.status != 404:
            raise
    else:
        return str(reply["link"])
    # A space that this node has left gives 404 too, and that is an error.
    yield from roster(space)
    return None


def forget_recovery_link(space: str) -> Write:
    request = Request("DELETE", path("spaces", space, "recovery-link"))
    return Write(space, Change(request, is_repeatable=True))


def preview_link(link: str) -> Steps[LinkPreview]:
    request = Request("POST", path("link-preview"), {"link": link})
    # Unlike other requests of its method it changes nothing, so a lost reply leaves no doubt.
    preview: LinkPreview = yield from send(Change(request, is_repeatable=True))
    return preview


def server_token(spaces: int | None, expires_in: str | None, bytes_max: int | None) -> Write:
    route = path("server-tokens")
    return _post(NODE_LANE, route, spaces=spaces, expires_in=expires_in, bytes_max=bytes_max)


def server_tokens() -> Steps[list[IssuedToken]]:
    response = yield Request("GET", path("server-tokens"))
    return list(response["tokens"])


def limit_server_token(id: str, bytes_max: int | None) -> Write:
    request = Request("PUT", path("server-tokens", id), {"bytes_max": bytes_max})
    return Write(NODE_LANE, Change(request))


def withdraw_server_token(id: str) -> Write:
    request = Request("DELETE", path("server-tokens", id))
    return Write(NODE_LANE, Change(request, is_repeatable=True))


def replace_server(recovery_link: str, server: str) -> Write:
    return _post(NODE_LANE, path("replace-server"), recovery_link=recovery_link, server=server)


def ids(parameter: str, given: Iterable[str]) -> list[str]:
    if isinstance(given, str):
        raise TypeError(f"`{parameter}` takes a list of ids, not one id")
    return [without_line_end(id) for id in given]


def _post(lane: str, route: str, **fields: object) -> Write:
    body = without_none(**fields)
    for field, value in body.items():
        # A new name is stored as given. All else names something, and may come from a file.
        if isinstance(value, str) and field != "name":
            body[field] = without_line_end(value)
    return Write(lane, Change(Request("POST", route, body)))
