"""The state of a view on values. It does no I/O and takes no locks."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any

from ..schema import Away
from .live import LiveState, unconnected
from .messages import Value, ValueTotals, parse_fields, parse_value
from .steps import path


@dataclass(frozen=True, kw_only=True)
class ValueStatus:
    """What is known about some values. `text` says it in one line."""

    proven: bool
    """They reflect every write that a trusted archive has, also if there are none."""
    loading: bool
    """The node is still asking. If neither this nor `proven` holds, it failed and will retry."""
    reason: str | None
    reason_code: str | None = None
    """It is "no_access" if a closed space keeps the topic from this node. Its roster says why."""
    away: list[Away]
    withheld_labels: int
    """The topic's values that have come without their label, and so may be about any subject."""
    text: str
    code: str | None = None
    """The state, such as "proven" or "unreachable". A node of release 0.3.0 sends none."""
    details: str | None = None
    """The same as `text` for an operator, with node ids and causes."""


@dataclass(frozen=True)
class ValuesSnapshot:
    """The values of a subject, oldest first."""

    values: tuple[Value, ...]
    totals: ValueTotals
    status: ValueStatus


class ValuesState(LiveState[ValuesSnapshot]):
    def __init__(
        self,
        topic: str,
        subject: str,
        members: Iterable[str] | None,
        limit: int | None,
        upto: str | None,
    ) -> None:
        super().__init__("view", _OPENING)
        if isinstance(members, str):
            raise TypeError("`members` takes a list of node ids, not one id")
        ids = None if members is None else ",".join(members)
        self._route = path(
            "topics", topic, "values", "live", subject=subject, members=ids, limit=limit, upto=upto
        )
        self._by_hash: dict[str, Value] = {}
        self._is_connected = False

    def route(self) -> str:
        return self._route

    def is_loading(self) -> bool:
        return self.snapshot.status.loading

    def _update(self, event: Mapping[str, Any]) -> None:
        if event["type"] != "values":
            return
        # A new connection sends all values, and knows nothing of the earlier one.
        if not self._is_connected:
            self._by_hash.clear()
        self._is_connected = True
        self.has_opened = True
        for hash in event["drop"]:
            self._by_hash.pop(hash, None)
        for data in event["put"]:
            self._by_hash[data["hash"]] = parse_value(data)
        self.snapshot = ValuesSnapshot(
            tuple(sorted(self._by_hash.values(), key=lambda value: value.mark)),
            parse_fields(ValueTotals, event["totals"]),
            parse_fields(ValueStatus, event["status"]),
        )
        self._offer()

    def _disconnect(self, state: Mapping[str, Any]) -> None:
        self._is_connected = False
        self.snapshot = replace(self.snapshot, status=replace(self.snapshot.status, **state))


_OPENING = ValuesSnapshot(
    (),
    ValueTotals(count=0, has_more=False, withheld=0, older=None),
    ValueStatus(**unconnected("loading", "the view is opening"), away=[], withheld_labels=0),
)
