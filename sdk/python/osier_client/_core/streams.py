"""What an event stream yields, where it resumes, and which failures end it."""

from typing import Any

from .error import UPGRADE_HINT, OsierError, is_temporary
from .events import Disconnected
from .live import LiveState
from .messages import decode_item
from .steps import path

RETRY_S = 1


class Stream:
    """A stream that starts afresh after a break."""

    def __init__(self, route: str) -> None:
        self._route = route
        self._has_started = False
        self._is_connected = False

    def route(self) -> str:
        """The path of the next connection."""
        return self._route

    def receive(self, event: Any) -> list[Any]:
        """Returns the events that the app gets for this one."""
        if event["type"] == "broken":
            raise self._broken(event["error"])
        self._has_started = True
        self._is_connected = True
        return [event]

    def lose(self, error: OsierError | None) -> Disconnected | None:
        """Raises the error if another attempt is of no use. Reports each break only once."""
        if error is not None and not (self._has_started and is_temporary(error)):
            raise error
        if not self._is_connected:
            return None
        self._is_connected = False
        reason = error or "the node closed the stream"
        return {"type": "disconnected", "text": f"reconnecting: {reason}"}

    def _broken(self, error: str) -> OsierError:
        return OsierError(error, "run `osier check`", 500, "storage")


class TopicStream(Stream):
    """Resumes where it was. The node reports a gap if it has dropped entries since."""

    def __init__(self, topic: str, after: str) -> None:
        super().__init__(path("topics", topic, "events", **{"from": after}))

    def receive(self, event: Any) -> list[Any]:
        super().receive(event)
        # Resume by id: the name may refer to another topic by then.
        after = event.get("cursor") or event["position"]
        self._route = path("topics", event["topic"], "events", **{"from": after})
        return [event]


class SpaceStream(Stream):
    """With messages, it resumes where it was."""

    def __init__(self, space: str, messages: bool, after: str | None) -> None:
        super().__init__(path("spaces", space, "events"))
        self._space = space
        self._messages = messages
        self._after = after
        self._is_resumed = after not in (None, "now")
        self._from = after if self._is_resumed else None
        self._has_lost_place = False

    def route(self) -> str:
        start = {"from": self._from}
        return path("spaces", self._space, "events", messages=self._messages, **start)

    def receive(self, event: Any) -> list[Any]:
        events = super().receive(event)
        self._from = event.get("cursor") or self._from
        if event["type"] != "state":
            return events
        # A node of an earlier release sends no cursor and ignores `from`, so it skips messages.
        if self._is_resumed and "cursor" not in event:
            raise OsierError("cannot resume a space's stream", UPGRADE_HINT, code="unsupported")
        if self._has_lost_place:
            self._has_lost_place = False
            for topic in event["topics"]:
                listed = {"topic": topic["id"], "name": topic["name"]}
                events.append({"type": "gap", **listed, "cursor": self._from})
        return events

    def lose(self, error: OsierError | None) -> Disconnected | None:
        # An app that has named no start only wants the news, also from a node that was restored.
        if error is not None and error.code == "start_over" and self._after is None:
            self._from = None
            self._has_lost_place = True
            return super().lose(None)
        return super().lose(error)


class EphemeralStream(Stream):
    def __init__(self, topic: str) -> None:
        super().__init__(path("topics", topic, "ephemeral"))

    def receive(self, event: Any) -> list[Any]:
        super().receive(event)
        if event["type"] != "ephemeral":
            return [event]
        content = decode_item(event["item"])
        if isinstance(content, str):
            return [{"type": "ephemeral", "text": content, "bytes": content.encode()}]
        return [{"type": "ephemeral", "text": None, "bytes": content or b""}]


class RosterStream(Stream):
    def __init__(self, space: str) -> None:
        super().__init__(path("spaces", space, "roster", "events"))

    def receive(self, event: Any) -> list[Any]:
        # The node's events have no `type`, because they are all rosters.
        return super().receive({"type": "roster", **event})


class LiveStream(Stream):
    """Reopens on what its timeline or view shows by then."""

    def __init__(self, state: LiveState[Any]) -> None:
        super().__init__(state.route())
        self._state = state

    def route(self) -> str:
        return self._state.route()

    def _broken(self, error: str) -> OsierError:
        # Without a status the error is temporary: a new timeline reads the store afresh.
        return OsierError(error, "if this lasts, run `osier check`", code="storage")
