"""A live view on the unread counts of a space."""

from .._core.messages import Unread
from .._core.unread import UnreadSnapshot, UnreadStatus
from .live import Live


class UnreadCounts(Live[UnreadSnapshot]):
    """A live view on a space's unread counts. `SpaceHandle.unread_counts` opens one."""

    @property
    def topics(self) -> tuple[Unread, ...]:
        return self.snapshot.topics

    @property
    def status(self) -> UnreadStatus:
        return self.snapshot.status
