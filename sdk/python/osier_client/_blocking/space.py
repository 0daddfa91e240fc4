"""The handle of a space."""

from collections.abc import Generator, Mapping

from .._core import calls, space_calls
from .._core.calls import GrantRole, Label
from .._core.events import Space, SpaceEvent
from .._core.messages import Unread
from .._core.streams import SpaceStream
from ..schema import Writing
from .topic import TopicHandle
from .transport import Transport


class SpaceHandle:
    """Topics that share a ticket and grants, such as the channels of a chat server."""

    def __init__(self, transport: Transport, label: Label) -> None:
        self._transport = transport
        self.id = label.id
        self.name = label.name

    def __repr__(self) -> str:
        return f"<SpaceHandle {self.name!r} {self.id[:8]}>"

    def topic(self, topic: str) -> TopicHandle:
        """Finds a listed topic by its name or id. Waits for an unknown one while the list syncs."""
        label = self._transport.run(space_calls.topic(Label(self.id, self.name), topic))
        return TopicHandle(self._transport, label)

    def topics(self) -> list[TopicHandle]:
        """The listed topics, by name."""
        labels = self._transport.run(space_calls.topics(self.id))
        return [TopicHandle(self._transport, label) for label in labels]

    def create_topic(self, name: str, *, writing: Writing | None = None) -> TopicHandle:
        """As the owner, creates a topic and lists it. All members then join it."""
        created = self._transport.writer.write(space_calls.create_topic(self.id, name, writing))
        return TopicHandle(self._transport, calls.label(created))

    def status(self) -> Space:
        """Whether the list and all topics are `complete` right now. If not, `text` says why."""
        return self._transport.run(space_calls.status(self.id))

    def follow(
        self, *, messages: bool = True, after: str | None = None
    ) -> Generator[SpaceEvent, None, None]:
        """Yields the state, its changes, and each entry, retraction and gap in any of the topics.

        It begins now, unless `after` is "start" or the `cursor` of an earlier event. It resumes if
        the node restarts.
        """
        return self._transport.follow(SpaceStream(self.id, messages, after))

    def unread(self, marks: Mapping[str, str], *, limit: int | None = None) -> list[Unread]:
        """Like `TopicHandle.unread`, for all topics. `marks` has a `read_mark` by topic id."""
        return self._transport.run(space_calls.unread(self.id, marks, limit))

    def ticket(self) -> str:
        """Whoever has the ticket can join the space and read all of its topics."""
        return self._transport.run(calls.ticket("spaces", self.id))

    def grant(self, node: str, role: GrantRole, *, rank: int | None = None) -> str:
        """Like `TopicHandle.grant`, for all present and later topics of the space."""
        reply = self._transport.writer.write(calls.grant("spaces", self.id, node, role, rank))
        return str(reply["text"])

    def revoke(self, node: str) -> str:
        """As the owner, ends a grant. The returned text says what that does not prevent."""
        reply = self._transport.writer.write(calls.revoke("spaces", self.id, node))
        return str(reply["text"])

    def share_grants(self) -> None:
        """Makes the grants of a space from an earlier release apply to its topics."""
        self._transport.writer.write(space_calls.share_grants(self.id))

    def leave(self, *, delete_history: bool = False) -> None:
        """Deletes this node's copy of all topics. An archive must confirm with `delete_history`."""
        self._transport.writer.write(calls.leave("spaces", self.id, delete_history))
