"""A typed client for an Osier node. `osier_client.aio` has the same calls for asyncio.

`_core` holds what both share: requests, the state of streams and timelines, and the node's process.
`_blocking` and `aio` only send the requests and wait.
"""

from ._blocking.node import Osier
from ._blocking.replay import Replay
from ._blocking.space import SpaceHandle
from ._blocking.timeline import Timeline
from ._blocking.topic import TopicHandle
from ._blocking.unread import UnreadCounts
from ._blocking.values import Values
from ._core.error import OsierError
from ._core.events import Disconnected, EphemeralEvent, RosterEvent, Space, SpaceEvent
from ._core.messages import (
    Reaction,
    ReplayMessage,
    Sent,
    TimelineMessage,
    TopicMessage,
    Unread,
    Value,
    ValueTotals,
    contents,
    texts,
)
from ._core.replay import ReplayStatus
from ._core.unread import UnreadSnapshot, UnreadStatus
from ._core.values import ValuesSnapshot, ValueStatus
from ._core.window import Snapshot, TimelineStatus
from .schema import (
    Entry,
    IssuedToken,
    Leftover,
    LinkPreview,
    Message,
    Roster,
    RosterInvite,
    RosterMember,
    RosterTopic,
    SetAside,
    Status,
    Topic,
)

__all__ = [
    "Disconnected",
    "Entry",
    "EphemeralEvent",
    "IssuedToken",
    "Leftover",
    "LinkPreview",
    "Message",
    "Osier",
    "OsierError",
    "Reaction",
    "Replay",
    "ReplayMessage",
    "ReplayStatus",
    "Roster",
    "RosterEvent",
    "RosterInvite",
    "RosterMember",
    "RosterTopic",
    "Sent",
    "SetAside",
    "Snapshot",
    "Space",
    "SpaceEvent",
    "SpaceHandle",
    "Status",
    "Timeline",
    "TimelineMessage",
    "TimelineStatus",
    "Topic",
    "TopicHandle",
    "TopicMessage",
    "Unread",
    "UnreadCounts",
    "UnreadSnapshot",
    "UnreadStatus",
    "Value",
    "ValueStatus",
    "ValueTotals",
    "Values",
    "ValuesSnapshot",
    "contents",
    "texts",
]
