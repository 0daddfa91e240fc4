"""The handle of a topic."""

from collections.abc import Callable, Generator, Iterable

from .._core import calls
from .._core.calls import GrantRole, Label
from .._core.events import Disconnected, EphemeralEvent
from .._core.messages import ReplayMessage, Sent, TopicMessage, Unread
from .._core.replay import ReplayState, ReplayStatus
from .._core.streams import EphemeralStream, TopicStream
from .._core.values import ValuesState
from .._core.window import Snapshot, Window
from ..schema import Entry, Message, Status, Topic
from .replay import Replay
from .timeline import Timeline
from .transport import Transport
from .values import Values


class TopicHandle:
    """A topic of the node, such as a channel of a chat."""

    def __init__(self, transport: Transport, label: Label) -> None:
        self._transport = transport
        self.id = label.id
        self.name = label.name

    def __repr__(self) -> str:
        return f"<TopicHandle {self.name!r} {self.id[:8]}>"

    def timeline(
        self,
        *,
        newest: int | None = None,
        around: str | None = None,
        size: int | None = None,
        values: bool = False,
        thread: str | None = None,
    ) -> Timeline:
        """Opens a live window, which the node syncs before the rest of the topic.

        It has the `newest` messages, or `size` on each side of the hash or mark `around`. Both
        are 50 by default, and at most 10,000 and 9,999. The window may still be loading on return.
        With `values`, each message has its edits, reactions and number of replies too, under the
        same proof. With `thread`, a hash or mark, it has only the replies to that message.
        """
        return Timeline(
            self._transport, Window(self.id, newest, around, size, values, thread)
        )._open()

    def replay(
        self,
        callback: Callable[[ReplayMessage], object],
        *,
        on_status: Callable[[ReplayStatus], object] | None = None,
    ) -> Replay:
        """Passes each message that has content to `callback`, in order of arrival.

        The calls come from a thread of their own.
        A light or replay node keeps all of this topic from now on.
        """
        return Replay(self._transport, ReplayState(self.id), callback, on_status)

    def publish(
        self,
        content: str | bytes,
        *,
        force: bool = False,
        key: str | None = None,
        reply_to: str | None = None,
    ) -> Sent:
        """Appends a message after those of earlier calls, and returns once it is durable here.

        A `key` of 1 to 128 bytes makes the call safe to repeat, also after the app has restarted:
        with the same key, it returns the first call's result and writes nothing.

        `reply_to` takes the hash or mark of the message that it replies to.

        `force` writes even if the node is recovering lost entries, which may fork its chain.
        """
        hashes = self._transport.writer.write(
            calls.publish(self.id, (content,), force, key, reply_to)
        )
        return Sent(hashes[0])

    def set(
        self, subject: str, key: str, content: str | bytes | None, *, force: bool = False
    ) -> Sent:
        """Sets this person's own value for a subject and a key, or clears it with None.

        The subject is a message's hash or mark, or a name such as "profile". It returns like
        `publish`.
        """
        write = calls.set_value(self.id, subject, key, content, force)
        written = self._transport.writer.write(write)
        return Sent(written["hashes"][0])

    def values(
        self,
        subject: str,
        *,
        members: Iterable[str] | None = None,
        limit: int | None = None,
        upto: str | None = None,
    ) -> Values:
        """Opens a live view on the values of a subject, which the node proves without the history.

        It has the newest `limit`, 10,000 by default and at most, of up to 256 `members` or of all.
        `upto` takes `totals.older` of the page before. The view may still be loading on return.
        """
        state = ValuesState(self.id, subject, members, limit, upto)
        return Values(self._transport, state)._open()

    def mark_read(self, mark: str) -> str:
        """Saves that the person has seen a snapshot of this topic, given its `read_mark`.

        Returns how far they have read in all, which never moves back.
        """
        return self._transport.run(calls.mark_read(self.id, mark))

    def unread(self, since: str | None = None, *, limit: int | None = None) -> Unread:
        """Counts the messages that have arrived since a `read_mark`, or else since the saved one.

        It stops at `limit`, which is 1,000 by default and at most 10,000.
        """
        return self._transport.run(calls.unread(self.id, since, limit))

    def retract(self, hash: str) -> None:
        """Removes the content of a message and its values, or that of one value by its mark.

        Only its author and the topic's owner may do that.
        """
        self._transport.writer.write(calls.retract(self.id, hash))

    def retract_all(self, author: str) -> None:
        """Retracts all messages and values that a node has written. Only it and the owner may.

        With "me", it retracts those of all devices of this member.
        """
        self._transport.writer.write(calls.retract_all(self.id, author))

    def message(self, hash: str) -> TopicMessage | None:
        """Returns None if this node does not hold a message with that hash."""
        return self._transport.run(calls.message(self.id, hash))

    def messages(
        self,
        limit: int = 50,
        *,
        before: str | None = None,
        after: str | None = None,
        local: bool = False,
        values: bool = False,
        thread: str | None = None,
    ) -> Snapshot:
        """Reads one page: the newest messages, or those next to a hash or mark.

        With `local`, it answers at once with what this node has, proven or not.
        """
        return self._transport.run(
            calls.messages(self.id, limit, before, after, local, values, thread)
        )

    def undelivered(self) -> list[Entry]:
        """This node's messages and values that no archive had when it lost write access."""
        return self._transport.run(calls.undelivered(self.id))

    def discard_undelivered(self) -> int:
        """Erases the content of `undelivered` on this node, and returns their number."""
        reply = self._transport.writer.write(calls.discard_undelivered(self.id))
        return len(reply["entries"])

    def status(self) -> Status:
        """Whether the history is `complete` right now. If not, `text` says why."""
        return self._transport.run(calls.topic_status(self.id))

    def info(self) -> Topic:
        """All that the node knows about the topic, such as its `owner` and `may_write`."""
        return self._transport.run(calls.topic_info(self.id))

    def follow(self, after: str = "start") -> Generator[Message | Disconnected, None, None]:
        """Yields entries in order of arrival, and sync events. See `Osier.follow`."""
        return self._transport.follow(TopicStream(self.id, after))

    def send_ephemeral(self, content: str | bytes) -> bool:
        """Sends an item that no node stores. It may get lost even if this returns True."""
        return self._transport.run(calls.send_ephemeral(self.id, content))

    def ephemeral(self) -> Generator[EphemeralEvent, None, None]:
        """Yields `listening`, and then the ephemeral items that arrive."""
        return self._transport.follow(EphemeralStream(self.id))

    def ticket(self) -> str:
        """Whoever has the ticket can join the topic and read all of it."""
        return self._transport.run(calls.ticket("topics", self.id))

    def grant(self, node: str, role: GrantRole, *, rank: int | None = None) -> str:
        """As the owner, lets a node write. With a role other than "writer", members also trust it.

        Returns a sentence that says what happened.
        """
        reply = self._transport.writer.write(calls.grant("topics", self.id, node, role, rank))
        return str(reply["text"])

    def revoke(self, node: str, *, after: str | None = None) -> str:
        """As the owner, ends a grant. The returned text says what that does not prevent.

        With granted writing, the node's entries after the hash `after` leave the history. With
        "none", all of them do. By default, those that the owner holds stay.
        """
        reply = self._transport.writer.write(calls.revoke("topics", self.id, node, after))
        return str(reply["text"])

    def leave(self, *, delete_history: bool = False) -> None:
        """Deletes this node's copy. An archive must confirm that with `delete_history`.

        Without that, entries that may exist nowhere else stay in the node's `leftovers`.
        """
        self._transport.writer.write(calls.leave("topics", self.id, delete_history))
