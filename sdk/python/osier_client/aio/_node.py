"""The node."""

import asyncio
from collections.abc import AsyncGenerator, Mapping
from pathlib import Path
from typing import Self

from .._core import calls, roster_calls, space_calls
from .._core.endpoint import Endpoint, resolve_data_dir
from .._core.events import Disconnected, Space
from .._core.process import NodeProcess
from .._core.streams import TopicStream
from ..schema import IssuedToken, Leftover, LinkPreview, Message, Status, Topic, Writing
from ._space import SpaceHandle
from ._topic import TopicHandle
from ._transport import Transport


class Osier:
    """The node that runs on a data directory. Topics are given by name, id or id prefix.

    `start` and `connect` make one. Use it and its handles in one event loop.
    """

    id: str
    """The node's public key, which owners grant and which is the author of its messages."""

    def __init__(self, data_dir: str | Path | None = None) -> None:
        self.data_dir = resolve_data_dir(data_dir)
        self._endpoint = Endpoint(self.data_dir)
        self._transport = Transport(self._endpoint)

    @classmethod
    async def start(
        cls,
        data_dir: str | Path,
        *,
        listen_p2p: str | None = None,
        settings: Mapping[str, object] | None = None,
        binary: str | Path | None = None,
    ) -> Self:
        """Runs a private node, which ends with `close` or with this process.

        `settings` has keys of osier.toml, such as "limits.replay_entries".
        """
        node = cls(Path(data_dir).expanduser().absolute())
        process = NodeProcess(node.data_dir, binary, listen_p2p, settings)
        try:
            node.id = await asyncio.to_thread(process.wait_until_ready)
        except BaseException:
            await asyncio.to_thread(process.stop)
            raise
        node._endpoint.process = process
        return node

    @classmethod
    async def connect(cls, data_dir: str | Path | None = None) -> Self:
        """Uses a node that is running already, and fails if there is none."""
        node = cls(data_dir)
        node.id = await node._transport.run(calls.node_id())
        return node

    async def create_topic(self, name: str, *, writing: Writing | None = None) -> TopicHandle:
        """Creates a topic that this node owns. With "granted", only granted nodes may write."""
        created = await self._transport.writer.write(
            calls.create("topics", name=name, writing=writing)
        )
        return TopicHandle(self._transport, calls.label(created))

    async def join_topic(
        self, ticket: str, *, role: calls.JoinRole | None = None, use_relay: bool = False
    ) -> TopicHandle:
        """Returns at once, and the history follows. A new topic's default role is "peer".

        With `use_relay`, the node uses the iroh relays that the ticket names, also after a restart.
        """
        label = await self._transport.run(calls.join("topics", ticket, role, use_relay))
        return TopicHandle(self._transport, label)

    async def topic(self, topic: str) -> TopicHandle:
        label = await self._transport.run(calls.find("topics", topic))
        return TopicHandle(self._transport, label)

    async def topics(self) -> list[Topic]:
        """All topics of the node, each with its sync state."""
        return await self._transport.run(calls.topics())

    async def create_space(
        self, name: str, *, closed: bool = False, server: str | None = None
    ) -> SpaceHandle:
        """Creates an empty space that this node owns. If `closed`, only members get its topics.

        `server` is a token of the node that is to be a closed space's server, by default this one.
        """
        created = await self._transport.writer.write(space_calls.create(name, closed, server))
        return await self._space_handle(calls.label(created))

    async def join_space(
        self,
        ticket: str,
        *,
        role: calls.JoinRole | None = None,
        use_relay: bool = False,
        timeout: float = space_calls.LIST_TIMEOUT_S,
        addresses_of: str | None = None,
        keep_retractions: bool = False,
    ) -> SpaceHandle:
        """Joins a space and its topics, and returns once the list of topics is here.

        If the list cannot be fetched, or not within about `timeout` seconds, the error has the code
        "no_list" and the node's reason. The node stays in the space, and keeps trying.

        A closed space takes an invite, a device link or a recovery link in place of the ticket.
        If the space has moved since the link was made, `addresses_of` takes its present ticket.
        `keep_retractions` confirms that no thief has had this removed device: its return may then
        erase what it has retracted of its member's other devices.
        """
        joining = space_calls.join(ticket, role, use_relay, timeout, addresses_of, keep_retractions)
        label = await self._transport.run(joining)
        return await self._space_handle(label)

    async def preview_link(self, link: str) -> LinkPreview:
        """Says what a link of a closed space would do, without using it and without the network."""
        return await self._transport.run(roster_calls.preview_link(link))

    async def space(self, space: str) -> SpaceHandle:
        label = await self._transport.run(calls.find("spaces", space))
        return await self._space_handle(label)

    async def spaces(self) -> list[Space]:
        """All spaces of the node, each with its status."""
        return await self._transport.run(space_calls.spaces())

    async def leftovers(self) -> list[Leftover]:
        """What leaving has kept, because it may exist nowhere else. Joining again puts it back."""
        return await self._transport.run(calls.leftovers())

    async def discard_leftover(self, id: str) -> None:
        """Deletes one of `leftovers` for good, by its whole id."""
        await self._transport.writer.write(calls.discard_leftover(id))

    async def server_token(
        self,
        *,
        spaces: int | None = None,
        expires_in: str | None = None,
        bytes_max: int | None = None,
    ) -> str:
        """A secret with which somebody can put closed spaces on this node.

        By default it is for one space of any size, and does not expire. `expires_in` is like "7d".
        """
        change = roster_calls.server_token(spaces, expires_in, bytes_max)
        reply = await self._transport.writer.write(change)
        return str(reply["token"])

    async def server_tokens(self) -> list[IssuedToken]:
        """The tokens that this node has issued, each with its `id`, its spaces and their size."""
        return await self._transport.run(roster_calls.server_tokens())

    async def limit_server_token(self, id: str, bytes_max: int | None) -> IssuedToken:
        """Limits the bytes that a token's spaces take together. None lifts the limit."""
        change = roster_calls.limit_server_token(id, bytes_max)
        token: IssuedToken = await self._transport.writer.write(change)
        return token

    async def withdraw_server_token(self, id: str) -> IssuedToken:
        """Takes no further space with a token. Those that it has brought stay."""
        change = roster_calls.withdraw_server_token(id)
        token: IssuedToken = await self._transport.writer.write(change)
        return token

    async def replace_server(self, recovery_link: str, server: str) -> SpaceHandle:
        """With the owner's recovery link and a token, gives a closed space a new server.

        What no node in reach has is declared lost. If the old server runs, use the space's `move`.
        """
        change = roster_calls.replace_server(recovery_link, server)
        replaced = await self._transport.writer.write(change)
        return await self._space_handle(calls.label(replaced))

    async def status(self, topic: str) -> Status:
        """Whether the history is `complete` right now. If not, `text` says why."""
        return await self._transport.run(calls.topic_status(topic))

    async def publish(
        self, topic: str, *entries: str | bytes, force: bool = False, key: str | None = None
    ) -> list[str]:
        """Appends all entries or none, and returns their hashes once they are durable.

        `force` and `key` are as for `TopicHandle.publish`.
        """
        return list(await self._transport.writer.write(calls.publish(topic, entries, force, key)))

    def follow(
        self, topic: str, after: str = "start"
    ) -> AsyncGenerator[Message | Disconnected, None]:
        """Yields the state, then entries and sync events, and resumes if the node restarts.

        `after` is "start", "now" or the `cursor` of an earlier message. If the node has been
        restored since, it raises an `OsierError` with the code "start_over".
        """
        return self._transport.follow(TopicStream(topic, after))

    async def close(self) -> None:
        """Finishes the writes, and ends all streams. Stops the node if `start` has started it."""
        try:
            await self._transport.close()
        finally:
            if self._endpoint.process is not None:
                await asyncio.to_thread(self._endpoint.process.stop)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _space_handle(self, label: calls.Label) -> SpaceHandle:
        me = await self._transport.run(roster_calls.member(label))
        return SpaceHandle(self._transport, label, me)
