"""The handle of a space."""

import inspect
from collections.abc import AsyncGenerator, Callable, Iterable, Mapping

from .._core import calls, roster_calls, space_calls
from .._core.calls import GrantRole, Label
from .._core.events import RosterEvent, Space, SpaceEvent
from .._core.messages import Unread
from .._core.roster_calls import AssignedRole
from .._core.streams import RosterStream, SpaceStream
from .._core.unread import UnreadState
from ..schema import Roster, SetAside, Writing
from ._topic import TopicHandle
from ._transport import Transport
from ._unread import UnreadCounts


class SpaceHandle:
    """Topics that share a ticket and grants, such as the channels of a chat server.

    A closed space has a roster instead. A change of it needs the space's server, and returns the
    new roster.
    """

    def __init__(self, transport: Transport, label: Label, me: str | None = None) -> None:
        self._transport = transport
        self.id = label.id
        self.name = label.name
        self._me = me

    def __repr__(self) -> str:
        return f"<SpaceHandle {self.name!r} {self.id[:8]}>"

    @property
    def me(self) -> str:
        """In a closed space: the member whose device this node is, or was. Raises if it is none."""
        if self._me is None:
            raise roster_calls.no_member(self.name)
        return self._me

    async def topic(self, topic: str) -> TopicHandle:
        """Finds a listed topic by its name or id. Waits for an unknown one while the list syncs."""
        label = await self._transport.run(space_calls.topic(Label(self.id, self.name), topic))
        return TopicHandle(self._transport, label)

    async def topics(self) -> list[TopicHandle]:
        """The listed topics, by name."""
        labels = await self._transport.run(space_calls.topics(self.id))
        return [TopicHandle(self._transport, label) for label in labels]

    async def create_topic(
        self, name: str, *, writing: Writing | None = None, readers: Iterable[str] | None = None
    ) -> TopicHandle:
        """As the owner or an admin, creates a topic and lists it. All members then join it.

        With `readers`, in a closed space, only those members and this one get it.
        """
        created = await self._transport.writer.write(
            space_calls.create_topic(self.id, name, writing, readers)
        )
        return TopicHandle(self._transport, calls.label(created))

    async def remove_topic(self, topic: str, *, delete_history: bool = False) -> None:
        """As the owner or an admin, takes a topic off the list. Nodes keep what they have of it.

        With `delete_history`, the owner of a closed space has every node delete it, also later.
        """
        await self._transport.writer.write(space_calls.remove_topic(self.id, topic, delete_history))

    async def status(self) -> Space:
        """Whether the list and all topics are `complete` right now. If not, `text` says why."""
        return await self._transport.run(space_calls.status(self.id))

    def follow(
        self, *, messages: bool = True, after: str | None = None
    ) -> AsyncGenerator[SpaceEvent, None]:
        """Yields the state, its changes, and each entry, retraction and gap in any of the topics.

        It begins now, unless `after` is "start" or the `cursor` of an earlier event. It resumes if
        the node restarts.
        """
        return self._transport.follow(SpaceStream(self.id, messages, after))

    async def unread(
        self, marks: Mapping[str, str] | None = None, *, limit: int | None = None
    ) -> list[Unread]:
        """Like `TopicHandle.unread`, for all topics. `marks` has a `read_mark` by topic id."""
        return await self._transport.run(space_calls.unread(self.id, marks or {}, limit))

    async def unread_counts(self, *, limit: int | None = None) -> UnreadCounts:
        """Opens a live view on those counts, from what `TopicHandle.mark_read` has saved."""
        return await UnreadCounts(self._transport, UnreadState(self.id, limit))._open()

    async def ticket(self) -> str:
        """Whoever has the ticket can join and read all topics, unless the space is closed."""
        return await self._transport.run(calls.ticket("spaces", self.id))

    async def grant(self, node: str, role: GrantRole, *, rank: int | None = None) -> str:
        """Like `TopicHandle.grant`, for all present and later topics of the space."""
        reply = await self._transport.writer.write(calls.grant("spaces", self.id, node, role, rank))
        return str(reply["text"])

    async def revoke(self, node: str) -> str:
        """As the owner, ends a grant. The returned text says what that does not prevent."""
        reply = await self._transport.writer.write(calls.revoke("spaces", self.id, node))
        return str(reply["text"])

    async def share_grants(self) -> None:
        """Makes the grants of a space from an earlier release apply to its topics."""
        await self._transport.writer.write(space_calls.share_grants(self.id))

    async def leave(self, *, delete_history: bool = False) -> None:
        """Deletes this node's copy of all topics. An archive must confirm with `delete_history`.

        Without that, entries that may exist nowhere else stay in the node's `leftovers`.
        """
        await self._transport.writer.write(calls.leave("spaces", self.id, delete_history))

    async def roster(self) -> Roster:
        """The members, invites, topics and archives of a closed space, as this node knows them."""
        roster = await self._transport.run(roster_calls.roster(self.id))
        self._me = roster.get("me") or self._me
        return roster

    def follow_roster(self) -> AsyncGenerator[RosterEvent, None]:
        """Yields the whole roster now and after each change, and resumes if the node restarts."""
        return self._transport.follow(RosterStream(self.id))

    async def invite(self, *, uses: int | None = None, expires_in: str | None = None) -> str:
        """As an admin, makes a secret link with which people join as new members.

        By default it admits one person and does not expire. `expires_in` is like "30m" or "7d".
        """
        return await self._link("invite", uses=uses, expires_in=expires_in)

    async def close_invite(self, invite: str) -> Roster:
        """As an admin, ends an invite, given as its link or its `key`. Those who used it stay."""
        return await self._change("close_invite", invite=invite)

    async def device_link(self) -> str:
        """A secret link that adds one device to this member, within ten minutes."""
        return await self._link("device")

    async def remove_device(self, device: str) -> Roster:
        """Removes one of this member's other devices."""
        return await self._change("remove_device", node=device)

    async def keep_devices(self, devices: Iterable[str]) -> Roster:
        """Removes this member's devices, except this node and those listed."""
        return await self._change("keep_devices", devices=roster_calls.ids("devices", devices))

    async def save_recovery_link(self, save: Callable[[str], object]) -> bool:
        """Passes this member's recovery link to `save`, and then erases it from the node.

        If `save` raises an error, the node keeps the link. Returns False, without calling `save`,
        if this node does not have the link. `save` may be a coroutine function.
        """
        link = await self._transport.run(roster_calls.recovery_link(self.id))
        if link is None:
            return False
        result = save(link)
        if inspect.isawaitable(result):
            await result
        await self._transport.writer.write(roster_calls.forget_recovery_link(self.id))
        return True

    async def replace_recovery_link(self, recovery_link: str) -> None:
        """Ends this member's recovery link. The node has the new one until `save_recovery_link`."""
        await self._link("recovery", recovery_link=recovery_link)

    async def set_role(self, member: str, role: AssignedRole) -> Roster:
        """As the owner, appoints an admin, or undoes that."""
        return await self._change("set_role", member=member, role=role)

    async def remove(
        self, member: str, *, keep_invites: bool = False, retract: bool = False
    ) -> Roster:
        """As an admin, removes a member with all its devices, and closes all invites.

        `keep_invites` spares those that others have made. The removed person may know one of them.
        `retract` deletes all that the member has written, on every node. It may be gone already.
        """
        # Left out unless set, because a node of an earlier release refuses a field that it lacks.
        return await self._change(
            "remove_member", member=member, keep_invites=keep_invites, retract=retract or None
        )

    async def quit(self) -> Roster:
        """Ends this membership, on all its devices. Unlike `leave`, it deletes no history."""
        return await self._change("quit")

    async def add_reader(self, topic: str, member: str) -> Roster:
        """As an admin who reads a private topic, gives it to a member, with its whole history."""
        return await self._change("add_reader", topic=topic, member=member)

    async def remove_reader(self, topic: str, member: str) -> Roster:
        """Undoes `add_reader`. The member keeps what it has."""
        return await self._change("remove_reader", topic=topic, member=member)

    async def rename_topic(self, topic: str, name: str) -> Roster:
        """As an admin, renames a topic. Its id stays, and its earlier handles keep working."""
        return await self._change("rename_topic", topic=topic, name=name)

    async def add_archive(self, server: str) -> Roster:
        """As the owner, has the node that issued a token keep a copy. It can read every topic."""
        return await self._change("add_archive", server=server)

    async def remove_archive(self, node: str) -> Roster:
        """Undoes `add_archive`. That node keeps what it has."""
        return await self._change("remove_archive", node=node)

    async def move(self, server: str, *, recovery_link: str | None = None) -> Roster:
        """As the owner, moves the space to the node that issued a token. Both servers must run.

        It needs the recovery link, unless this node still has that.
        """
        return await self._change("move", server=server, recovery_link=recovery_link)

    async def hand_over(self, member: str, *, recovery_link: str | None = None) -> Roster:
        """Makes another member the owner, for good. It needs the recovery link as `move` does."""
        return await self._change("hand_over", member=member, recovery_link=recovery_link)

    async def accept_losses(self, *, recovery_link: str | None = None) -> Roster:
        """Goes on without the roster's `lost` changes: here, or with the owner's link on all nodes.

        A device whose removal was lost gets the topics again, so repeat that removal first.
        The link also lifts all that is `suspended`.
        """
        return await self._change("accept_losses", recovery_link=recovery_link)

    async def upgrade(self, *, recovery_link: str | None = None) -> Roster:
        """As the owner, gives a space of release 0.3.0 the present rules.

        Nodes of that release then get nothing of it. With the recovery link, given or still here,
        they also stop serving each other.
        """
        return await self._change("upgrade", recovery_link=recovery_link)

    async def settle(self, set_aside: SetAside, *, take: bool) -> Roster:
        """As an admin, decides about one of the roster's `set_aside`. Fails if its number changed.

        `take` shows the entries to all readers. Dismissed ones can still be taken.
        """
        return await self._change(
            "take_set_aside" if take else "dismiss_set_aside",
            topic=set_aside["topic"],
            node=set_aside["device"],
            entries=set_aside["entries"],
        )

    async def dismiss_loss(self) -> Roster:
        """As the owner, ends `lost_before` for all members. What turns up later is still taken."""
        return await self._change("dismiss_loss")

    async def _change(self, action: str, **fields: object) -> Roster:
        change = roster_calls.change(self.id, action, **fields)
        roster: Roster = await self._transport.writer.write(change)
        return roster

    async def _link(self, kind: str, **fields: object) -> str:
        reply = await self._transport.writer.write(roster_calls.link(self.id, kind, **fields))
        return str(reply["link"])
