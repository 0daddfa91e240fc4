"""The Python package against a running node."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import Node
from osier_client import Disconnected, Message, Osier, OsierError, texts
from osier_client.schema import EntryMessage


def next_entry(stream: Iterator[Message | Disconnected]) -> EntryMessage:
    return next(message for message in stream if message["type"] == "entry")


def test_names_text_and_bytes_arrive_unchanged(node: Node) -> None:
    name, text = "a/b ?#ü", "one\n\ndata: two\u2028🌿"
    node.run("topic", "new", name)
    osier = Osier(node.data_dir)
    assert name in [topic["name"] for topic in osier.topics()]
    hashes = osier.publish(name, text, b"\xff")
    stream = osier.follow(name)
    first, second = next_entry(stream)["entry"], next_entry(stream)["entry"]
    assert [first["hash"], second["hash"]] == hashes
    assert (texts(first), second["items"]) == ([text], [{"base64": "/w=="}])


def test_a_subject_must_be_text(node: Node) -> None:
    topic = Osier(node.data_dir).topic("lobby")
    with pytest.raises(TypeError, match="`subject` takes a hash, a mark or a name, not NoneType"):
        topic.set(None, "key", "value")  # type: ignore[arg-type]


def test_texts_returns_only_messages(node: Node, tmp_path: Path) -> None:
    osier = Osier(node.data_dir)
    absent = Node(tmp_path / "absent").run("topic", "new", "photos", "--json")
    node.run("grant", "lobby", json.loads(absent)["owner"])
    node.run("moderate", "ban", "key", "ab" * 32)
    osier.publish("lobby", "hello")
    stream = osier.follow("lobby")
    entries = [next_entry(stream)["entry"] for _ in range(3)]
    assert {entry["kind"]: texts(entry) for entry in entries} == {2: [], 86: [], 0: ["hello"]}


def test_status_says_why_a_topic_is_incomplete(node: Node, tmp_path: Path) -> None:
    node.run("topic", "join", Node(tmp_path / "absent").run("topic", "new", "photos"))
    osier = Osier(node.data_dir)
    assert osier.status("lobby")["complete"]
    status = osier.status("photos")
    assert not status["complete"]
    assert status["details"].startswith(("Waiting for", "No trusted provider"))
    assert status["complete_until"] is None
    assert osier.status("lobby")["complete_until"]


def test_a_recovering_node_writes_only_when_forced(node: Node, tmp_path: Path) -> None:
    absent = Node(tmp_path / "absent").run("topic", "new", "photos", "--json")
    node.run("grant", "lobby", json.loads(absent)["owner"])
    backup = str(tmp_path / "backup")
    node.run("backup", backup)
    node.kill()
    node.run("restore", backup, "--replace")
    node.start()
    osier = Osier(node.data_dir)
    assert osier.status("lobby")["recovering"]
    with pytest.raises(OsierError) as refusal:
        osier.publish("lobby", "hello")
    assert (refusal.value.status, refusal.value.code) == (503, "recovering")
    assert len(osier.publish("lobby", "hello", force=True)) == 1


def test_follow_resumes_after_a_crash_and_from_a_position(node: Node) -> None:
    osier = Osier(node.data_dir)
    osier.publish("lobby", "one")
    stream = osier.follow("lobby")
    position = next_entry(stream)["position"]
    node.kill()
    assert any(message["type"] == "disconnected" for message in stream)
    node.start()
    osier.publish("lobby", "two")
    assert texts(next_entry(stream)["entry"]) == ["two"]
    assert texts(next_entry(osier.follow("lobby", position))["entry"]) == ["two"]


def test_follow_says_to_start_over_after_a_restore(node: Node, tmp_path: Path) -> None:
    osier = Osier(node.data_dir)
    node.run("backup", str(tmp_path / "backup"))
    osier.publish("lobby", "lost")
    stream = osier.follow("lobby")
    next_entry(stream)
    node.kill()
    node.run("restore", str(tmp_path / "backup"), "--replace")
    node.start()
    osier.publish("lobby", "one", "two", force=True)
    with pytest.raises(OsierError) as refused:
        next_entry(stream)
    assert refused.value.code == "start_over"


def test_errors_say_what_to_do(node: Node, tmp_path: Path) -> None:
    with pytest.raises(OsierError, match='did you mean "lobby"'):
        next(Osier(node.data_dir).follow("loby"))
    with pytest.raises(OsierError, match="osier run"):
        next(Osier(tmp_path).follow("lobby"))


def test_the_example_shows_a_topic(node: Node) -> None:
    Osier(node.data_dir).publish("lobby", "hello")
    command = [sys.executable, "-u", str(Path(__file__).parents[1] / "python/example.py")]
    env = {**os.environ, "OSIER_DATA_DIR": str(node.data_dir)}
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, text=True) as app:
        try:
            assert app.stdout
            assert next(app.stdout) == "complete\n"
            assert next(app.stdout).endswith(": 'hello'\n")
        finally:
            app.kill()
