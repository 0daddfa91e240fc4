"""Keeps one client's writes in the order of the calls. It does no I/O and takes no locks.

Each topic has a lane, which has one request under way at a time. So a topic that makes its writes
wait does not stop the others. Messages that have waited go out together in one request.
"""

import re
from collections import deque
from collections.abc import Iterable
from concurrent.futures import Future
from dataclasses import dataclass, field, replace
from typing import Any

from .error import OsierError, closed, is_in_doubt, unknown_outcome
from .steps import Request, Steps, path
from .write import Change, Publication, send, send_entries

# `close` gives the writes this long, so that a node that hangs cannot keep an app from ending.
CLOSE_WAIT_S = 10

# The lane of the changes that belong to no topic or space.
NODE_LANE = "node"

# These bound the memory of an app that writes faster than its node. Beyond them: "queue_full".
_WRITES_MAX = 65_536
_LENGTH_MAX = 256 * 1024 * 1024

# A request of several writes stays far below the node's default limits. A larger one goes alone.
_BATCH_ENTRIES_MAX = 256
_BATCH_LENGTH_MAX = 128 * 1024

_FULL_ID = re.compile("[0-9a-f]{64}")


class Write:
    """`lane` is the id of a topic or a space, or `NODE_LANE`. A publication may give a name."""

    def __init__(self, lane: str, content: Publication | Change) -> None:
        self.lane = lane
        self.content = content
        self.entries: list[dict[str, str]] = []
        self.is_named = False
        self.is_mergeable = False
        if isinstance(content, Publication):
            self.entries = content.entries
            self.is_named = not _FULL_ID.fullmatch(lane)
            self.is_mergeable = content.is_plain
        self.length = sum(len(text) for item in self.entries for text in item.values())
        self.is_sent = False
        # Cancelling it takes the write back, unless that has been sent. Then it runs to its end.
        self.outcome: Future[Any] = Future()

    def claim(self) -> bool:
        """Ends the time in which the caller can take the write back. False if it has done so."""
        return self.outcome.running() or self.outcome.set_running_or_notify_cancel()


@dataclass(eq=False)
class Job:
    """A transport runs `steps`, sets `result` or `error`, and passes the job to `finish`."""

    steps: Steps[Any]
    writes: list[Write]
    lane: str | None
    """None if the job looks up a name."""
    result: Any = field(default=None, init=False)
    error: Exception | None = field(default=None, init=False)


class WriteQueue:
    def __init__(self) -> None:
        # Every write that has no outcome yet.
        self._open: set[Write] = set()
        # A write by name, and all later ones. Any of them may be for the same topic.
        self._unsorted: deque[Write] = deque()
        # The writes that wait in each lane. A lane exists while it has a request under way.
        self._lanes: dict[str, deque[Write]] = {}
        self._length = 0
        self._is_looking_up = False
        self._is_closed = False

    def add(self, write: Write) -> list[Job]:
        """Returns the jobs to start."""
        if self._is_closed:
            raise closed()
        is_full = len(self._open) == _WRITES_MAX or self._length + write.length > _LENGTH_MAX
        if is_full and self._open:
            error = f"{len(self._open)} writes of {self._length} characters wait for the node"
            raise OsierError(error, "await some before you write more", code="queue_full")
        self._open.add(write)
        self._length += write.length
        self._unsorted.append(write)
        return self._sort()

    def finish(self, job: Job) -> list[Job]:
        """Gives the job's writes their outcome, and returns the jobs to start next."""
        if job.lane is None:
            self._finish_look_up(job)
            return self._sort()
        for write in job.writes:
            write.is_sent = False
        if job.error is None:
            self._succeed(job)
        elif len(job.writes) > 1 and _may_concern_one_write(job.error):
            for write in reversed(job.writes):
                write.is_mergeable = False
                self._lanes[job.lane].appendleft(write)
        else:
            self._fail(job.writes, job.error)
            if is_in_doubt(job.error):
                self._drop_followers(job.lane)
        return self._advance(job.lane)

    def close(self) -> None:
        """Refuses further writes."""
        self._is_closed = True

    def is_empty(self) -> bool:
        return not self._open

    def abandon(self) -> None:
        """Ends the wait of every caller."""
        for write in list(self._open):
            why = "this client was closed before the node answered"
            self._fail([write], unknown_outcome(why) if write.is_sent else closed())

    def _sort(self) -> list[Job]:
        """Moves the writes to their lanes, in the order of the calls."""
        jobs = []
        while self._unsorted and not self._is_looking_up:
            write = self._unsorted[0]
            if write not in self._open:
                self._unsorted.popleft()
            elif write.is_named:
                jobs.append(self._look_up(write.lane))
            elif write.lane in self._lanes:
                self._lanes[write.lane].append(self._unsorted.popleft())
            else:
                self._lanes[write.lane] = deque([self._unsorted.popleft()])
                jobs += self._advance(write.lane)
        return jobs

    def _look_up(self, name: str) -> Job:
        """The answer serves only the writes that wait now, because a name can change meaning."""
        self._is_looking_up = True
        writes = [write for write in self._unsorted if write.is_named and write.lane == name]
        return Job(_topic_id(name), writes, None)

    def _finish_look_up(self, job: Job) -> None:
        self._is_looking_up = False
        if job.error is not None:
            self._fail(job.writes, job.error)
            return
        for write in job.writes:
            write.lane = job.result
            write.is_named = False

    def _advance(self, lane: str) -> list[Job]:
        batch = self._take_batch(self._lanes[lane])
        if not batch:
            del self._lanes[lane]
            return []
        content = batch[0].content
        if isinstance(content, Change):
            return [Job(send(content), batch, lane)]
        entries = [entry for write in batch for entry in write.entries]
        return [Job(send_entries(lane, replace(content, entries=entries)), batch, lane)]

    def _take_batch(self, waiting: deque[Write]) -> list[Write]:
        batch: list[Write] = []
        entries = 0
        length = 0
        while waiting:
            write = waiting[0]
            fits = (
                entries + len(write.entries) <= _BATCH_ENTRIES_MAX
                and length + write.length <= _BATCH_LENGTH_MAX
            )
            if batch and not (fits and write.is_mergeable and batch[0].is_mergeable):
                break
            waiting.popleft()
            if write in self._open and write.claim():
                write.is_sent = True
                batch.append(write)
                entries += len(write.entries)
                length += write.length
            else:
                self._forget(write)
        return batch

    def _succeed(self, job: Job) -> None:
        first = 0
        for write in job.writes:
            result = job.result
            if isinstance(write.content, Publication):
                result = job.result[first : first + len(write.entries)]
                first += len(write.entries)
            if self._forget(write):
                write.outcome.set_result(result)

    def _drop_followers(self, lane: str) -> None:
        """A write in doubt may yet be stored. Those called before the app knew must not pass it."""
        text = "this was not sent, because the outcome of an earlier write is unknown"
        error = OsierError(text, "settle that one, and write again", code="not_sent")
        unsorted = [write for write in self._unsorted if write.is_named or write.lane == lane]
        self._fail([*self._lanes[lane], *unsorted], error)

    def _fail(self, writes: Iterable[Write], error: Exception) -> None:
        for write in writes:
            if self._forget(write) and write.claim():
                write.outcome.set_exception(_own_copy(error))

    def _forget(self, write: Write) -> bool:
        """Returns False if the write has its outcome already."""
        if write not in self._open:
            return False
        self._open.remove(write)
        self._length -= write.length
        return True


def _topic_id(name: str) -> Steps[str]:
    described = yield Request("GET", path("topics", name))
    return str(described["id"])


def _may_concern_one_write(error: Exception) -> bool:
    """The node takes all of a request or nothing, but it may have room for some of its writes."""
    if not isinstance(error, OsierError) or error.status is None:
        return False
    # A recovering node takes ten seconds for each refusal.
    return error.code not in ("recovering", "unknown_outcome")


def _own_copy(error: Exception) -> Exception:
    """An exception that many callers raise would collect all their tracebacks."""
    if not isinstance(error, OsierError):
        return error
    copy = OsierError(str(error), "", error.status, error.code)
    copy.__cause__ = error.__cause__
    return copy
