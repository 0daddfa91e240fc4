"""Runs the jobs of the write queue in threads."""

import os
import threading
from collections.abc import Callable
from typing import Any

from .._core.queue import CLOSE_WAIT_S, Job, Write, WriteQueue
from .._core.steps import Steps


class Writer:
    """A write runs outside the caller's thread, so that Ctrl-C cannot leave it half done."""

    def __init__(self, run: Callable[[Steps[Any]], Any]) -> None:
        self._run = run
        self._reset()

    def write(self, write: Write) -> Any:
        self._forget_parent()
        with self._changed:
            jobs = self._queue.add(write)
        try:
            self._start(jobs)
            return write.outcome.result()
        finally:
            # After an interruption, this takes back a write that has not been sent.
            write.outcome.cancel()

    def close(self) -> None:
        """Refuses further writes at once, and returns when every earlier one has its outcome."""
        self._forget_parent()
        with self._changed:
            self._queue.close()
            try:
                self._changed.wait_for(self._queue.is_empty, CLOSE_WAIT_S)
            finally:
                self._queue.abandon()

    def _start(self, jobs: list[Job]) -> None:
        for job in jobs:
            thread = threading.Thread(target=self._work, args=(job,), name="osier-write")
            thread.daemon = True
            try:
                thread.start()
            except RuntimeError:
                # Since version 3.12, Python starts no thread for a function that runs at exit.
                self._work(job)

    def _work(self, job: Job) -> None:
        while True:
            try:
                job.result = self._run(job.steps)
            except Exception as error:
                job.error = error
            with self._changed:
                jobs = self._queue.finish(job)
                self._changed.notify_all()
            if not jobs:
                return
            job = jobs.pop()
            self._start(jobs)

    def _forget_parent(self) -> None:
        """A forked child has its parent's writes, but not the threads that finish them."""
        if os.getpid() != self._pid:
            self._reset()

    def _reset(self) -> None:
        self._queue = WriteQueue()
        # Guards the queue.
        self._changed = threading.Condition()
        self._pid = os.getpid()
