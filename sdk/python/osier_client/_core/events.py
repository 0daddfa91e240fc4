"""The types of a space's status, and of the events that are not in `schema`."""

import builtins
from typing import Literal, NotRequired, TypeAlias, TypedDict

from ..schema import Away, Badge, Entry, Role, Roster, When


class Disconnected(TypedDict):
    """The stream lost the node. Completeness is unknown until the next `state` message."""

    type: Literal["disconnected"]
    text: str


class Listening(TypedDict):
    """Ephemeral items arrive from now on."""

    type: Literal["listening"]


class Ephemeral(TypedDict):
    """An item that no node stores. `text` is None if it is not UTF-8."""

    type: Literal["ephemeral"]
    text: str | None
    bytes: builtins.bytes


EphemeralEvent: TypeAlias = Listening | Ephemeral | Disconnected


class RosterState(Roster):
    type: Literal["roster"]


RosterEvent: TypeAlias = RosterState | Disconnected

Standing: TypeAlias = Literal["pending", "synced", "degraded"]


class ListedTopic(TypedDict):
    id: str
    name: str
    state: Standing


class IncompleteTopic(TypedDict):
    id: str
    name: str
    reason: str


class SpaceStatus(TypedDict):
    """Whether the list and all topics of a space are `complete`. If not, `text` says why."""

    complete: bool
    incomplete: list[IncompleteTopic]
    away: NotRequired[list[Away]]
    text: str
    badge: Badge
    verdict: str
    version: int | None
    control: Standing
    topics: list[ListedTopic]


class Space(SpaceStatus):
    id: str
    name: str
    role: Role
    shares_grants: bool
    closed: NotRequired[bool]


class SpaceState(SpaceStatus):
    """A later stream can resume at `cursor`. A stream without messages has none."""

    type: Literal["state"]
    cursor: NotRequired[str]


class SpaceSynced(TypedDict):
    type: Literal["space_synced"]
    version: int
    topics: int
    degraded: list[str]
    complete: bool
    incomplete: list[IncompleteTopic]


class SpaceWithdrawn(TypedDict):
    type: Literal["space_withdrawn"]
    reason: str
    waiting: list[str]


class SpaceEntry(TypedDict):
    """A message has arrived in the topic with the id `topic` and the name `name`."""

    type: Literal["entry"]
    topic: str
    name: str
    phase: When
    own: NotRequired[bool]
    entry: Entry
    cursor: NotRequired[str]


class SpaceRetracted(TypedDict):
    """The message with this hash was retracted."""

    type: Literal["retracted"]
    topic: str
    name: str
    hash: str
    cursor: str


class SpaceGap(TypedDict):
    """Messages or retractions of this topic may have been skipped."""

    type: Literal["gap"]
    topic: str
    name: str
    cursor: str


SpaceEvent: TypeAlias = (
    SpaceState
    | SpaceSynced
    | SpaceWithdrawn
    | SpaceEntry
    | SpaceRetracted
    | SpaceGap
    | Disconnected
)
