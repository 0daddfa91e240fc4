"""The state of a timeline. It does no I/O and takes no locks."""

from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Literal, NamedTuple
from weakref import WeakSet

from ..schema import Away
from .error import OsierError
from .live import LiveState, Reader, unconnected
from .messages import TimelineMessage, parse_fields, parse_timeline_message
from .steps import Request, Steps, path

_SIZE_DEFAULT = 50

# The most messages that the node opens a timeline with. A larger window shrinks on reconnecting.
_SIZE_MAX = 10_000

# The message that `around` names counts as one of the newer side.
_SIDE_MAX = _SIZE_MAX - 1

# Bounds the memory of a reader that has stopped reading. Beyond it, the oldest are forgotten.
_LIVE_MAX = 10_000


@dataclass(frozen=True, kw_only=True)
class TimelineStatus:
    """What is known about a window. `text` says it in one line."""

    proven: bool
    """No message is missing in the window. If one may be, `reason` says why."""
    loading: bool
    """The node is still asking. If neither this nor `proven` holds, it failed and will retry."""
    reason: str | None
    reason_code: str | None = None
    """It is "no_access" if a closed space keeps the topic from this node. Its roster says why."""
    has_older: bool
    has_newer: bool
    complete: bool
    """The whole topic is here. If not, `incomplete_reason` says why."""
    incomplete_reason: str | None
    away: list[Away]
    text: str
    withheld_labels: int = 0
    """As in `ValueStatus`, if values were asked for."""
    lost_before: int | None = None
    """Messages from before this time, in milliseconds since 1970, may have been lost with a closed
    space's server. `proven` and `complete` then cover only what is left."""
    code: str | None = None
    """The state, such as "proven" or "unreachable". A node of release 0.3.0 sends none."""
    details: str | None = None
    """The same as `text` for an operator, with node ids and causes."""


@dataclass(frozen=True)
class Snapshot:
    """A window, oldest message first. `live` has the new messages to notify of."""

    messages: tuple[TimelineMessage, ...]
    status: TimelineStatus
    live: tuple[TimelineMessage, ...] = ()
    read_mark: str | None = None
    """Pass it to `mark_read` once the person has seen this window."""


class Page(NamedTuple):
    """Names the update with which a requested page arrives."""

    timeline: str
    revision: int


def parse_status(data: Mapping[str, Any]) -> TimelineStatus:
    return parse_fields(TimelineStatus, data)


class _TimelineReader(Reader[Snapshot]):
    """It may skip snapshots, but gets every `live`."""

    def __init__(self, snapshot: Snapshot) -> None:
        super().__init__(snapshot)
        self._live: deque[TimelineMessage] = deque(maxlen=_LIVE_MAX)

    def add_live(self, live: list[TimelineMessage]) -> None:
        self._live.extend(live)

    def replace_removed(self, removed: Mapping[str, TimelineMessage]) -> None:
        """A notification that is still unread must not show text that has been retracted."""
        current = [removed.get(message.hash, message) for message in self._live]
        self._live = deque(current, maxlen=_LIVE_MAX)

    def take(self) -> Snapshot | None:
        snapshot = super().take()
        if snapshot is None:
            return None
        snapshot = replace(snapshot, live=tuple(self._live))
        self._live.clear()
        return snapshot


class Window(LiveState[Snapshot]):
    """The messages of a timeline."""

    def __init__(
        self,
        topic: str,
        newest: int | None,
        around: str | None,
        size: int | None,
        values: bool = False,
        thread: str | None = None,
    ) -> None:
        super().__init__("timeline", Snapshot((), _OPENING))
        if around is not None and newest is not None:
            raise ValueError("give either `newest` or `around`, not both")
        if around is None and size is not None:
            raise ValueError("`size` goes with `around`; for the newest messages, give `newest`")
        count = newest if around is None else size
        self._topic = topic
        self._around = around
        self._options = {"values": values, "thread": thread}
        self._size = _SIZE_DEFAULT if count is None else count
        self._by_hash: dict[str, TimelineMessage] = {}
        self._live_readers: WeakSet[_TimelineReader] = WeakSet()
        # The node's id for this timeline, while the stream is connected.
        self._id: str | None = None
        self._revision = 0

    def route(self) -> str:
        """The path of a stream that covers the window, including the pages added to it."""
        # Future messages take no place in the node's window.
        shown = [message for message in self.snapshot.messages if not message.future]
        around = self._around
        if shown and (around is not None or self.snapshot.status.has_newer):
            around = shown[len(shown) // 2].mark
        needed = len(shown) if around is None else len(shown) // 2
        size_max = _SIZE_MAX if around is None else _SIDE_MAX
        size = min(max(self._size, needed), size_max) if shown else self._size
        if around is None:
            return path("topics", self._topic, "timeline", newest=size, **self._options)
        return path("topics", self._topic, "timeline", around=around, size=size, **self._options)

    def is_loading(self) -> bool:
        return self.snapshot.status.loading

    def reader(self) -> Reader[Snapshot]:
        reader = _TimelineReader(self.snapshot)
        self._readers.add(reader)
        self._live_readers.add(reader)
        return reader

    def request_page(self, side: Literal["older", "newer"], count: int) -> Steps[Page]:
        timeline = self._id
        if timeline is None:
            raise self._page_error()
        response = yield Request("POST", path("timelines", timeline, side), {"count": count})
        return Page(timeline, response["revision"])

    def has_arrived(self, page: Page) -> bool:
        """Raises an error if the page cannot arrive any more."""
        if self._id != page.timeline:
            raise self._page_error()
        return self._revision >= page.revision and not self.snapshot.status.loading

    def _update(self, event: Mapping[str, Any]) -> None:
        if event["type"] != "timeline":
            return
        # A new connection sends its whole window, and knows nothing of the earlier one.
        if self._id is None:
            self._by_hash.clear()
        self._id = event["id"]
        self._revision = event["revision"]
        self.has_opened = True
        for hash in event["drop"]:
            self._by_hash.pop(hash, None)
        put = [parse_timeline_message(data) for data in event["put"]]
        self._by_hash.update({message.hash: message for message in put})
        removed = {message.hash: message for message in put if message.removed}
        if removed:
            for reader in self._live_readers:
                reader.replace_removed(removed)
        messages = sorted(self._by_hash.values(), key=lambda message: message.mark)
        status = parse_status(event["status"])
        self.snapshot = Snapshot(tuple(messages), status, read_mark=event.get("read_mark"))
        live = [parse_timeline_message(data) for data in event["live"]]
        for reader in self._live_readers:
            reader.add_live(live)
        self._offer()

    def _disconnect(self, state: Mapping[str, Any]) -> None:
        self._id = None
        status = replace(
            self.snapshot.status, **state, complete=False, incomplete_reason=state["reason"]
        )
        self.snapshot = replace(self.snapshot, status=status)

    def _page_error(self) -> OsierError:
        if self._id is not None:
            error = "the stream broke before the page arrived"
            return OsierError(error, "ask for it again", code="unreachable")
        code = "closed" if self.has_ended else "unreachable"
        if isinstance(self.error, OsierError):
            code = self.error.code
        return OsierError(f"cannot load a page. {self.snapshot.status.reason}", "", code=code)


_OPENING = TimelineStatus(
    **unconnected("loading", "the timeline is opening"),
    has_older=False,
    has_newer=False,
    complete=False,
    incomplete_reason="The timeline is opening.",
    away=[],
)
