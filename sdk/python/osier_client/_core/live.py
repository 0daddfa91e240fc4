"""What timelines and views on values have in common. It does no I/O and takes no locks."""

from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Any, Generic, TypeVar
from weakref import WeakSet

from .status import TEXTS

S = TypeVar("S")


class Reader(Generic[S]):
    """One consumer's place. A slow one skips to the latest snapshot."""

    def __init__(self, snapshot: S) -> None:
        self._unread: S | None = snapshot

    def offer(self, snapshot: S) -> None:
        self._unread = snapshot

    def has_unread(self) -> bool:
        return self._unread is not None

    def take(self) -> S | None:
        snapshot = self._unread
        self._unread = None
        return snapshot


class LiveState(ABC, Generic[S]):
    """Applies the events of a stream, over any number of connections."""

    def __init__(self, name: str, opening: S) -> None:
        self.name = name
        self.snapshot = opening
        self.has_opened = False
        self.has_ended = False
        self.error: Exception | None = None
        self._readers: WeakSet[Reader[S]] = WeakSet()

    @abstractmethod
    def route(self) -> str:
        """The path of the next connection."""

    def reader(self) -> Reader[S]:
        """A reader that gets each later snapshot."""
        reader = Reader(self.snapshot)
        self._readers.add(reader)
        return reader

    @abstractmethod
    def is_loading(self) -> bool:
        """Whether the node is still asking."""

    @abstractmethod
    def _update(self, event: Mapping[str, Any]) -> None:
        """Takes in an event of the node, if it is an update."""

    @abstractmethod
    def _disconnect(self, state: Mapping[str, Any]) -> None:
        """Without the stream, changes may arrive unseen, so nothing is proven."""

    def _offer(self) -> None:
        for reader in self._readers:
            reader.offer(self.snapshot)

    def apply(self, event: Mapping[str, Any]) -> None:
        if self.has_ended:
            return
        if event["type"] == "disconnected":
            self._disconnect(unconnected("disconnected", event["text"]))
            self._offer()
        else:
            self._update(event)

    def fail(self, error: Exception) -> None:
        """Ends with a last snapshot that says why."""
        if self.has_ended:
            return
        self.has_ended = True
        self.error = error
        self._disconnect(unconnected("ended", f"the {self.name} has ended: {error}"))
        self._offer()

    def close(self) -> None:
        """Readers get no snapshot for this, because the app has asked for it."""
        if not self.has_ended:
            self.has_ended = True
            self._disconnect(unconnected("ended", f"the {self.name} is closed"))


def unconnected(code: str, reason: str) -> dict[str, Any]:
    """The fields of a status that the SDK sets while it has no stream."""
    sentence = f"{reason[0].upper()}{reason[1:].rstrip('.')}."
    return {
        "code": code,
        "proven": False,
        "loading": code == "loading",
        "reason": sentence,
        "reason_code": None,
        "text": TEXTS[code],
        "details": sentence,
    }
