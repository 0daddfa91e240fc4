"""The state of a timeline. It does no I/O and takes no locks."""

from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass, fields, replace
from typing import Any, Literal, NamedTuple
from weakref import WeakSet

from ..schema import Away
from .error import OsierError
from .messages import TimelineMessage, parse_timeline_message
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
    has_older: bool
    has_newer: bool
    complete: bool
    """The whole topic is here. If not, `incomplete_reason` says why."""
    incomplete_reason: str | None
    away: list[Away]
    text: str


@dataclass(frozen=True)
class Snapshot:
    """A window, oldest message first. `live` has the new messages to notify of."""

    messages: tuple[TimelineMessage, ...]
    status: TimelineStatus
    live: tuple[TimelineMessage, ...] = ()


class Page(NamedTuple):
    """Names the update with which a requested page arrives."""

    timeline: str
    revision: int


def parse_status(data: Mapping[str, Any]) -> TimelineStatus:
    return TimelineStatus(**{field.name: data[field.name] for field in fields(TimelineStatus)})


class Reader:
    """One consumer's place. A slow one skips to the latest snapshot, but gets every `live`."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._unread: Snapshot | None = snapshot
        self._live: deque[TimelineMessage] = deque(maxlen=_LIVE_MAX)

    def offer(self, snapshot: Snapshot, live: list[TimelineMessage]) -> None:
        self._unread = snapshot
        self._live.extend(live)

    def replace_removed(self, removed: Mapping[str, TimelineMessage]) -> None:
        """A notification that is still unread must not show text that has been retracted."""
        current = [removed.get(message.hash, message) for message in self._live]
        self._live = deque(current, maxlen=_LIVE_MAX)

    def has_unread(self) -> bool:
        return self._unread is not None

    def take(self) -> Snapshot | None:
        if self._unread is None:
            return None
        snapshot = replace(self._unread, live=tuple(self._live))
        self._unread = None
        self._live.clear()
        return snapshot


class Window:
    """Applies the events of a timeline's stream, over any number of connections."""

    def __init__(
        self, topic: str, newest: int | None, around: str | None, size: int | None
    ) -> None:
        if around is not None and newest is not None:
            raise ValueError("give either `newest` or `around`, not both")
        if around is None and size is not None:
            raise ValueError("`size` goes with `around`; for the newest messages, give `newest`")
        count = newest if around is None else size
        self._topic = topic
        self._around = around
        self._size = _SIZE_DEFAULT if count is None else count
        self._by_hash: dict[str, TimelineMessage] = {}
        self._readers: WeakSet[Reader] = WeakSet()
        # The node's id for this timeline, while the stream is connected.
        self._id: str | None = None
        self._revision = 0
        self.snapshot = Snapshot((), _OPENING)
        self.has_opened = False
        self.has_ended = False
        self.error: Exception | None = None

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
            return path("topics", self._topic, "timeline", newest=size)
        return path("topics", self._topic, "timeline", around=around, size=size)

    def apply(self, event: Mapping[str, Any]) -> None:
        if self.has_ended:
            return
        if event["type"] == "timeline":
            self._update(event)
        elif event["type"] == "disconnected":
            self._disconnect(event["text"])
            self._offer([])

    def fail(self, error: Exception) -> None:
        """Ends the timeline with a last snapshot that says why."""
        if self.has_ended:
            return
        self.has_ended = True
        self.error = error
        self._disconnect(f"the timeline has ended: {error}")
        self._offer([])

    def close(self) -> None:
        """Readers get no snapshot for this, because the app has asked for it."""
        if not self.has_ended:
            self.has_ended = True
            self._disconnect("the timeline is closed")

    def reader(self) -> Reader:
        reader = Reader(self.snapshot)
        self._readers.add(reader)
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
            for reader in self._readers:
                reader.replace_removed(removed)
        messages = sorted(self._by_hash.values(), key=lambda message: message.mark)
        self.snapshot = Snapshot(tuple(messages), parse_status(event["status"]))
        self._offer([parse_timeline_message(data) for data in event["live"]])

    def _disconnect(self, reason: str) -> None:
        """Without the stream, messages may arrive unseen, so nothing is proven."""
        self._id = None
        sentence = f"{reason[0].upper()}{reason[1:].rstrip('.')}."
        status = replace(
            self.snapshot.status,
            proven=False,
            loading=False,
            reason=sentence,
            complete=False,
            incomplete_reason=sentence,
            text=sentence,
        )
        self.snapshot = Snapshot(self.snapshot.messages, status)

    def _offer(self, live: list[TimelineMessage]) -> None:
        for reader in self._readers:
            reader.offer(self.snapshot, live)

    def _page_error(self) -> OsierError:
        if self._id is not None:
            error = "the stream broke before the page arrived"
            return OsierError(error, "ask for it again", code="unreachable")
        code = "closed" if self.has_ended else "unreachable"
        if isinstance(self.error, OsierError):
            code = self.error.code
        return OsierError(f"cannot load a page. {self.snapshot.status.reason}", "", code=code)


_OPENING = TimelineStatus(
    proven=False,
    loading=True,
    reason="The timeline is opening.",
    has_older=False,
    has_newer=False,
    complete=False,
    incomplete_reason="The timeline is opening.",
    away=[],
    text="The timeline is opening.",
)
