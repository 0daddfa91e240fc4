"""A timeline or a view on values that a thread keeps current."""

import logging
import threading
from collections.abc import Callable, Iterator
from typing import Generic, Self

from .._core.endpoint import Interrupt
from .._core.live import LiveState, Reader, S
from .._core.streams import LiveStream
from .transport import Transport

# A callback may be waiting for the thread that closes its view, so `close` cannot wait forever.
_CALLBACK_TIMEOUT_S = 5

_log = logging.getLogger("osier_client")


class Live(Generic[S]):
    """What timelines and views on values have in common."""

    def __init__(self, transport: Transport, state: LiveState[S]) -> None:
        self._transport = transport
        self._state = state
        # Guards the state and its readers.
        self._changed = threading.Condition()
        self._interrupt = Interrupt()
        self._subscribers: set[threading.Thread] = set()

    def _open(self) -> Self:
        self._transport.closers.add(self.close)
        threading.Thread(target=self._receive, name="osier-timeline", daemon=True).start()
        try:
            self._wait_for(lambda: self._state.has_opened or self._state.has_ended)
        except BaseException:
            self.close()
            raise
        if self._state.error is not None:
            raise self._state.error
        return self

    @property
    def snapshot(self) -> S:
        """The present state. Only subscribers and iterators get a timeline's `live` messages."""
        return self._state.snapshot

    def subscribe(self, callback: Callable[[S], object]) -> Callable[[], None]:
        """Calls back with the current snapshot and after changes, in a thread of its own.

        Returns a function that unsubscribes. An exception in the callback is logged.
        """
        unsubscribed = threading.Event()

        def deliver(reader: Reader[S]) -> None:
            while (snapshot := self._next(reader)) and not unsubscribed.is_set():
                try:
                    callback(snapshot)
                except Exception:
                    _log.exception("a %s's callback failed", self._state.name)
            self._subscribers.discard(threading.current_thread())

        with self._changed:
            reader = self._state.reader()
            thread = threading.Thread(
                target=deliver, args=(reader,), name="osier-subscriber", daemon=True
            )
            self._subscribers.add(thread)
            thread.start()

        def unsubscribe() -> None:
            with self._changed:
                unsubscribed.set()
                # Wakes the thread, which then ends.
                reader.offer(self.snapshot)
                self._changed.notify_all()

        return unsubscribe

    def __iter__(self) -> Iterator[S]:
        """Yields the current snapshot and then later ones, until this is closed.

        Raises an error if it cannot go on, as when the node leaves the topic.
        """
        with self._changed:
            return self._snapshots(self._state.reader())

    def loaded(self) -> S:
        """Waits until the node has proven what is shown, or has failed to."""
        return self._wait_for(lambda: not self._state.is_loading())

    def close(self) -> None:
        """Ends the stream, and lets subscribers finish with the latest snapshot."""
        with self._changed:
            self._state.close()
            self._changed.notify_all()
            subscribers = self._subscribers.copy()
        self._interrupt.trigger()
        self._transport.closers.discard(self.close)
        if threading.current_thread() not in subscribers:
            for thread in subscribers:
                thread.join(_CALLBACK_TIMEOUT_S)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _receive(self) -> None:
        try:
            for event in self._transport.follow(LiveStream(self._state), self._interrupt):
                with self._changed:
                    self._state.apply(event)
                    self._changed.notify_all()
        except Exception as error:
            with self._changed:
                self._state.fail(error)
        finally:
            self.close()

    def _snapshots(self, reader: Reader[S]) -> Iterator[S]:
        while snapshot := self._next(reader):
            yield snapshot
        if self._state.error is not None:
            raise self._state.error

    def _next(self, reader: Reader[S]) -> S | None:
        with self._changed:
            self._changed.wait_for(lambda: reader.has_unread() or self._state.has_ended)
            return reader.take()

    def _wait_for(self, condition: Callable[[], bool]) -> S:
        with self._changed:
            self._changed.wait_for(condition)
            return self.snapshot
