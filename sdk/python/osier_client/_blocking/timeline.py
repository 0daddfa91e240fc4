"""A live window on a topic's messages."""

from typing import Literal

from .._core.messages import TimelineMessage
from .._core.window import Snapshot, TimelineStatus, Window
from .live import Live
from .transport import Transport


class Timeline(Live[Snapshot]):
    """A live, ordered window on a topic's messages. `TopicHandle.timeline` opens one."""

    def __init__(self, transport: Transport, window: Window) -> None:
        super().__init__(transport, window)
        self._window = window

    @property
    def messages(self) -> tuple[TimelineMessage, ...]:
        return self.snapshot.messages

    @property
    def status(self) -> TimelineStatus:
        return self.snapshot.status

    def older(self, count: int = 50) -> Snapshot:
        """Adds earlier messages, and waits until the node has proven them or has failed to."""
        return self._extend("older", count)

    def newer(self, count: int = 50) -> Snapshot:
        """Like `older`, for a window that does not reach the newest message."""
        return self._extend("newer", count)

    def _extend(self, side: Literal["older", "newer"], count: int) -> Snapshot:
        page = self._transport.run(self._window.request_page(side, count))
        return self._wait_for(lambda: self._window.has_arrived(page))
