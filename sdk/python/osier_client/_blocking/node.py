"""The node."""

import atexit
import os
from collections.abc import Generator, Mapping
from pathlib import Path
from typing import Self

from .._core import calls, roster_calls, space_calls
from .._core.endpoint import Endpoint, resolve_data_dir
from .._core.events import Disconnected, Space
from .._core.process import NodeProcess
from .._core.streams import TopicStream
from ..schema import IssuedToken, Leftover, LinkPreview, Message, Status, Topic, Writing
from .space import SpaceHandle
from .topic import TopicHandle
from .transport import Transport


class Osier:
    """The node that runs on a data directory. Topics are given by name, id or id prefix.

    The constructor does not contact the node. Threads may share the object and its handles.
    """

    def __init__(self, data_dir: str | Path | None = None) -> None:
        self._endpoint = Endpoint(resolve_data_dir(data_dir))
        self._transport = Transport(self._endpoint)
        self._id: str | None = None

    @classmethod
    def start(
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
            node._id = process.wait_until_ready()
        except BaseException:
            process.stop()
            raise
        node._endpoint.process = process
        atexit.register(node._close_at_exit, os.getpid())
        return node

    @classmethod
    def connect(cls, data_dir: str | Path | None = None) -> Self:
        """Uses a node that is running already, and fails if there is none."""
        node = cls(data_dir)
        node._id = node._transport.run(calls.node_id())
        return node

    @property
    def id(self) -> str:
        """The node's public key, which owners grant and which is the author of its messages."""
        if self._id is None:
            self._id = self._transport.run(calls.node_id())
        return self._id

    @property
    def data_dir(self) -> Path:
        return self._endpoint.data_dir

    @data_dir.setter
    def data_dir(self, data_dir: Path) -> None:
        self._endpoint.data_dir = data_dir
        self._id = None

    def create_topic(self, name: str, *, writing: Writing | None = None) -> TopicHandle:
        """Creates a topic that this node owns. With "granted", only granted nodes may write."""
        created = self._transport.writer.write(calls.create("topics", name=name, writing=writing))
        return TopicHandle(self._transport, calls.label(created))

    def join_topic(
        self, ticket: str, *, role: calls.JoinRole | None = None, use_relay: bool = False
    ) -> TopicHandle:
        """Returns at once, and the history follows. A new topic's default role is "peer".

        With `use_relay`, the node uses the iroh relays that the ticket names, also after a restart.
        """
        label = self._transport.run(calls.join("topics", ticket, role, use_relay))
        return TopicHandle(self._transport, label)

    def topic(self, topic: str) -> TopicHandle:
        label = self._transport.run(calls.find("topics", topic))
        return TopicHandle(self._transport, label)

    def topics(self) -> list[Topic]:
        """All topics of the node, each with its sync state."""
        return self._transport.run(calls.topics())

    def create_space(
        self, name: str, *, closed: bool = False, server: str | None = None
    ) -> SpaceHandle:
        """Creates an empty space that this node owns. If `closed`, only members get its topics.

        `server` is a token of the node that is to be a closed space's server, by default this one.
        """
        created = self._transport.writer.write(space_calls.create(name, closed, server))
        return self._space_handle(calls.label(created))

    def join_space(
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
        label = self._transport.run(joining)
        return self._space_handle(label)

    def preview_link(self, link: str) -> LinkPreview:
        """Says what a link of a closed space would do, without using it and without the network."""
        return self._transport.run(roster_calls.preview_link(link))

    def space(self, space: str) -> SpaceHandle:
        label = self._transport.run(calls.find("spaces", space))
        return self._space_handle(label)

    def spaces(self) -> list[Space]:
        """All spaces of the node, each with its status."""
        return self._transport.run(space_calls.spaces())

    def leftovers(self) -> list[Leftover]:
        """What leaving has kept, because it may exist nowhere else. Joining again puts it back."""
        return self._transport.run(calls.leftovers())

    def discard_leftover(self, id: str) -> None:
        """Deletes one of `leftovers` for good, by its whole id."""
        self._transport.writer.write(calls.discard_leftover(id))

    def server_token(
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
        reply = self._transport.writer.write(change)
        return str(reply["token"])

    def server_tokens(self) -> list[IssuedToken]:
        """The tokens that this node has issued, each with its `id`, its spaces and their size."""
        return self._transport.run(roster_calls.server_tokens())

    def limit_server_token(self, id: str, bytes_max: int | None) -> IssuedToken:
        """Limits the bytes that a token's spaces take together. None lifts the limit."""
        change = roster_calls.limit_server_token(id, bytes_max)
        token: IssuedToken = self._transport.writer.write(change)
        return token

    def withdraw_server_token(self, id: str) -> IssuedToken:
        """Takes no further space with a token. Those that it has brought stay."""
        change = roster_calls.withdraw_server_token(id)
        token: IssuedToken = self._transport.writer.write(change)
        return token

    def replace_server(self, recovery_link: str, server: str) -> SpaceHandle:
        """With the owner's recovery link and a token, gives a closed space a new server.

        What no node in reach has is declared lost. If the old server runs, use the space's `move`.
        """
        change = roster_calls.replace_server(recovery_link, server)
        replaced = self._transport.writer.write(change)
        return self._space_handle(calls.label(replaced))

    def status(self, topic: str) -> Status:
        """Whether the history is `complete` right now. If not, `text` says why."""
        return self._transport.run(calls.topic_status(topic))

    def publish(
        self, topic: str, *entries: str | bytes, force: bool = False, key: str | None = None
    ) -> list[str]:
        """Appends all entries or none, and returns their hashes once they are durable.

        `force` and `key` are as for `TopicHandle.publish`.
        """
        return list(self._transport.writer.write(calls.publish(topic, entries, force, key)))

    def follow(
        self, topic: str, after: str = "start"
    ) -> Generator[Message | Disconnected, None, None]:
        """Yields the state, then entries and sync events, and resumes if the node restarts.

        `after` is "start", "now" or the `cursor` of an earlier message. If the node has been
        restored since, it raises an `OsierError` with the code "start_over".
        """
        return self._transport.follow(TopicStream(topic, after))

    def close(self) -> None:
        """Finishes the writes, and ends all streams. Stops the node if `start` has started it."""
        try:
            self._transport.close()
        finally:
            if self._endpoint.process is not None:
                self._endpoint.process.stop()
        atexit.unregister(self._close_at_exit)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _close_at_exit(self, parent_pid: int) -> None:
        # A forked child shares its parent's sockets, and must not shut them down.
        if os.getpid() == parent_pid:
            self.close()

    def _space_handle(self, label: calls.Label) -> SpaceHandle:
        me = self._transport.run(roster_calls.member(label))
        return SpaceHandle(self._transport, label, me)
