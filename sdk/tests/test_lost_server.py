"""What outlives a server, a removal or leaving. Each case runs with both forms of the SDK."""

import asyncio
import inspect
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from conftest import Start, until_shown
from osier_client import Osier, aio, texts
from test_closed import code_of, saved_link, until_roster


class Form:
    """Makes the calls under test with the blocking client, or with that for asyncio."""

    def __init__(self, client: type[Osier | aio.Osier], stack: ExitStack) -> None:
        self._client = client
        self._stack = stack
        self._runner = stack.enter_context(asyncio.Runner())

    def connect(self, data_dir: Path) -> Any:
        node = self._client(data_dir)
        self._stack.callback(lambda: self.run(node.close()))
        return node

    def run(self, result: Any) -> Any:
        return self._runner.run(result) if inspect.iscoroutine(result) else result


@pytest.fixture(params=[Osier, aio.Osier], ids=["blocking", "aio"])
def form(request: pytest.FixtureRequest) -> Iterator[Form]:
    with ExitStack() as stack:
        yield Form(request.param, stack)


def test_the_owner_settles_what_is_set_aside_and_dismisses_a_loss(start: Start, form: Form) -> None:
    lost, laptop, peer = map(start, ["lost", "laptop", "peer"])
    club = lost.create_space("club", closed=True)
    link = saved_link(club)
    general = club.create_topic("general")
    theirs = peer.join_space(club.invite()).topic("general")
    laptop.join_space(club.device_link())
    laptop.close()
    general.publish("history")
    assert until_shown(theirs.timeline(), ["history"]).status.lost_before is None
    with theirs.replay(print) as replay:
        replay.complete()
        assert "whole" not in replay.status.text
    peer.close()
    lost.close()

    laptop = start("laptop")
    club = laptop.replace_server(link, laptop.server_token())
    club.keep_devices([])
    start("peer").join_space(club.ticket())
    until_roster(club, lambda roster: bool(roster["set_aside"]))
    (set_aside,) = club.roster()["set_aside"]
    space = form.run(form.connect(laptop.data_dir).space("club"))
    assert form.run(space.settle(set_aside, take=False))["set_aside"][0]["dismissed"]
    assert form.run(space.settle(set_aside, take=True))["set_aside"] == []

    general = club.topic("general")
    status = until_shown(general.timeline(), ["history"]).status
    assert status.lost_before == general.status()["lost_before"]
    with general.replay(print) as replay:
        until(lambda: replay.status.complete and "may have been lost" in replay.status.text)
    assert "lost_before" not in form.run(space.dismiss_loss())["topics"][0]


def test_a_removed_author_keeps_what_was_not_delivered(start: Start, form: Form) -> None:
    node, laptop = map(start, ["node", "laptop"])
    club = node.create_space("club", closed=True)
    club.create_topic("general").publish("welcome")
    joined = laptop.join_space(club.invite(), role="light")
    general = joined.topic("general")
    until_shown(general.timeline(), ["welcome"])
    node.close()
    general.publish("too late")
    laptop.close()
    start("node").space("club").remove(joined.me)

    laptop = start("laptop")
    until(lambda: laptop.status("general")["undelivered"] == 1)
    topic = form.run(form.connect(laptop.data_dir).topic("general"))
    page = form.run(topic.messages(local=True))
    assert [message.undelivered for message in page.messages] == [False, True]
    assert [texts(entry) for entry in form.run(topic.undelivered())] == [["too late"]]
    assert form.run(topic.discard_undelivered()) == 1
    assert form.run(topic.undelivered()) == []


def test_leaving_keeps_an_unsaved_recovery_link(start: Start, form: Form) -> None:
    club = start("node").create_space("club", closed=True)
    laptop = start("laptop")
    laptop.join_space(club.invite()).leave()
    node = form.connect(laptop.data_dir)
    (leftover,) = [kept for kept in form.run(node.leftovers()) if not kept["roster_of"]]
    assert leftover["id"] == club.id and leftover["recovery_link"]
    form.run(node.discard_leftover(club.id))
    assert leftover not in form.run(node.leftovers())


def test_an_upgrade_takes_only_the_owners_link(start: Start, form: Form) -> None:
    node = start("node")
    link = saved_link(start("laptop").join_space(node.create_space("club", closed=True).invite()))
    club = form.run(form.connect(node.data_dir).space("club"))
    assert code_of(lambda: form.run(club.upgrade(recovery_link=link))) == "not_permitted"
    assert form.run(club.upgrade())["upgraded"]


def until(holds: Callable[[], bool]) -> None:
    while not holds():
        time.sleep(0.05)
