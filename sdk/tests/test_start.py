"""Private nodes: how they start, and that they end."""

import json
import os
import select
import signal
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from conftest import LOOPBACK, Node, Start, shown
from osier_client import Osier, OsierError

# The forked child outlives its parent, until the test closes their standard input.
FORKING_APP = """
import os, sys
from osier_client import Osier
Osier.start(sys.argv[1], listen_p2p="127.0.0.1:0")
if os.fork() == 0:
    print("ready", flush=True)
sys.stdin.read()
"""


def run_file(data_dir: Path) -> dict[str, object]:
    return dict(json.loads((data_dir / "run.json").read_text()))


def pid_of(data_dir: Path) -> int:
    return int(str(run_file(data_dir)["pid"]))


def test_a_node_keeps_its_id_and_history(start: Start) -> None:
    with start("node") as node:
        node.create_topic("notes").publish("hello")
        assert Osier.connect(node.data_dir).id == Osier(node.data_dir).id == node.id
    with pytest.raises(OsierError, match="is closed"):
        node.topics()
    again = start("node")
    assert again.id == node.id
    assert shown(again.topic("notes").messages()) == ["hello"]


def test_a_node_ignores_the_users_settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("OSIER_LISTEN_RELAY", LOOPBACK)
    Path("osier.toml").write_text("not TOML")
    with Osier.start("~/data", listen_p2p=LOOPBACK) as node:
        assert node.data_dir == tmp_path / "data"
        assert run_file(node.data_dir).get("relay") is None
        assert str(run_file(node.data_dir)["api"]).startswith("127.0.0.1:")


def test_settings_apply_and_a_misspelled_one_is_refused(tmp_path: Path) -> None:
    settings = {"limits.streams_max": 1, "discovery": {"relays": [], "dns": False}}
    with Osier.start(tmp_path / "node", listen_p2p=LOOPBACK, settings=settings) as node:
        topic = node.create_topic("notes")
        stream = topic.follow()
        next(stream)
        with pytest.raises(OsierError, match="too many"):
            next(topic.follow())
    with pytest.raises(OsierError, match=r"limits\.streams_max"):
        Osier.start(tmp_path / "node", listen_p2p=LOOPBACK, settings={"limits.stream_max": 1})


def test_a_directory_in_use_is_refused(start: Start) -> None:
    first = start("node")
    with pytest.raises(OsierError, match=r"(?s)cannot start a node on .*another osier is using it"):
        start("node")
    assert first.create_topic("notes").publish("still running").hash


def test_a_missing_binary_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(OsierError, match="absent is not an executable file"):
        Osier.start(tmp_path, binary=tmp_path / "absent")
    monkeypatch.delenv("OSIER_BIN")
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(OsierError, match="neither in this package nor on PATH"):
        Osier.start(tmp_path)


def test_a_node_that_was_killed_is_reported(start: Start) -> None:
    node = start("node")
    process = os.pidfd_open(pid_of(node.data_dir))
    signal.pidfd_send_signal(process, signal.SIGKILL)
    select.select([process], [], [])
    os.close(process)
    with pytest.raises(OsierError, match="killed by signal 9"):
        node.topics()


def test_a_node_ends_when_its_parent_is_killed(tmp_path: Path) -> None:
    command = [sys.executable, "-c", FORKING_APP, str(tmp_path)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as app:
        assert app.stdout and app.stdout.readline() == b"ready\n"
        process = os.pidfd_open(pid_of(tmp_path))
        app.kill()
        has_ended, _, _ = select.select([process], [], [], 60)
        if not has_ended:
            signal.pidfd_send_signal(process, signal.SIGKILL)
        os.close(process)
    assert has_ended
    assert not (tmp_path / "run.json").exists(), "the node did not stop cleanly"


def test_closing_a_connection_ends_its_streams_but_not_the_node(node: Node, tmp_path: Path) -> None:
    with pytest.raises(OsierError, match="osier run"):
        Osier.connect(tmp_path)
    osier = Osier.connect(node.data_dir)
    stream = osier.follow("lobby")
    next(stream)
    closer = threading.Thread(target=osier.close)
    closer.start()
    assert "disconnected" not in [message["type"] for message in stream]
    closer.join()
    assert Osier.connect(node.data_dir).id == osier.id


@pytest.mark.skipif(not Path("/proc/net/tcp").exists(), reason="only Linux lists its sockets there")
def test_calls_leave_no_ports_in_time_wait(start: Start) -> None:
    node = start("node")
    port = int(json.loads((node.data_dir / "run.json").read_text())["api"].rpartition(":")[2])
    for _ in range(100):
        node.topics()
    sockets = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()]
    assert sum(it[2].endswith(f":{port:04X}") and it[3] == "06" for it in sockets) < 10
