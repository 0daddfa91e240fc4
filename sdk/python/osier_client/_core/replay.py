"""The state of a replay. It does no I/O and takes no locks."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from .error import OsierError
from .messages import ReplayMessage, parse_replay_message
from .status import TEXTS, details_of
from .steps import path
from .streams import Stream

_OPENING_TEXT = "Waiting for this node to open the topic."
_READING_TEXT = "Reading the stored messages."
_LOSS_TEXT = "All that is left is here. Messages may have been lost with a server."

# The sentences of a topic's own status while an archive is away.
_IN_REACH_TEXT = "All that can be reached is here."
_LOSS_WARNING = "Some earlier messages may have been lost with a server."
_AWAY_WARNING = "A server cannot be reached, and may have more."

# It does not say "whole", because no event tells of a loss that is declared later.
_COMPLETE_TEXT = "The history is up to date."

# The state after each event that leaves the history not known to be complete.
_SETBACKS = {
    "disconnected": "disconnected",
    "behind": "loading",
    "diverged": "diverged",
    "history_sync_failed": "unconfirmed",
}

# These events say what a replay is waiting for.
_STEPS = ("sync_started", "progress", "history_sync_degraded", "history_truncated")


@dataclass(frozen=True)
class ReplayStatus:
    complete: bool
    """The callback has had the whole history, and the node is up to date right now."""
    text: str
    """One line for the app's users."""
    error: Exception | None = None
    """Why the replay has ended, or None while it runs."""
    code: str = "loading"
    """The state, such as "complete", "loading" or "unreachable"."""
    details: str = ""
    """For an operator: what the replay waits for, or why it has ended."""


def _incomplete(code: str, details: str) -> ReplayStatus:
    return ReplayStatus(False, TEXTS[code], code=code, details=details)


def _complete_text(has_loss: bool, is_away: bool) -> str:
    if not is_away:
        return _LOSS_TEXT if has_loss else _COMPLETE_TEXT
    return " ".join([_IN_REACH_TEXT, *([_LOSS_WARNING] if has_loss else []), _AWAY_WARNING])


def _opening(topic: Mapping[str, Any]) -> ReplayStatus:
    """A topic's state comes before the entries that it counts."""
    if topic["complete"]:
        return _incomplete("loading", _READING_TEXT)
    waiting = _incomplete("loading", details_of(topic))
    code = topic.get("code", "loading")
    # Recent messages are all that the topic had, and the replay is about to get the rest.
    return waiting if code == "recent" else replace(waiting, code=code, text=topic["text"])


class ReplayState(Stream):
    """Applies the events of a topic's stream, over any number of connections."""

    def __init__(self, topic: str) -> None:
        super().__init__(path("topics", topic, "events", whole=True))
        self._topic = topic
        self._has_delivered = False
        # This node's role in the last "state".
        self._role: str | None = None
        self._has_loss = False
        self.status = _incomplete("loading", _OPENING_TEXT)
        self.was_complete = False

    def apply(self, event: Mapping[str, Any]) -> ReplayMessage | None:
        """Returns the message to pass to the app, if the event has one."""
        kind = event["type"]
        if kind != "disconnected":
            after = {"from": event["cursor"]}
            # Asking for the whole topic again would undo a change of role, which ends the stream.
            self._route = path("topics", self._topic, "events", **after)
        if kind == "entry":
            message = parse_replay_message(event["entry"])
            self._has_delivered |= message is not None
            return message
        if kind == "state":
            self._adopt_role(event["role"])
            status = event["status"]
            self._show(_opening(status))
            self._has_loss = "lost_before" in status
        elif kind == "history_synced":
            is_complete = event["coverage"] == "complete" and not event.get("as_of")
            text = _complete_text(self._has_loss, bool(event.get("away")))
            whole = ReplayStatus(True, text, code="complete", details=text)
            self._show(whole if is_complete else _incomplete("unconfirmed", event["text"]))
        elif kind in ("gap", "withdrawn") and self._has_delivered:
            hint = "discard what the replay has built, and call replay again"
            raise OsierError(event["text"], hint, code="start_over")
        elif kind in _SETBACKS or (kind in _STEPS and not self.status.complete):
            self._show(_incomplete(_SETBACKS.get(kind, "loading"), event["text"]))
        return None

    def end(self, error: Exception) -> None:
        """Only the first reason counts."""
        if self.status.error is None:
            self.status = replace(_incomplete("ended", str(error)), error=error)

    def is_settled(self) -> bool:
        """Whether the history has been complete. Raises an error if it cannot be any more."""
        if not self.was_complete and self.status.error is not None:
            raise self.status.error
        return self.was_complete

    def _adopt_role(self, role: str) -> None:
        """A light node reports "replay". One that does so at first keeps the rest in a bucket."""
        if role == "replay" and self._role not in (None, role):
            error = "the topic's role was changed, and this node now keeps only recent messages"
            hint = "a new replay would make it keep all of them again"
            # An app answers "start_over" with a new replay, which would undo the change.
            raise OsierError(error, hint, code="conflict")
        self._role = role

    def _show(self, status: ReplayStatus) -> None:
        if self.status.error is None:
            self.status = status
            self.was_complete |= status.complete
