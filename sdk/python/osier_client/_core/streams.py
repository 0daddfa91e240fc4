"""What an event stream yields, where it resumes, and which failures end it."""

from typing import Any

from .error import OsierError
from .events import Disconnected
from .messages import decode_item
from .steps import path
from .window import Window

RETRY_S = 1

# The node is away, has restarted with a new token, or is busy.
_TEMPORARY_STATUSES = (None, 401, 503)


class Stream:
    """A stream that starts afresh after a break."""

    def __init__(self, route: str) -> None:
        self._route = route
        self._has_started = False
        self._is_connected = False

    def route(self) -> str:
        """The path of the next connection."""
        return self._route

    def receive(self, event: Any) -> Any:
        """Returns the event as the app gets it."""
        if event["type"] == "broken":
            raise self._broken(event["error"])
        self._has_started = True
        self._is_connected = True
        return event

    def lose(self, error: OsierError | None) -> Disconnected | None:
        """Raises the error if another attempt is of no use. Reports each break only once."""
        if error is not None and not (self._has_started and error.status in _TEMPORARY_STATUSES):
            raise error
        if not self._is_connected:
            return None
        self._is_connected = False
        reason = error or "the node closed the stream"
        return {"type": "disconnected", "text": f"reconnecting: {reason}"}

    def _broken(self, error: str) -> OsierError:
        return OsierError(error, "run `osier check`", 500)


class TopicStream(Stream):
    """Resumes without gaps or duplicates."""

    def __init__(self, topic: str, after: str) -> None:
        super().__init__(path("topics", topic, "events", **{"from": after}))

    def receive(self, event: Any) -> Any:
        super().receive(event)
        # Resume by id: the name may refer to another topic by then.
        after = event.get("cursor") or event["position"]
        self._route = path("topics", event["topic"], "events", **{"from": after})
        return event


class SpaceStream(Stream):
    def __init__(self, space: str, messages: bool) -> None:
        super().__init__(path("spaces", space, "events", messages=messages))


class EphemeralStream(Stream):
    def __init__(self, topic: str) -> None:
        super().__init__(path("topics", topic, "ephemeral"))

    def receive(self, event: Any) -> Any:
        super().receive(event)
        if event["type"] != "ephemeral":
            return event
        content = decode_item(event["item"])
        if isinstance(content, str):
            return {"type": "ephemeral", "text": content, "bytes": content.encode()}
        return {"type": "ephemeral", "text": None, "bytes": content or b""}


class TimelineStream(Stream):
    """Reopens on the messages that the window shows by then."""

    def __init__(self, window: Window) -> None:
        super().__init__(window.route())
        self._window = window

    def route(self) -> str:
        return self._window.route()

    def _broken(self, error: str) -> OsierError:
        # Without a status the error is temporary: a new timeline reads the store afresh.
        return OsierError(error, "if this lasts, run `osier check`")
