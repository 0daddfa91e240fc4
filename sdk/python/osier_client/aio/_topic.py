"""The handle of a topic."""

from collections.abc import AsyncGenerator

from .._core import calls
from .._core.calls import GrantRole, Label
from .._core.events import Disconnected, EphemeralEvent
from .._core.messages import Sent, TopicMessage
from .._core.streams import EphemeralStream, TopicStream
from .._core.window import Snapshot, Window
from ..schema import Message, Status, Topic
from ._timeline import Timeline
from ._transport import Transport


class TopicHandle:
    """A topic of the node, such as a channel of a chat."""

    def __init__(self, transport: Transport, label: Label) -> None:
        self._transport = transport
        self.id = label.id
        self.name = label.name

    def __repr__(self) -> str:
        return f"<TopicHandle {self.name!r} {self.id[:8]}>"

    async def timeline(
        self, *, newest: int | None = None, around: str | None = None, size: int | None = None
    ) -> Timeline:
        """Opens a live window, which the node syncs before the rest of the topic.

        It has the `newest` messages, or `size` on each side of the hash or mark `around`. Both
        numbers are 50 by default, and at most 10,000. The window may still be loading on return.
        """
        return await Timeline._open(self._transport, Window(self.id, newest, around, size))

    async def publish(self, content: str | bytes, *, force: bool = False) -> Sent:
        """Returns once the message is durable on this node.

        `force` writes even if the node is recovering lost entries, which may fork its chain.
        """
        return await self._transport.run(calls.publish_one(self.id, content, force))

    async def retract(self, hash: str) -> None:
        """Removes a message's content. Only its author and the topic's owner may do that."""
        await self._transport.run(calls.retract(self.id, hash))

    async def message(self, hash: str) -> TopicMessage | None:
        """Returns None if this node does not hold a message with that hash."""
        return await self._transport.run(calls.message(self.id, hash))

    async def messages(
        self, limit: int = 50, *, before: str | None = None, after: str | None = None
    ) -> Snapshot:
        """Reads one page: the newest messages, or those next to a hash or mark."""
        return await self._transport.run(calls.messages(self.id, limit, before, after))

    async def status(self) -> Status:
        """Whether the history is `complete` right now. If not, `text` says why."""
        return await self._transport.run(calls.topic_status(self.id))

    async def info(self) -> Topic:
        """All that the node knows about the topic, such as its `owner` and `may_write`."""
        return await self._transport.run(calls.topic_info(self.id))

    def follow(self, after: str = "start") -> AsyncGenerator[Message | Disconnected, None]:
        """Yields entries in order of arrival, and sync events. See `Osier.follow`."""
        return self._transport.follow(TopicStream(self.id, after))

    async def send_ephemeral(self, content: str | bytes) -> bool:
        """Sends an item that no node stores. It may get lost even if this returns True."""
        return await self._transport.run(calls.send_ephemeral(self.id, content))

    def ephemeral(self) -> AsyncGenerator[EphemeralEvent, None]:
        """Yields `listening`, and then the ephemeral items that arrive."""
        return self._transport.follow(EphemeralStream(self.id))

    async def ticket(self) -> str:
        """Whoever has the ticket can join the topic and read all of it."""
        return await self._transport.run(calls.ticket("topics", self.id))

    async def grant(self, node: str, role: GrantRole, *, rank: int | None = None) -> str:
        """As the owner, lets a node write. With a role other than "writer", members also trust it.

        Returns a sentence that says what happened.
        """
        return await self._transport.run(calls.grant("topics", self.id, node, role, rank))

    async def revoke(self, node: str, *, after: str | None = None) -> str:
        """As the owner, ends a grant. The returned text says what that does not prevent.

        With granted writing, the node's entries after the hash `after` leave the history. With
        "none", all of them do. By default, those that the owner holds stay.
        """
        return await self._transport.run(calls.revoke("topics", self.id, node, after))

    async def leave(self, *, delete_history: bool = False) -> None:
        """Deletes this node's copy. An archive must confirm that with `delete_history`."""
        await self._transport.run(calls.leave("topics", self.id, delete_history))
