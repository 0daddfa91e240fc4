"""Sends one write, and repeats it after a lost reply if that is safe."""

import time
import uuid
from dataclasses import dataclass
from typing import Any

from .error import OsierError, is_temporary, unknown_outcome
from .steps import Pause, Request, Steps, path

# After a lost reply, the node has this long to come back. That is enough for a restart.
_RETRY_FOR_S = 30

# A write loses at most this many replies, because it may be what makes the node crash.
_LOSSES_MAX = 8

_PAUSE_MIN_S = 0.025
_PAUSE_MAX_S = 0.5

# With a status of 500 or more, the node may have failed after it has stored the write.
_DOUBTFUL_CODES = ("stopped", "storage", "damaged", "other")


@dataclass(frozen=True)
class Change:
    request: Request
    is_repeatable: bool = False
    """Whether sending it twice has the effect of sending it once."""


@dataclass(frozen=True)
class Publication:
    entries: list[dict[str, str]]
    force: bool
    key: str | None
    """The app's own key."""
    reply_to: str | None = None

    @property
    def is_plain(self) -> bool:
        return self.key is None and not self.force and self.reply_to is None


def send_entries(topic: str, publication: Publication) -> Steps[list[str]]:
    """Appends entries once, and returns their hashes."""
    route = path("topics", topic, "entries", force=publication.force, reply_to=publication.reply_to)
    key = str(uuid.uuid4()) if publication.key is None else publication.key
    keyed = Request("POST", route, {"entries": publication.entries, "key": key})
    try:
        written = yield from send(Change(keyed, is_repeatable=True))
    except OsierError as error:
        lacks_keys = error.code == "unsupported" and error.status == 422
        if not lacks_keys or publication.key is not None:
            raise
    else:
        return list(written["hashes"])
    # The refusal is not remembered, because the node may be upgraded while this program runs.
    written = yield from send(Change(Request("POST", route, {"entries": publication.entries})))
    return list(written["hashes"])


def send(change: Change) -> Steps[Any]:
    """Any error other than "unknown_outcome" and "unanswered" means that nothing has changed."""
    try:
        return (yield change.request)
    except OsierError as error:
        if not _leaves_doubt(error):
            raise
        if not change.is_repeatable:
            raise _in_doubt(error) from error.__cause__
    return (yield from _repeat(change.request))


def _repeat(request: Request) -> Steps[Any]:
    """Only success ends the doubt: a node that refuses the change now may have made it before."""
    deadline = time.monotonic() + _RETRY_FOR_S
    losses = 1
    pause_s = _PAUSE_MIN_S
    while True:
        yield Pause(pause_s)
        pause_s = min(2 * pause_s, _PAUSE_MAX_S)
        try:
            return (yield request)
        except OsierError as error:
            is_late = time.monotonic() > deadline
            if _leaves_doubt(error):
                losses += 1
                if losses == _LOSSES_MAX or is_late:
                    raise _in_doubt(error) from error.__cause__
            elif is_late or not is_temporary(error):
                why = f"its reply was lost, and repeating it failed ({error})"
                raise unknown_outcome(why) from error


def _leaves_doubt(error: OsierError) -> bool:
    if error.code == "unknown_outcome":
        return True
    return (error.status or 0) >= 500 and error.code in _DOUBTFUL_CODES


def _in_doubt(error: OsierError) -> OsierError:
    return error if error.code == "unknown_outcome" else unknown_outcome(error)
