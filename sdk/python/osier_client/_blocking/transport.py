"""Runs calls and streams with blocking I/O."""

import json
import time
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from typing import Any

import httpx
from httpx_sse import EventSource

from .._core.endpoint import (
    CLIENT_OPTIONS,
    TRANSPORT_OPTIONS,
    Endpoint,
    Interrupt,
    expect_keep_alives,
    refusal,
)
from .._core.error import OsierError
from .._core.steps import Pause, Request, Steps, T
from .._core.streams import RETRY_S, Stream
from .writer import Writer


class Transport:
    def __init__(self, endpoint: Endpoint) -> None:
        self.endpoint = endpoint
        transport = httpx.HTTPTransport(**TRANSPORT_OPTIONS)
        self._http = httpx.Client(transport=transport, **CLIENT_OPTIONS)
        self.writer = Writer(self.run)
        # The method `close` of each open timeline and replay.
        self.closers: set[Callable[[], None]] = set()

    def run(self, steps: Steps[T]) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = self._perform(step)
                except OsierError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as stop:
            value: T = stop.value
            return value

    def follow(
        self, stream: Stream, interrupt: Interrupt | None = None
    ) -> Generator[Any, None, None]:
        """Yields events and reconnects, until it is interrupted or the client is closed."""
        interrupt = interrupt or Interrupt()
        with self.endpoint.interrupt_on_close(interrupt):
            while not interrupt.event.is_set():
                failure = None
                try:
                    with self._request(Request("GET", stream.route())) as response:
                        interrupt.attach(response)
                        expect_keep_alives(response)
                        for event in EventSource(response).iter_sse():
                            # Events that were read ahead must not outlast the stream.
                            if interrupt.event.is_set():
                                break
                            # A keep-alive arrives as an event without data.
                            if event.data:
                                yield from stream.receive(event.json())
                except OsierError as error:
                    failure = error
                if interrupt.event.is_set():
                    return
                disconnected = stream.lose(failure)
                if disconnected is not None:
                    yield disconnected
                interrupt.event.wait(RETRY_S)

    def close(self) -> None:
        # Subscribers may still make calls while they handle their last snapshot.
        for close in self.closers.copy():
            close()
        try:
            self.writer.close()
        finally:
            self.endpoint.close()

    def _perform(self, step: Request | Pause) -> Any:
        if isinstance(step, Pause):
            time.sleep(step.seconds)
            return None
        with self._request(step) as response:
            return json.loads(response.read())

    @contextmanager
    def _request(self, request: Request) -> Iterator[httpx.Response]:
        try:
            with self._http.stream(**self.endpoint.arguments(request)) as response:
                if not response.is_success:
                    raise refusal(response.status_code, response.read())
                yield response
        except httpx.TransportError as error:
            raise self.endpoint.lost(request, error) from error
