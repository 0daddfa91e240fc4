"""Closed spaces, in both forms of the SDK."""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest
from conftest import LOOPBACK, Start, shown, until_shown
from osier_client import OsierError, Roster, SpaceHandle, aio
from osier_client._core import roster_calls
from osier_client._core.error import unknown_outcome
from osier_client._core.queue import WriteQueue


def test_people_join_and_are_removed_with_all_their_devices(start: Start) -> None:
    host, node, laptop, phone = map(start, ["host", "node", "laptop", "phone"])
    club = node.create_space("club", closed=True, server=host.server_token(expires_in="1d"))
    assert club.me == node.id
    with pytest.raises(ValueError):
        club.save_recovery_link(int)
    saved_link(club)
    assert not club.save_recovery_link(pytest.fail)

    general = club.create_topic("general")
    general.publish("welcome")
    link = club.invite(uses=10, expires_in="7d")
    joined = laptop.join_space(link)
    on_phone = phone.join_space(joined.device_link())
    assert on_phone.me == joined.me
    assert role_of(club.set_role(joined.me, "admin"), joined.me) == "admin"
    club.create_topic("staff", readers=[club.me, joined.me]).publish("private")
    until_roster(joined, lambda roster: len(roster["topics"]) == 2)
    until_shown(joined.topic("staff").timeline(newest=50), ["private"])

    view = joined.topic("general").timeline(newest=50)
    on_phone.topic("general").publish("hello")
    on_phone.topic("general").set("profile", "name", "Ann")
    hello = until_shown(view, ["welcome", "hello"]).messages[1]
    assert (hello.author, hello.member) == (phone.id, joined.me)
    profiles = next(snapshot for snapshot in general.values("profile") if snapshot.values)
    assert profiles.values[0].member == joined.me
    assert (found := general.message(hello.hash)) and found.member == joined.me

    assert club.remove(joined.me)["invites"] == []
    until_roster(on_phone, lambda roster: roster["membership"] == "removed")
    barred = next(snapshot for snapshot in view if snapshot.status.reason_code == "no_access")
    assert not barred.status.proven
    kept = joined.topic("general")
    assert code_of(lambda: kept.publish("still here")) == "not_permitted"
    assert code_of(lambda: laptop.join_space(link)) == "link_closed"


def test_each_action_has_its_inverse_and_a_link_says_what_it_does(start: Start) -> None:
    host, node, laptop, phone = map(start, ["host", "node", "laptop", "phone"])
    server = host.server_token(spaces=2, bytes_max=1_000_000)
    club = node.create_space("club", closed=True, server=server)
    view = club.create_topic("general").timeline(newest=50)
    link = club.invite()
    assert laptop.preview_link(link)["kind"] == "invite"

    joined = laptop.join_space(link)
    phone.join_space(joined.device_link())
    assert [len(it["devices"]) for it in joined.remove_device(phone.id)["members"]] == [1, 1]
    joined.topic("general").publish("spam")
    until_shown(view, ["spam"])
    club.remove(joined.me, retract=True)
    until_shown(view, [])
    club.remove_topic("general", delete_history=True)

    [token] = host.server_tokens()
    assert (token["spaces"], token["bytes_max"]) == ([club.id], 1_000_000)
    assert host.limit_server_token(token["id"], None)["bytes_max"] is None
    host.withdraw_server_token(token["id"])
    with pytest.raises(OsierError, match="withdrawn"):
        node.create_space("second", closed=True, server=server)


def test_admins_manage_topics_and_members_their_devices(start: Start) -> None:
    node, laptop, phone = map(start, ["node", "laptop", "phone"])
    assert code_of(lambda: node.create_space("open").me) == "not_found"
    club = node.create_space("club", closed=True)
    staff = club.create_topic("staff", readers=[])
    with pytest.raises(TypeError):
        club.create_topic("other", readers=club.me)
    assert club.close_invite(club.invite())["invites"] == []

    joined = laptop.join_space(club.invite())
    assert joined.topics() == []
    assert code_of(joined.invite) == "not_permitted"
    assert joined.me in (club.add_reader("staff", joined.me)["topics"][0]["readers"] or [])
    club.rename_topic("staff", "office")
    assert club.topic("office").id == staff.id
    assert club.remove_reader("office", joined.me)["topics"][0]["readers"] == [club.me]
    club.remove_topic("office")
    assert club.roster()["topics"] == []

    joined.replace_recovery_link(saved_link(joined))
    on_phone = phone.join_space(saved_link(joined))
    assert [phone.id] in [member["devices"] for member in on_phone.keep_devices([])["members"]]
    assert on_phone.quit()["membership"] == "removed"


def test_the_owner_changes_the_servers_and_hands_over(start: Start) -> None:
    node, second, laptop = map(start, ["node", "second", "laptop"])
    club = node.create_space("club", closed=True)
    link = saved_link(club)
    token = second.server_token(spaces=2)
    assert second.id in club.add_archive(token)["archives"]
    assert club.remove_archive(second.id)["archives"] == [node.id]
    assert club.move(token, recovery_link=link)["server"] == second.id

    early = club.invite()
    club = node.replace_server(link, node.server_token())
    assert club.accept_losses(recovery_link=link)["server"] == node.id
    joined = laptop.join_space(early, addresses_of=club.ticket())
    assert role_of(club.hand_over(joined.me, recovery_link=link), joined.me) == "owner"


def test_asyncio_has_closed_spaces_too(tmp_path: Path) -> None:
    async def main() -> None:
        async with (
            await aio.Osier.start(tmp_path / "node", listen_p2p=LOOPBACK) as node,
            await aio.Osier.start(tmp_path / "laptop", listen_p2p=LOOPBACK) as laptop,
        ):
            club = await node.create_space("club", closed=True, server=await node.server_token())
            saved: asyncio.Queue[str] = asyncio.Queue()
            assert await club.save_recovery_link(saved.put)
            assert saved.qsize() == 1
            await (await club.create_topic("general")).publish("welcome")
            joined = await laptop.join_space(await club.invite())
            async for snapshot in await (await joined.topic("general")).timeline(newest=50):
                if snapshot.status.proven and shown(snapshot) == ["welcome"]:
                    break
            assert snapshot.messages[0].member == club.me
            await club.remove(joined.me)
            async for event in joined.follow_roster():
                if event["type"] == "roster" and event["membership"] == "removed":
                    break

    asyncio.run(main())


@pytest.mark.parametrize("error", [unknown_outcome("lost"), OsierError("", "", 503, "unanswered")])
def test_a_change_in_doubt_is_neither_repeated_nor_passed(error: OsierError) -> None:
    space = "a" * 64
    queue = WriteQueue()
    (job,) = queue.add(roster_calls.change(space, "remove_member", member="abcd"))
    invite = roster_calls.link(space, "invite")
    assert queue.add(invite) == []
    next(job.steps)
    assert code_of(lambda: job.steps.throw(error)) == error.code
    job.error = error
    assert queue.finish(job) == []
    assert code_of(invite.outcome.result) == "not_sent"


def saved_link(space: SpaceHandle) -> str:
    saved: list[str] = []
    assert space.save_recovery_link(saved.append)
    return saved[0]


def until_roster(space: SpaceHandle, holds: Callable[[Roster], bool]) -> None:
    assert any(event["type"] == "roster" and holds(event) for event in space.follow_roster())


def role_of(roster: Roster, member: str) -> str:
    return next(listed["role"] for listed in roster["members"] if listed["id"] == member)


def code_of(call: Callable[[], object]) -> str:
    with pytest.raises(OsierError) as raised:
        call()
    return raised.value.code
