"""What only Python can do to a write. `typescript/test/behaviours` has what all SDKs share."""

import asyncio
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import Node, paused, shown
from osier_client import Osier, OsierError, aio
from osier_client.aio import _writer

# The timer stands for Ctrl-C. The child is forked while a write is under way.
INTERRUPTED_APP = """
import os, signal, sys
from osier_client import Osier
topic = Osier(sys.argv[1]).topic("lobby")
os.kill(int(sys.argv[2]), signal.SIGSTOP)
signal.signal(signal.SIGALRM, signal.default_int_handler)
for text in ("sent", "taken back"):
    try:
        signal.setitimer(signal.ITIMER_REAL, 1)
        topic.publish(text)
    except KeyboardInterrupt:
        pass
if os.fork() == 0:
    os.kill(int(sys.argv[2]), signal.SIGCONT)
    topic.publish("child")
    os._exit(0)
os.wait()
topic.publish("last")
"""


def code_of(result: object) -> str:
    assert isinstance(result, OsierError)
    return result.code


def test_a_cancelled_write_keeps_its_place_or_is_taken_back(node: Node) -> None:
    async def main() -> None:
        async with await aio.Osier.connect(node.data_dir) as osier:
            topic = await osier.topic("lobby")
            with paused(node):
                for text in ("sent", "taken back"):
                    writing = asyncio.create_task(topic.publish(text))
                    await asyncio.sleep(0)
                    writing.cancel()
                    with pytest.raises(asyncio.CancelledError):
                        await writing
            await topic.publish("last")
            assert shown(await topic.messages()) == ["sent", "last"]

    asyncio.run(main())


def test_an_interrupted_write_keeps_its_place_and_a_fork_does_not_wait_for_it(node: Node) -> None:
    command = [sys.executable, "-c", INTERRUPTED_APP, str(node.data_dir), str(node.process.pid)]
    subprocess.run(command, check=True, timeout=120)
    texts = shown(Osier(node.data_dir).topic("lobby").messages())
    assert texts in (["sent", "child", "last"], ["child", "sent", "last"])


def test_close_does_not_wait_for_a_paused_node(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_writer, "CLOSE_WAIT_S", 0.1)

    async def main() -> None:
        osier = await aio.Osier.connect(node.data_dir)
        topic = await osier.topic("lobby")
        with paused(node):
            calls = [topic.publish("sent"), topic.publish("waiting"), osier.close()]
            results = await asyncio.gather(*calls, return_exceptions=True)
        assert [code_of(result) for result in results[:2]] == ["unknown_outcome", "closed"]
        assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(main())


def test_the_queue_of_writes_has_a_limit(tmp_path: Path) -> None:
    async def main() -> None:
        osier = aio.Osier(tmp_path)
        text = "x" * 1024 * 1024
        calls = [osier.publish("lobby", text) for _ in range(257)]
        results = await asyncio.gather(*calls, return_exceptions=True)
        assert [code_of(result) for result in results[-2:]] == ["unreachable", "queue_full"]

    asyncio.run(main())
