"""A typed client for the local API of an Osier node."""

import base64
import json
import os
import time
from collections.abc import Generator, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Literal, TypedDict, cast
from urllib.parse import quote

import httpx
from httpx_sse import EventSource

from .schema import Entry, Message, Status, Topic

__all__ = ["Disconnected", "Entry", "Message", "Osier", "OsierError", "Status", "Topic", "texts"]

# An idle stream carries a keep-alive every 15 s.
_TIMEOUT_S = 60
_RETRY_S = 1
_CONTROL_KIND = 2


class OsierError(Exception):
    """A failed request. `status` is the HTTP status, or None if the node was not reached.

    `code` is "recovering" for a write that was held back, "start_over" for a resume point from
    before a restore, and otherwise None.
    """

    def __init__(
        self, error: str, hint: str, status: int | None = None, code: str | None = None
    ) -> None:
        super().__init__(f"{error}; {hint}" if hint else error)
        self.status = status
        self.code = code


class Disconnected(TypedDict):
    """The stream lost the node. Completeness is unknown until the next `state` message."""

    type: Literal["disconnected"]
    text: str


class Osier:
    """The node that runs on a data directory. Topics are given by name, id or id prefix."""

    def __init__(self, data_dir: str | Path | None = None) -> None:
        data_home = Path(os.getenv("XDG_DATA_HOME") or Path.home() / ".local/share")
        named = data_dir or os.getenv("OSIER_DATA_DIR") or data_home / "osier"
        self.data_dir = Path(named).expanduser()
        # No proxy may see the token. Without idle connections there is nothing to close.
        limits = httpx.Limits(max_keepalive_connections=0)
        self._http = httpx.Client(timeout=_TIMEOUT_S, trust_env=False, limits=limits)

    def topics(self) -> list[Topic]:
        return cast(list[Topic], self._json("GET", "/v1/topics")["topics"])

    def status(self, topic: str) -> Status:
        """Whether the history is `complete` right now. If not, `text` says why."""
        return cast(Status, self._json("GET", _path(topic))["status"])

    def publish(self, topic: str, *entries: str | bytes, force: bool = False) -> list[str]:
        """Appends all entries or none, and returns their hashes once they are durable.

        `force` writes even if the node is recovering lost entries, which may fork its chain.
        """
        drafts = [
            entry if isinstance(entry, str) else {"base64": base64.b64encode(entry).decode()}
            for entry in entries
        ]
        query = "?force=true" if force else ""
        written = self._json("POST", f"{_path(topic)}/entries{query}", {"entries": drafts})
        return cast(list[str], written["hashes"])

    def follow(
        self, topic: str, after: str = "start"
    ) -> Generator[Message | Disconnected, None, None]:
        """Yields the state, then entries and sync events, and resumes if the node restarts.

        `after` is "start", "now" or the `cursor` of an earlier message. If the node has been
        restored since, it raises an `OsierError` with the code "start_over".
        """
        connected = started = False
        while True:
            try:
                for message in self._stream(topic, after):
                    if message["type"] == "broken":
                        raise OsierError(message["error"], "run `osier check`", 500)
                    # Resume by id: the name may refer to another topic by then.
                    topic, after = message["topic"], message.get("cursor") or message["position"]
                    connected = started = True
                    yield message
                reason = "the node closed the stream"
            except OsierError as error:
                if not started or error.status not in (None, 401, 503):
                    raise
                reason = str(error)
            if connected:
                connected = False
                yield {"type": "disconnected", "text": f"reconnecting: {reason}"}
            time.sleep(_RETRY_S)

    def _stream(self, topic: str, after: str) -> Iterator[Message]:
        with self._request("GET", f"{_path(topic)}/events?from={quote(after)}") as response:
            for event in EventSource(response).iter_sse():
                # A keep-alive arrives as an event without data.
                if event.data:
                    yield event.json()

    def _json(self, method: str, path: str, body: object = None) -> Any:
        with self._request(method, path, body) as response:
            return json.loads(response.read())

    @contextmanager
    def _request(self, method: str, path: str, body: object = None) -> Iterator[httpx.Response]:
        address, token = self._locate()
        url, headers = f"http://{address}{path}", {"Authorization": f"Bearer {token}"}
        try:
            with self._http.stream(method, url, headers=headers, json=body) as response:
                if not response.is_success:
                    raise _refusal(response)
                yield response
        except httpx.TransportError as error:
            raise self._unreachable(error) from error

    def _locate(self) -> tuple[str, str]:
        # Read for each request, because both change when the node restarts.
        try:
            address = json.loads((self.data_dir / "run.json").read_text())["api"]
            token = (self.data_dir / "api.token").read_text().strip()
        except (OSError, ValueError, KeyError) as error:
            raise self._unreachable(error) from error
        if not address:
            raise self._unreachable("its API is off")
        return address, token

    def _unreachable(self, cause: object) -> OsierError:
        error = f"cannot reach a node on {self.data_dir} ({cause})"
        return OsierError(error, "start one with `osier run`")


def texts(entry: Entry) -> list[str]:
    """An entry's text items, without binary items and control records."""
    if entry["kind"] == _CONTROL_KIND:
        return []
    return [text for item in entry["items"] if isinstance(text := item.get("text"), str)]


def _path(topic: str) -> str:
    return f"/v1/topics/{quote(topic, safe='')}"


def _refusal(response: httpx.Response) -> OsierError:
    try:
        body = json.loads(response.read())
        return OsierError(body["error"], body["hint"], response.status_code, body.get("code"))
    except (ValueError, KeyError, TypeError):
        return OsierError(f"unexpected HTTP {response.status_code}", "", response.status_code)
