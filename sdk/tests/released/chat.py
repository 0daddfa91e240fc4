"""A blocking owner and an asyncio member share a space, in the current directory."""

import asyncio

from osier_client import Osier, OsierError, Sent, SpaceHandle, aio

LOOPBACK = "127.0.0.1:0"


async def take_part(club: SpaceHandle) -> None:
    async with await aio.Osier.start("member", listen_p2p=LOOPBACK) as node:
        club.grant(node.id, "writer")
        space = await node.join_space(club.ticket())
        channel = await space.topic("general")
        async with await channel.timeline(newest=50) as view:
            async for snapshot in view:
                if snapshot.status.proven and snapshot.messages:
                    break
        sent: Sent = await channel.publish("regretted")
        await channel.retract(sent.hash)
        await asyncio.to_thread(show_when_retracted, club)


def show_when_retracted(club: SpaceHandle) -> None:
    with club.topic("general").timeline(newest=50) as view:
        for snapshot in view:
            shown = [message.text or message.removed for message in snapshot.messages]
            if "retracted" in shown:
                print(*shown)
                return


with Osier.start(data_dir="owner", listen_p2p=LOOPBACK) as owner:
    club = owner.create_space("club")
    club.create_topic("general").publish("welcome")
    asyncio.run(take_part(club))
    try:
        owner.status("missing")
    except OsierError as error:
        print(error.status)
