"""A timeline or a view on values that a task keeps current."""

import asyncio
import inspect
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing
from typing import Generic, Self

from .._core.live import LiveState, Reader, S
from .._core.streams import LiveStream
from ._transport import Transport

# A callback may be waiting for the task that closes its view, so `close` cannot wait forever.
_CALLBACK_TIMEOUT_S = 5

_log = logging.getLogger("osier_client")


class Live(Generic[S]):
    """What timelines and views on values have in common."""

    def __init__(self, transport: Transport, state: LiveState[S]) -> None:
        self._transport = transport
        self._state = state
        self._changed = asyncio.Event()
        self._subscribers: set[asyncio.Task[None]] = set()
        self._receiver = asyncio.create_task(self._receive())

    async def _open(self) -> Self:
        self._transport.closers.add(self.close)
        try:
            await self._wait_for(lambda: self._state.has_opened or self._state.has_ended)
        except BaseException:
            await self.close()
            raise
        if self._state.error is not None:
            raise self._state.error
        return self

    @property
    def snapshot(self) -> S:
        """The present state. Only subscribers and iterators get a timeline's `live` messages."""
        return self._state.snapshot

    def subscribe(self, callback: Callable[[S], object]) -> Callable[[], None]:
        """Calls back with the current snapshot and after changes, in a task of its own.

        The callback may be a coroutine function. Returns a function that unsubscribes. An exception
        in the callback is logged.
        """
        unsubscribed = asyncio.Event()
        reader = self._state.reader()

        async def deliver() -> None:
            while (snapshot := await self._next(reader)) and not unsubscribed.is_set():
                try:
                    result = callback(snapshot)
                    if inspect.isawaitable(result):
                        await result
                except Exception:
                    _log.exception("a %s's callback failed", self._state.name)

        task = asyncio.create_task(deliver())
        self._subscribers.add(task)
        task.add_done_callback(self._subscribers.discard)

        def unsubscribe() -> None:
            unsubscribed.set()
            # Wakes the task, which then ends. Cancelling it could interrupt the callback.
            reader.offer(self.snapshot)
            self._notify()

        return unsubscribe

    def __aiter__(self) -> AsyncIterator[S]:
        """Yields the current snapshot and then later ones, until this is closed.

        Raises an error if it cannot go on, as when the node leaves the topic.
        """
        return self._snapshots(self._state.reader())

    async def loaded(self) -> S:
        """Waits until the node has proven what is shown, or has failed to."""
        return await self._wait_for(lambda: not self._state.is_loading())

    async def close(self) -> None:
        """Ends the stream, and lets subscribers finish with the latest snapshot."""
        self._end()
        self._receiver.cancel()
        tasks = {self._receiver}
        if asyncio.current_task() not in self._subscribers:
            tasks |= self._subscribers
        await asyncio.wait(tasks, timeout=_CALLBACK_TIMEOUT_S)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _receive(self) -> None:
        try:
            async with aclosing(self._transport.follow(LiveStream(self._state))) as events:
                async for event in events:
                    self._state.apply(event)
                    self._notify()
        except Exception as error:
            self._state.fail(error)
        finally:
            self._end()

    def _end(self) -> None:
        self._state.close()
        self._transport.closers.discard(self.close)
        self._notify()

    async def _snapshots(self, reader: Reader[S]) -> AsyncIterator[S]:
        while snapshot := await self._next(reader):
            yield snapshot
        if self._state.error is not None:
            raise self._state.error

    async def _next(self, reader: Reader[S]) -> S | None:
        await self._wait_for(lambda: reader.has_unread() or self._state.has_ended)
        return reader.take()

    async def _wait_for(self, condition: Callable[[], bool]) -> S:
        while not condition():
            await self._changed.wait()
        return self.snapshot

    def _notify(self) -> None:
        # Wakes the tasks that are waiting now. Later ones wait for the next change.
        self._changed.set()
        self._changed.clear()
