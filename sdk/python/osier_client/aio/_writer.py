"""Runs the jobs of the write queue in tasks."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

from .._core.error import unknown_outcome
from .._core.queue import CLOSE_WAIT_S, Job, Write, WriteQueue
from .._core.steps import Steps


class Writer:
    """A write runs outside the caller's task, so that cancelling that cannot leave it half done."""

    def __init__(self, run: Callable[[Steps[Any]], Awaitable[Any]]) -> None:
        self._run = run
        self._queue = WriteQueue()
        self._tasks: set[asyncio.Task[None]] = set()

    async def write(self, write: Write) -> Any:
        self._start(self._queue.add(write))
        return await asyncio.wrap_future(write.outcome)

    async def close(self) -> None:
        """Refuses further writes at once, and returns when every earlier one has its outcome."""
        self._queue.close()
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(CLOSE_WAIT_S):
                    while self._tasks:
                        await asyncio.wait(self._tasks)
        finally:
            self._queue.abandon()
            for task in self._tasks:
                task.cancel()
        if self._tasks:
            await asyncio.wait(self._tasks)

    def _start(self, jobs: list[Job]) -> None:
        for job in jobs:
            task = asyncio.create_task(self._work(job))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _work(self, job: Job) -> None:
        try:
            job.result = await self._run(job.steps)
        except asyncio.CancelledError:
            job.error = unknown_outcome("its task was cancelled")
            raise
        except Exception as error:
            job.error = error
        finally:
            self._start(self._queue.finish(job))
