"""The state of a view on a space's unread counts. It does no I/O and takes no locks."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from .live import LiveState, unconnected
from .messages import Unread, parse_fields
from .steps import path


@dataclass(frozen=True, kw_only=True)
class UnreadStatus:
    """What is known about the counts of all topics. `text` says it in one line."""

    code: str
    """The state, such as "proven" or "unreachable"."""
    proven: bool
    """Every topic's count is exact, or has reached its limit."""
    loading: bool
    """The node is still asking. If neither this nor `proven` holds, `code` says why."""
    reason: str | None
    text: str
    details: str
    """The same as `text` for an operator, with node ids and causes."""


@dataclass(frozen=True)
class UnreadSnapshot:
    """The topics that have been counted, by id."""

    topics: tuple[Unread, ...]
    status: UnreadStatus


class UnreadState(LiveState[UnreadSnapshot]):
    def __init__(self, space: str, limit: int | None) -> None:
        opening = parse_fields(UnreadStatus, unconnected("loading", "the view is opening"))
        super().__init__("view", UnreadSnapshot((), opening))
        self._route = path("spaces", space, "unread", "live", limit=limit)
        self._by_id: dict[str, Unread] = {}

    def route(self) -> str:
        return self._route

    def is_loading(self) -> bool:
        return self.snapshot.status.loading

    def _update(self, event: Mapping[str, Any]) -> None:
        if event["type"] != "unread":
            return
        self.has_opened = True
        for topic in event["drop"]:
            self._by_id.pop(topic, None)
        for data in event["put"]:
            self._by_id[data["topic"]] = parse_fields(Unread, data)
        self.snapshot = UnreadSnapshot(
            tuple(self._by_id[topic] for topic in sorted(self._by_id)),
            parse_fields(UnreadStatus, event["status"]),
        )
        self._offer()

    def _disconnect(self, state: Mapping[str, Any]) -> None:
        # A new connection sends all counts, and knows nothing of the earlier one.
        self._by_id.clear()
        status = parse_fields(UnreadStatus, state)
        topics = tuple(
            replace(topic, code=status.code, proven=False, reason=status.reason)
            for topic in self.snapshot.topics
        )
        self.snapshot = UnreadSnapshot(topics, status)
