"""Timelines and messages, mostly with the blocking SDK."""

import asyncio
from queue import Queue

import pytest
from conftest import Node, Start, numbers, paused, shown, until_shown
from osier_client import Osier, OsierError, Snapshot, aio


def test_a_member_pages_back_to_the_first_message(start: Start) -> None:
    owner = start("owner")
    ticket = owner.create_topic("general").ticket()
    owner.publish("general", *numbers(0, 120))
    view = start("member").join_topic(ticket).timeline(newest=50)
    assert until_shown(view, numbers(70, 120)).status.has_older
    assert shown(view.older(50)) == numbers(20, 120)
    assert shown(view.older(50)) == numbers(0, 120)
    assert view.status.proven and not view.status.has_older


def test_a_window_around_a_message_pages_forward(start: Start) -> None:
    node = start("node")
    topic = node.create_topic("general")
    hashes = node.publish("general", *numbers(0, 100))
    with topic.timeline(around=hashes[50], size=5) as view:
        before = shown(view.loaded())
        assert before[0] == "45" and "54" in before and view.status.has_newer
        assert shown(view.newer(10)) == numbers(45, 55 + len(before))
        assert shown(view.newer(100)) == numbers(45, 100)
        assert not view.status.has_newer
    assert not view.status.proven
    with pytest.raises(OsierError, match="closed"):
        view.older()
    assert shown(topic.messages(3, before=hashes[50])) == numbers(47, 50)
    assert shown(topic.messages(3, after=view.messages[0].mark)) == numbers(46, 49)


def test_a_message_is_live_once_and_can_be_retracted(start: Start) -> None:
    owner = start("owner")
    topic = owner.create_topic("general")
    first = topic.publish("first")
    member = start("member").join_topic(topic.ticket())
    view = member.timeline()
    until_shown(view, ["first"])
    next(event for event in member.follow() if member.status()["complete"])
    snapshots = iter(view)
    sent = topic.publish("second")
    live = next(snapshot.live for snapshot in snapshots if snapshot.live)
    assert [(message.hash, message.author) for message in live] == [(sent.hash, owner.id)]

    with pytest.raises(OsierError) as refusal:
        member.retract(first.hash)
    assert refusal.value.status == 400
    topic.retract(sent.hash)
    until_shown(view, ["first", "retracted"])
    assert next(snapshots).live == ()
    for message in view.messages[1], member.message(sent.hash):
        assert message and (message.text, message.bytes) == (None, None)
        assert message.removed == "retracted"


def test_a_slow_reader_gets_every_live_message_but_no_retracted_text(start: Start) -> None:
    topic = start("owner").create_topic("general")
    member = start("member").join_topic(topic.ticket())
    next(event for event in member.follow() if member.status()["complete"])
    view = member.timeline()
    slow = iter(view)
    secret = topic.publish("secret")
    until_shown(view, ["secret"])
    topic.publish("second")
    topic.retract(secret.hash)
    until_shown(view, ["retracted", "second"])
    assert [message.text for message in next(slow).live] == [None, "second"]


def test_a_message_is_found_by_its_hash(start: Start) -> None:
    topic = start("node").create_topic("general")
    text = topic.message(topic.publish("🌿").hash)
    assert text and (text.text, text.bytes, text.removed) == ("🌿", "🌿".encode(), None)
    binary = topic.message(topic.publish(b"\xff").hash)
    assert binary and (binary.text, binary.bytes) == (None, b"\xff")
    assert topic.message("0" * 64) is None
    topic.leave(delete_history=True)
    with pytest.raises(OsierError, match="no topic"):
        topic.message(text.hash)


def test_a_callback_may_fail_and_may_call_the_timeline(
    start: Start, caplog: pytest.LogCaptureFixture
) -> None:
    node = start("node")
    topic = node.create_topic("general")
    node.publish("general", *numbers(0, 6))
    view = topic.timeline(newest=2)

    def scroll_up(snapshot: Snapshot) -> None:
        if snapshot.status.has_older:
            view.older(2)
            raise RuntimeError("a bug in the app")

    view.subscribe(scroll_up)
    until_shown(view, numbers(0, 6))
    seen: Queue[Snapshot] = Queue()
    unsubscribe = view.subscribe(seen.put)
    assert shown(seen.get()) == numbers(0, 6)
    unsubscribe()
    topic.publish("unseen")
    next(snapshot for snapshot in view if "unseen" in shown(snapshot))
    view.close()
    assert all("unseen" not in shown(snapshot) for snapshot in seen.queue)
    assert "a bug in the app" in caplog.text


def test_a_timeline_says_why_it_is_not_proven(start: Start) -> None:
    with start("owner") as owner:
        ticket = owner.create_topic("general").ticket()
    status = start("member").join_topic(ticket).timeline().loaded().status
    assert not status.proven and not status.complete
    assert status.reason and status.incomplete_reason


@pytest.mark.parametrize("is_around", [False, True])
def test_a_timeline_is_not_proven_while_its_node_is_away(node: Node, is_around: bool) -> None:
    with Osier.connect(node.data_dir) as osier:
        hashes = osier.publish("lobby", *numbers(0, 100))
        topic = osier.topic("lobby")
        view = topic.timeline(around=hashes[50], size=5) if is_around else topic.timeline(newest=5)
        view.loaded()
        before = shown(view.older(20))
        assert view.status.proven and view.status.complete
        node.kill()
        lost = next(snapshot for snapshot in view if not snapshot.status.proven)
        assert shown(lost) == before and not lost.status.complete
        assert str(lost.status.reason).startswith("Reconnecting: cannot reach a node")
        with pytest.raises(OsierError, match="Reconnecting"):
            view.older()
        node.start()
        back = next(snapshot for snapshot in view if snapshot.status.proven)
        assert set(before) <= set(shown(back))
        assert len(view.older(5).messages) == len(back.messages) + 5


def test_a_timeline_ends_when_its_topic_is_left(start: Start) -> None:
    topic = start("node").create_topic("general")
    view = topic.timeline()
    topic.leave(delete_history=True)
    with pytest.raises(OsierError, match="no topic"):
        list(view)
    assert not view.status.proven and "no topic" in str(view.status.reason)


def test_a_wrong_window_is_refused_at_once(start: Start) -> None:
    topic = start("node").create_topic("general")
    with pytest.raises(OsierError) as refusal:
        topic.timeline(newest=0)
    assert refusal.value.status == 400
    with pytest.raises(OsierError):
        topic.timeline(around="nonsense")
    with pytest.raises(ValueError, match="not both"):
        topic.timeline(newest=1, around="0" * 64)


def test_a_message_is_pending_until_an_archive_has_it(start: Start) -> None:
    owner = start("owner")
    topic = start("member").join_topic(owner.create_topic("general").ticket())
    view = topic.timeline()
    until_shown(view, [])
    snapshots = iter(view)
    topic.publish("first")
    next(now for now in snapshots if [message.pending for message in now.messages] == [False])
    assert topic.status()["pending"] == 0

    owner.close()
    topic.publish("second")
    both = next(snapshot for snapshot in snapshots if len(snapshot.messages) == 2)
    assert [message.pending for message in both.messages] == [False, True]
    assert topic.status()["pending"] == 1


def test_a_paused_node_proves_nothing_long_before_a_call_fails(node: Node) -> None:
    async def main() -> None:
        async with await aio.Osier.connect(node.data_dir) as osier:
            view = await (await osier.topic("lobby")).timeline()
            with Osier(node.data_dir).topic("lobby").timeline() as blocking:
                assert (await view.loaded()).status.proven and blocking.loaded().status.proven
                with paused(node):
                    await asyncio.sleep(25)
                    for status in view.status, blocking.status:
                        assert not status.proven and "paused" in str(status.reason)

    asyncio.run(main())
