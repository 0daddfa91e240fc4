"""Runs calls and streams with asyncio."""

import asyncio
import json
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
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
from ._writer import Writer


class Transport:
    def __init__(self, endpoint: Endpoint) -> None:
        self.endpoint = endpoint
        transport = httpx.AsyncHTTPTransport(**TRANSPORT_OPTIONS)
        self._http = httpx.AsyncClient(transport=transport, **CLIENT_OPTIONS)
        self.writer = Writer(self.run)
        # The method `close` of each open timeline and replay.
        self.closers: set[Callable[[], Awaitable[None]]] = set()

    async def run(self, steps: Steps[T]) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = await self._perform(step)
                except OsierError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as stop:
            value: T = stop.value
            return value

    async def follow(
        self, stream: Stream, interrupt: Interrupt | None = None
    ) -> AsyncGenerator[Any, None]:
        """Yields events and reconnects, until it is interrupted or the client is closed."""
        interrupt = interrupt or Interrupt()
        with self.endpoint.interrupt_on_close(interrupt):
            while not interrupt.event.is_set():
                failure = None
                try:
                    async with self._request(Request("GET", stream.route())) as response:
                        interrupt.attach(response)
                        expect_keep_alives(response)
                        async for event in EventSource(response).aiter_sse():
                            # Events that were read ahead must not outlast the stream.
                            if interrupt.event.is_set():
                                break
                            # A keep-alive arrives as an event without data.
                            if event.data:
                                for received in stream.receive(event.json()):
                                    yield received
                except OsierError as error:
                    failure = error
                if interrupt.event.is_set():
                    return
                disconnected = stream.lose(failure)
                if disconnected is not None:
                    yield disconnected
                await asyncio.sleep(RETRY_S)

    async def close(self) -> None:
        # Subscribers may still make calls while they handle their last snapshot.
        for close in self.closers.copy():
            await close()
        try:
            await self.writer.close()
        finally:
            self.endpoint.close()

    async def _perform(self, step: Request | Pause) -> Any:
        if isinstance(step, Pause):
            await asyncio.sleep(step.seconds)
            return None
        async with self._request(step) as response:
            return json.loads(await response.aread())

    @asynccontextmanager
    async def _request(self, request: Request) -> AsyncIterator[httpx.Response]:
        try:
            async with self._http.stream(**self.endpoint.arguments(request)) as response:
                if not response.is_success:
                    raise refusal(response.status_code, await response.aread())
                yield response
        except httpx.TransportError as error:
            raise self.endpoint.lost(request, error) from error
