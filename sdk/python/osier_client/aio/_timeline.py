"""A timeline that a task keeps current."""

import asyncio
import inspect
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import aclosing
from typing import Literal, Self

from .._core.messages import TimelineMessage
from .._core.streams import TimelineStream
from .._core.window import Reader, Snapshot, TimelineStatus, Window
from ._transport import Transport

# A callback may be waiting for the task that closes the timeline, so `close` cannot wait forever.
_CALLBACK_TIMEOUT_S = 5

_log = logging.getLogger("osier_client")


class Timeline:
    """A live, ordered window on a topic's messages. `TopicHandle.timeline` opens one."""

    def __init__(self, transport: Transport, window: Window) -> None:
        self._transport = transport
        self._window = window
        self._changed = asyncio.Event()
        self._subscribers: set[asyncio.Task[None]] = set()
        self._receiver = asyncio.create_task(self._receive())

    @classmethod
    async def _open(cls, transport: Transport, window: Window) -> Self:
        timeline = cls(transport, window)
        transport.closers.add(timeline.close)
        try:
            await timeline._wait_for(lambda: window.has_opened or window.has_ended)
        except BaseException:
            await timeline.close()
            raise
        if window.error is not None:
            raise window.error
        return timeline

    @property
    def snapshot(self) -> Snapshot:
        """The window as it is now. Only subscribers and iterators get `live` messages."""
        return self._window.snapshot

    @property
    def messages(self) -> tuple[TimelineMessage, ...]:
        return self.snapshot.messages

    @property
    def status(self) -> TimelineStatus:
        return self.snapshot.status

    def subscribe(self, callback: Callable[[Snapshot], object]) -> Callable[[], None]:
        """Calls back with the current snapshot and after changes, in a task of its own.

        The callback may be a coroutine function. Returns a function that unsubscribes. An exception
        in the callback is logged.
        """
        unsubscribed = asyncio.Event()
        reader = self._window.reader()

        async def deliver() -> None:
            while (snapshot := await self._next(reader)) and not unsubscribed.is_set():
                try:
                    result = callback(snapshot)
                    if inspect.isawaitable(result):
                        await result
                except Exception:
                    _log.exception("a timeline's callback failed")

        task = asyncio.create_task(deliver())
        self._subscribers.add(task)
        task.add_done_callback(self._subscribers.discard)

        def unsubscribe() -> None:
            unsubscribed.set()
            # Wakes the task, which then ends. Cancelling it could interrupt the callback.
            reader.offer(self.snapshot, [])
            self._notify()

        return unsubscribe

    def __aiter__(self) -> AsyncIterator[Snapshot]:
        """Yields the current snapshot and then later ones, until the timeline is closed.

        Raises an error if the timeline cannot go on, as when the node leaves the topic.
        """
        return self._snapshots(self._window.reader())

    async def loaded(self) -> Snapshot:
        """Waits until the node has proven the window, or has failed to."""
        return await self._wait_for(lambda: not self.status.loading)

    async def older(self, count: int = 50) -> Snapshot:
        """Adds earlier messages, and waits until the node has proven them or has failed to."""
        return await self._extend("older", count)

    async def newer(self, count: int = 50) -> Snapshot:
        """Like `older`, for a window that does not reach the newest message."""
        return await self._extend("newer", count)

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
            async with aclosing(self._transport.follow(TimelineStream(self._window))) as events:
                async for event in events:
                    self._window.apply(event)
                    self._notify()
        except Exception as error:
            self._window.fail(error)
        finally:
            self._end()

    def _end(self) -> None:
        self._window.close()
        self._transport.closers.discard(self.close)
        self._notify()

    async def _extend(self, side: Literal["older", "newer"], count: int) -> Snapshot:
        page = await self._transport.run(self._window.request_page(side, count))
        return await self._wait_for(lambda: self._window.has_arrived(page))

    async def _snapshots(self, reader: Reader) -> AsyncIterator[Snapshot]:
        while snapshot := await self._next(reader):
            yield snapshot
        if self._window.error is not None:
            raise self._window.error

    async def _next(self, reader: Reader) -> Snapshot | None:
        await self._wait_for(lambda: reader.has_unread() or self._window.has_ended)
        return reader.take()

    async def _wait_for(self, condition: Callable[[], bool]) -> Snapshot:
        while not condition():
            await self._changed.wait()
        return self.snapshot

    def _notify(self) -> None:
        # Wakes the tasks that are waiting now. Later ones wait for the next change.
        self._changed.set()
        self._changed.clear()
