"""The SDK for asyncio. What it shares with the blocking one is tested there."""

import asyncio
import inspect
from pathlib import Path

import osier_client
import pytest
from conftest import LOOPBACK, Node, numbers, shown
from osier_client import OsierError, Snapshot, aio, texts


async def until_shown(view: aio.Timeline, expected: list[str]) -> None:
    async for snapshot in view:
        if snapshot.status.proven and shown(snapshot) == expected:
            return
    raise AssertionError("the timeline was closed")


@pytest.mark.parametrize("name", aio.__all__)
def test_both_forms_have_the_same_calls(name: str) -> None:
    def calls(cls: type) -> dict[str, object]:
        methods = inspect.getmembers(cls, inspect.isroutine)
        return {
            method: list(inspect.signature(function).parameters.values())
            for method, function in methods
            if not method.startswith("_")
        }

    assert calls(getattr(aio, name)) == calls(getattr(osier_client, name))


def test_a_member_chats_in_a_space(tmp_path: Path) -> None:
    async def chat(owner: aio.Osier, node: aio.Osier) -> None:
        club = await owner.create_space("club")
        general = await club.create_topic("general")
        await owner.publish(general.id, *numbers(0, 10))
        assert await club.grant(node.id, "writer")
        server = await node.join_space(await club.ticket())
        channel = await server.topic("general")

        seen: list[Snapshot] = []

        async def render(snapshot: Snapshot) -> None:
            await asyncio.sleep(0)
            seen.append(snapshot)

        view = await channel.timeline(newest=5)
        view.subscribe(render)
        await until_shown(view, numbers(5, 10))
        assert shown(await view.older(50)) == numbers(0, 10)

        stream = club.follow()
        await anext(stream)
        sent = await channel.publish("hello")
        event = await anext(event async for event in stream if event["type"] == "entry")
        assert texts(event["entry"]) == ["hello"]
        await stream.aclose()
        await general.retract(sent.hash)
        await until_shown(view, [*numbers(0, 10), "retracted"])
        await view.close()
        assert shown(seen[-1])[-1] == "retracted"
        assert await channel.message("0" * 64) is None

    async def main() -> None:
        async with (
            await aio.Osier.start(tmp_path / "owner", listen_p2p=LOOPBACK) as owner,
            await aio.Osier.start(tmp_path / "member", listen_p2p=LOOPBACK) as node,
        ):
            with pytest.raises(OsierError, match="cannot start a node"):
                await aio.Osier.start(tmp_path / "owner", listen_p2p=LOOPBACK)
            await chat(owner, node)
        assert not (tmp_path / "owner/run.json").exists()

    asyncio.run(main())


def test_a_timeline_reconnects_and_ends_with_its_topic(node: Node) -> None:
    async def main() -> None:
        async with await aio.Osier.connect(node.data_dir) as osier:
            topic = await osier.create_topic("general")
            await topic.publish("one")
            with pytest.raises(OsierError):
                await topic.timeline(newest=0)
            view = await topic.timeline()
            await until_shown(view, ["one"])
            node.kill()
            lost = await anext(snapshot async for snapshot in view if not snapshot.status.proven)
            assert lost.status.code == "disconnected" and shown(lost) == ["one"]
            node.start()
            await topic.publish("two")
            await until_shown(view, ["one", "two"])
            await topic.leave(delete_history=True)
            with pytest.raises(OsierError, match="no topic"):
                async for _ in view:
                    pass

    asyncio.run(main())


def test_closing_ends_all_streams_and_tasks(node: Node) -> None:
    async def main() -> None:
        osier = await aio.Osier.connect(node.data_dir)
        topic = await osier.topic("lobby")
        view = await topic.timeline()
        view.subscribe(lambda _: None)
        stream = topic.ephemeral()
        assert await anext(stream) == {"type": "listening"}
        waiting = asyncio.ensure_future(anext(stream, None))
        await osier.close()
        assert await waiting is None
        assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(main())


def test_a_cancelled_start_leaves_no_node(tmp_path: Path) -> None:
    async def main() -> None:
        starting = asyncio.create_task(aio.Osier.start(tmp_path, listen_p2p=LOOPBACK))
        await asyncio.sleep(0)
        starting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await starting
        # This fails if the directory is still in use.
        await (await aio.Osier.start(tmp_path, listen_p2p=LOOPBACK)).close()

    asyncio.run(main())
