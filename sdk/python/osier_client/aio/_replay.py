"""A replay that a task feeds."""

import asyncio
import inspect
import logging
from collections.abc import Callable
from contextlib import aclosing
from typing import Self

from .._core.endpoint import Interrupt
from .._core.error import OsierError, closed
from .._core.messages import ReplayMessage
from .._core.replay import ReplayState, ReplayStatus
from ._transport import Transport

# A callback may be waiting for the task that closes the replay, so `close` cannot wait forever.
_CALLBACK_TIMEOUT_S = 5

_log = logging.getLogger("osier_client")


class Replay:
    """Passes a topic's whole history to a callback, and then its new messages, until closed."""

    def __init__(
        self,
        transport: Transport,
        state: ReplayState,
        callback: Callable[[ReplayMessage], object],
        on_status: Callable[[ReplayStatus], object] | None,
    ) -> None:
        self._transport = transport
        self._state = state
        self._callback = callback
        self._on_status = on_status
        self._reported: ReplayStatus | None = None
        self._settled = asyncio.Event()
        self._interrupt = Interrupt()
        self._task = asyncio.create_task(self._run())
        transport.closers.add(self.close)

    @property
    def status(self) -> ReplayStatus:
        return self._state.status

    async def complete(self) -> None:
        """Waits until the callback has had the whole history. Fails if the replay ends first."""
        while not self._state.is_settled():
            await self._settled.wait()

    async def close(self) -> None:
        """Ends the calls. If `complete` is still waiting, it fails with the code "closed"."""
        self._end(closed("the replay"))
        # Cancelling the task could interrupt the callback.
        self._interrupt.trigger()
        if asyncio.current_task() is not self._task:
            await asyncio.wait({self._task}, timeout=_CALLBACK_TIMEOUT_S)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _run(self) -> None:
        try:
            await self._report()
            await self._read()
        except Exception as error:
            if self._state.was_complete and not isinstance(error, OsierError):
                # The callback's bug must be seen, and `complete` cannot report it any more.
                _log.exception("a replay's callback failed")
            self._end(error)
        finally:
            self._end(closed())
        await self._report()

    async def _read(self) -> None:
        async with aclosing(self._transport.follow(self._state, self._interrupt)) as events:
            async for event in events:
                if self.status.error is not None:
                    break
                message = self._state.apply(event)
                if self._state.was_complete:
                    self._settled.set()
                if message is not None:
                    await _finished(self._callback(message))
                await self._report()

    def _end(self, error: Exception) -> None:
        self._state.end(error)
        self._settled.set()
        self._transport.closers.discard(self.close)

    async def _report(self) -> None:
        status = self.status
        if self._on_status is None or status == self._reported:
            return
        self._reported = status
        try:
            await _finished(self._on_status(status))
        except Exception:
            _log.exception("a replay's on_status failed")


async def _finished(result: object) -> None:
    """A callback may be a coroutine function."""
    if inspect.isawaitable(result):
        await result
