"""Makes the calls of the common behaviours on a Python client: python driver.py blocking|asyncio

The behaviours are in `typescript/test/behaviours`, where `subject.ts` explains the commands. Each
line of the input has an array of them, and each line of the output an array of replies.
"""

import asyncio
import inspect
import json
import re
import sys
import threading
import time
from collections.abc import AsyncGenerator, Generator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, is_dataclass
from typing import Any

import osier_client
from osier_client import (
    OsierError,
    ReplayMessage,
    ReplayStatus,
    Snapshot,
    TopicMessage,
    Value,
    ValuesSnapshot,
    aio,
)
from osier_client._core.queue import Job, Write, WriteQueue

# So many blocking calls wait at once.
THREADS_MAX = 200

WRITES = ("publish", "retract", "retractAll", "set")


class Recorder:
    """A replay, and what it has passed on. Its callback raises an error at the text `fail_at`."""

    def __init__(self, topic: Any, fail_at: str | None = None) -> None:
        self._fail_at = fail_at
        self._seen: list[str] = []
        self._statuses: list[ReplayStatus] = []
        self._replay = topic.replay(self._receive, on_status=self._statuses.append)
        self.close = self._replay.close

    def _receive(self, message: ReplayMessage) -> Any:
        # `complete` must wait for a callback that takes its time.
        if message.text == "slow":
            time.sleep(0.1)
        self._keep(message)

    def _keep(self, message: ReplayMessage) -> None:
        if message.text == self._fail_at:
            raise RuntimeError(f"the app fails at {message.text}")
        self._seen.append(message.bytes.decode())

    def complete(self) -> Any:
        self._replay.complete()
        return self.seen()

    def seen(self) -> list[str]:
        return list(self._seen)

    def statuses(self) -> list[ReplayStatus]:
        return list(self._statuses)

    def status(self) -> Any:
        return self._replay.status

    def error_code(self) -> str | None:
        return getattr(self._replay.status.error, "code", None)


class AsyncRecorder(Recorder):
    async def _receive(self, message: ReplayMessage) -> None:
        if message.text == "slow":
            await asyncio.sleep(0.1)
        self._keep(message)

    async def complete(self) -> list[str]:
        await self._replay.complete()
        return self.seen()


class Driver:
    def __init__(self, open: Any, record: Any) -> None:
        self.open = open
        self.record = record
        self._objects: list[Any] = [self]
        self._lock = threading.Lock()

    def contents(self, **entry: Any) -> list[bytes]:
        return osier_client.contents(entry)  # type: ignore[arg-type]

    def read(self, line: str) -> Any:
        return json.loads(line, object_hook=self._revive)

    def call(self, command: Any) -> Any:
        """An object at the end of the arguments stands for keyword arguments."""
        target = self._objects[command["on"]]
        if isinstance(target, Generator):
            return {"value": next(target, None)}
        if isinstance(target, AsyncGenerator):
            return next_event(target)
        args = command["args"]
        options = args.pop() if args and isinstance(args[-1], dict) else {}
        keywords = {snake_case(name): value for name, value in options.items()}
        return getattr(target, snake_case(command["method"]))(*args, **keywords)

    def answer(self, command: Any, value: object) -> None:
        reply = {"id": command["id"], "value": value}
        if isinstance(value, Exception):
            error = {"message": str(value), "code": "app", "status": None}
            if isinstance(value, OsierError):
                error |= {"code": value.code, "status": value.status}  # type: ignore[dict-item]
            reply = {"id": command["id"], "error": error}
        with self._lock:
            print(json.dumps([reply], default=self._replace), flush=True)

    def _revive(self, value: dict[str, Any]) -> Any:
        if "$ref" in value:
            return self._objects[value["$ref"]]
        return bytes(value["$bytes"]) if "$bytes" in value else value

    def _replace(self, value: Any) -> Any:
        if isinstance(value, bytes):
            return list(value)
        if isinstance(value, TopicMessage | Value):
            return {**vars(value), "text": value.text, "person": value.person}
        if isinstance(value, ReplayStatus):
            return {name: getattr(value, name) for name in ("complete", "code", "text", "details")}
        if isinstance(value, Snapshot | ValuesSnapshot):
            return vars(value)
        if is_dataclass(value) and not isinstance(value, type):
            return asdict(value)
        self._objects.append(value)
        fields = {name: getattr(value, name, None) for name in ("id", "name")}
        return {"$object": len(self._objects) - 1, **fields}


async def next_event(stream: AsyncGenerator[Any, None]) -> Any:
    return {"value": await anext(stream, None)}


def snake_case(name: str) -> str:
    return re.sub("[A-Z]", lambda capital: f"_{capital[0].lower()}", name)


def run_blocking() -> None:
    """Each call has a thread. The next one is made once a write has reached the client's queue."""
    driver = Driver(osier_client.Osier.connect, Recorder)
    current = threading.local()
    add = WriteQueue.add

    def add_and_tell(self: WriteQueue, write: Write) -> list[Job]:
        try:
            return add(self, write)
        finally:
            current.has_begun.set()

    WriteQueue.add = add_and_tell  # type: ignore[method-assign]

    def perform(command: Any, has_begun: threading.Event) -> None:
        current.has_begun = has_begun
        try:
            value = driver.call(command)
        except Exception as error:
            value = error
        has_begun.set()
        driver.answer(command, value)

    threads = ThreadPoolExecutor(THREADS_MAX)
    for line in sys.stdin:
        for command in driver.read(line):
            has_begun = threading.Event()
            threads.submit(perform, command, has_begun)
            if command["method"] in WRITES:
                has_begun.wait()


async def run_asyncio() -> None:
    driver = Driver(aio.Osier.connect, AsyncRecorder)

    async def perform(command: Any) -> None:
        try:
            value = driver.call(command)
            if inspect.isawaitable(value):
                value = await value
        except Exception as error:
            value = error
        driver.answer(command, value)

    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            for command in driver.read(line):
                tasks.create_task(perform(command))


if __name__ == "__main__":
    if sys.argv[1] == "asyncio":
        asyncio.run(run_asyncio())
    else:
        run_blocking()
