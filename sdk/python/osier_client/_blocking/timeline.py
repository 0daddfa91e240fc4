"""A timeline that a thread keeps current."""

import logging
import threading
from collections.abc import Callable, Iterator
from typing import Literal, Self

from .._core.endpoint import Interrupt
from .._core.messages import TimelineMessage
from .._core.streams import TimelineStream
from .._core.window import Reader, Snapshot, TimelineStatus, Window
from .transport import Transport

# A callback may be waiting for the thread that closes the timeline, so `close` cannot wait forever.
_CALLBACK_TIMEOUT_S = 5

_log = logging.getLogger("osier_client")


class Timeline:
    """A live, ordered window on a topic's messages. `TopicHandle.timeline` opens one."""

    def __init__(self, transport: Transport, window: Window) -> None:
        self._transport = transport
        self._window = window
        # Guards the window and its readers.
        self._changed = threading.Condition()
        self._interrupt = Interrupt()
        self._subscribers: set[threading.Thread] = set()

    @classmethod
    def _open(cls, transport: Transport, window: Window) -> Self:
        timeline = cls(transport, window)
        transport.closers.add(timeline.close)
        threading.Thread(target=timeline._receive, name="osier-timeline", daemon=True).start()
        try:
            timeline._wait_for(lambda: window.has_opened or window.has_ended)
        except BaseException:
            timeline.close()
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
        """Calls back with the current snapshot and after changes, in a thread of its own.

        Returns a function that unsubscribes. An exception in the callback is logged.
        """
        unsubscribed = threading.Event()

        def deliver(reader: Reader) -> None:
            while (snapshot := self._next(reader)) and not unsubscribed.is_set():
                try:
                    callback(snapshot)
                except Exception:
                    _log.exception("a timeline's callback failed")
            self._subscribers.discard(threading.current_thread())

        with self._changed:
            reader = self._window.reader()
            thread = threading.Thread(
                target=deliver, args=(reader,), name="osier-subscriber", daemon=True
            )
            self._subscribers.add(thread)
            thread.start()

        def unsubscribe() -> None:
            with self._changed:
                unsubscribed.set()
                # Wakes the thread, which then ends.
                reader.offer(self.snapshot, [])
                self._changed.notify_all()

        return unsubscribe

    def __iter__(self) -> Iterator[Snapshot]:
        """Yields the current snapshot and then later ones, until the timeline is closed.

        Raises an error if the timeline cannot go on, as when the node leaves the topic.
        """
        with self._changed:
            return self._snapshots(self._window.reader())

    def loaded(self) -> Snapshot:
        """Waits until the node has proven the window, or has failed to."""
        return self._wait_for(lambda: not self.status.loading)

    def older(self, count: int = 50) -> Snapshot:
        """Adds earlier messages, and waits until the node has proven them or has failed to."""
        return self._extend("older", count)

    def newer(self, count: int = 50) -> Snapshot:
        """Like `older`, for a window that does not reach the newest message."""
        return self._extend("newer", count)

    def close(self) -> None:
        """Ends the stream, and lets subscribers finish with the latest snapshot."""
        with self._changed:
            self._window.close()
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
            for event in self._transport.follow(TimelineStream(self._window), self._interrupt):
                with self._changed:
                    self._window.apply(event)
                    self._changed.notify_all()
        except Exception as error:
            with self._changed:
                self._window.fail(error)
        finally:
            self.close()

    def _extend(self, side: Literal["older", "newer"], count: int) -> Snapshot:
        page = self._transport.run(self._window.request_page(side, count))
        return self._wait_for(lambda: self._window.has_arrived(page))

    def _snapshots(self, reader: Reader) -> Iterator[Snapshot]:
        while snapshot := self._next(reader):
            yield snapshot
        if self._window.error is not None:
            raise self._window.error

    def _next(self, reader: Reader) -> Snapshot | None:
        with self._changed:
            self._changed.wait_for(lambda: reader.has_unread() or self._window.has_ended)
            return reader.take()

    def _wait_for(self, condition: Callable[[], bool]) -> Snapshot:
        with self._changed:
            self._changed.wait_for(condition)
            return self.snapshot
