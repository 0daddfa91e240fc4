"""The calls of `osier_client` for asyncio. Errors, messages and statuses are the same types."""

from ._node import Osier
from ._replay import Replay
from ._space import SpaceHandle
from ._timeline import Timeline
from ._topic import TopicHandle
from ._unread import UnreadCounts
from ._values import Values

__all__ = ["Osier", "Replay", "SpaceHandle", "Timeline", "TopicHandle", "UnreadCounts", "Values"]
