"""Real nodes on loopback."""

import json
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TypeAlias

import pytest
from osier_client import Osier, Snapshot, Timeline

LOOPBACK = "127.0.0.1:0"

Start: TypeAlias = Callable[[str], Osier]


class Node:
    def __init__(self, data_dir: Path) -> None:
        self.data_dir = data_dir

    def command(self, *args: str) -> list[str]:
        return [os.environ["OSIER_BIN"], *args, "--data-dir", str(self.data_dir)]

    def run(self, *args: str) -> str:
        return subprocess.check_output(self.command(*args), text=True, timeout=60).strip()

    def start(self) -> None:
        run_file = self.data_dir / "run.json"
        run_file.unlink(missing_ok=True)
        listen = ["--listen-p2p=127.0.0.1:0", "--listen-api=127.0.0.1:0", "--listen-relay=off"]
        self.process = subprocess.Popen(self.command("run", *listen))
        deadline = time.monotonic() + 60
        while not run_file.exists():
            assert self.process.poll() is None and time.monotonic() < deadline
            time.sleep(0.05)
        self.url = f"http://{json.loads(run_file.read_text())['api']}"

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    node = Node(tmp_path / "node")
    try:
        node.start()
        yield node
    finally:
        node.kill()


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Start]:
    """Starts a private node. The same name gives the same data directory."""
    with ExitStack() as nodes:
        yield lambda name: nodes.enter_context(Osier.start(tmp_path / name, listen_p2p=LOOPBACK))


def shown(snapshot: Snapshot) -> list[str | None]:
    return [message.removed or message.text for message in snapshot.messages]


def until_shown(view: Timeline, expected: list[str]) -> Snapshot:
    """Waits until the window is proven and has exactly these messages."""
    for snapshot in view:
        # Pytest shows this if the test times out.
        print(shown(snapshot), snapshot.status)
        if snapshot.status.proven and shown(snapshot) == expected:
            return snapshot
    raise AssertionError("the timeline was closed")


def numbers(first: int, end: int) -> list[str]:
    return [str(number) for number in range(first, end)]


@contextmanager
def paused(node: Node) -> Iterator[None]:
    node.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.process.send_signal(signal.SIGCONT)
