"""Spaces, grants and ephemeral items, with the blocking SDK."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import Start, shown, until_shown
from osier_client import OsierError, SpaceHandle, TopicHandle, texts


def until_complete(space: SpaceHandle, topics: int) -> None:
    for event in space.follow(messages=False):
        if event["type"] == "state" and event["complete"] and len(event["topics"]) == topics:
            return


def until_may_write(topic: TopicHandle, expected: bool) -> None:
    deadline = time.monotonic() + 60
    while topic.info()["may_write"] != expected:
        assert time.monotonic() < deadline
        time.sleep(0.02)


def test_a_newcomer_joins_through_an_archive_that_was_granted_once(start: Start) -> None:
    names = [f"channel-{number:02}" for number in range(20)]
    archive = start("archive")
    with start("owner") as owner:
        club = owner.create_space("club")
        assert club.grant(archive.id, "archive")
        for name in names:
            club.create_topic(name).publish(f"hello, {name}")
        kept = archive.join_space(club.ticket(), role="archive")
        until_complete(kept, len(names))
    assert kept.status()["role"] == "archive"

    server = start("newcomer").join_space(kept.ticket())
    assert [topic.name for topic in server.topics()] == names
    until_complete(server, len(names))
    for topic in server.topics():
        assert shown(topic.messages()) == [f"hello, {topic.name}"]


def test_one_stream_follows_a_later_topic(start: Start) -> None:
    club = start("owner").create_space("club")
    server = start("member").join_space(club.ticket())
    stream = server.follow()
    assert next(stream)["type"] == "state"
    later = club.create_topic("later")
    later.publish("hello")
    event = next(event for event in stream if event["type"] == "entry")
    assert (event["topic"], event["name"], texts(event["entry"])) == (later.id, "later", ["hello"])
    assert server.topic("later").id == server.topic(later.id).id == later.id
    with pytest.raises(OsierError, match="no topic 'lobby'; it lists 'later'"):
        server.topic("lobby")


@pytest.mark.parametrize("on_space", [True, False])
def test_a_writer_writes_until_it_is_revoked(start: Start, on_space: bool) -> None:
    club = start("owner").create_space("club")
    news = club.create_topic("news", writing="granted")
    member = start("member")
    channel = member.join_space(club.ticket()).topic("news")
    with pytest.raises(OsierError):
        channel.publish("too early")
    granter = club if on_space else news
    assert granter.grant(member.id, "writer")
    until_may_write(channel, True)
    channel.publish("hello")
    until_shown(news.timeline(), ["hello"])
    assert "read" in granter.revoke(member.id)
    until_may_write(channel, False)


def test_joining_fails_with_the_nodes_reason_and_can_be_repeated(start: Start) -> None:
    with start("owner") as owner:
        club = owner.create_space("club")
        club.create_topic("general")
        ticket = club.ticket()
    member = start("member")
    with pytest.raises(OsierError, match=owner.id[:8]) as failure:
        member.join_space(ticket)
    assert failure.value.code == "no_list"
    with start("owner") as owner:
        member.join_space(owner.space("club").ticket()).topic("general")
    member.close()
    # The list is here, so the owner is not needed.
    assert start("member").join_space(ticket, timeout=0).topic("general")


def test_leaving_a_space_leaves_its_topics(start: Start) -> None:
    club = start("owner").create_space("club")
    club.create_topic("general")
    member = start("member")
    server = member.join_space(club.ticket(), role="archive")
    server.topic("general")
    assert [space["name"] for space in member.spaces()] == ["club"]
    with pytest.raises(OsierError):
        server.leave()
    server.leave(delete_history=True)
    assert member.spaces() == []
    assert "general" not in [topic["name"] for topic in member.topics()]


@pytest.mark.parametrize("content", ["typing", b"\xff"])
def test_an_ephemeral_item_arrives_and_is_not_stored(start: Start, content: str | bytes) -> None:
    topic = start("owner").create_topic("general")
    with ThreadPoolExecutor() as pool, start("member") as member:
        stream = member.join_topic(topic.ticket()).ephemeral()
        assert next(stream) == {"type": "listening"}
        received = pool.submit(next, stream)
        # Items get lost until the nodes are gossip neighbours.
        while not received.done():
            topic.send_ephemeral(content)
            time.sleep(0.05)
    text = content if isinstance(content, str) else None
    raw = content.encode() if isinstance(content, str) else content
    assert received.result() == {"type": "ephemeral", "text": text, "bytes": raw}
    assert topic.info()["entries"] == 0


def test_a_light_member_shows_and_writes_and_keeps_one_topic_whole(start: Start) -> None:
    club = start("owner").create_space("club")
    general = club.create_topic("general")
    general.publish("hello")
    rules = club.create_topic("rules")
    member = start("member")
    server = member.join_space(club.ticket(), role="light")
    member.join_topic(rules.ticket(), role="peer")
    until_complete(server, 2)
    assert [bool(topic.info().get("light")) for topic in server.topics()] == [True, False]
    assert shown(server.topic("general").messages()) == ["hello"]
    server.topic("general").publish("hello back")
    with general.timeline() as timeline:
        until_shown(timeline, ["hello", "hello back"])
