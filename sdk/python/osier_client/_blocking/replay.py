"""A replay that a thread feeds."""

import logging
import threading
from collections.abc import Callable
from contextlib import closing
from typing import Self

from .._core.endpoint import Interrupt
from .._core.error import OsierError, closed
from .._core.messages import ReplayMessage
from .._core.replay import ReplayState, ReplayStatus
from .transport import Transport

# A callback may be waiting for the thread that closes the replay, so `close` cannot wait forever.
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
        # Guards the state.
        self._changed = threading.Condition()
        self._interrupt = Interrupt()
        self._thread = threading.Thread(target=self._run, name="osier-replay", daemon=True)
        transport.closers.add(self.close)
        self._thread.start()

    @property
    def status(self) -> ReplayStatus:
        return self._state.status

    def complete(self) -> None:
        """Waits until the callback has had the whole history. Fails if the replay ends first."""
        with self._changed:
            self._changed.wait_for(self._state.is_settled)

    def close(self) -> None:
        """Ends the calls. If `complete` is still waiting, it fails with the code "closed"."""
        self._end(closed("the replay"))
        self._interrupt.trigger()
        if threading.current_thread() is not self._thread:
            self._thread.join(_CALLBACK_TIMEOUT_S)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _run(self) -> None:
        try:
            self._report()
            self._read()
            self._end(closed())
        except Exception as error:
            if self._state.was_complete and not isinstance(error, OsierError):
                # The callback's bug must be seen, and `complete` cannot report it any more.
                _log.exception("a replay's callback failed")
            self._end(error)
        self._report()

    def _read(self) -> None:
        with closing(self._transport.follow(self._state, self._interrupt)) as events:
            for event in events:
                with self._changed:
                    if self.status.error is not None:
                        break
                    message = self._state.apply(event)
                    self._changed.notify_all()
                if message is not None:
                    self._callback(message)
                self._report()

    def _end(self, error: Exception) -> None:
        with self._changed:
            self._state.end(error)
            self._changed.notify_all()
        self._transport.closers.discard(self.close)

    def _report(self) -> None:
        status = self.status
        if self._on_status is None or status == self._reported:
            return
        self._reported = status
        try:
            self._on_status(status)
        except Exception:
            _log.exception("a replay's on_status failed")
