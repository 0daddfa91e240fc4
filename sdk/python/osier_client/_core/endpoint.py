"""How to reach the node on a data directory, and what to say if that fails."""

import json
import os
import re
import socket
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import httpx

from .error import UPGRADE_HINT, OsierError, closed, unknown_outcome
from .process import NodeProcess
from .steps import Request
from .text import well_formed

CLIENT_OPTIONS: dict[str, Any] = {
    "timeout": 60,
    # No proxy may see the token.
    "trust_env": False,
}

# On, for 0 seconds. Windows has shorter fields.
_NO_LINGER = struct.pack("HH" if os.name == "nt" else "ii", 1, 0)

TRANSPORT_OPTIONS: dict[str, Any] = {
    "trust_env": False,
    # Without idle connections there is nothing to close.
    "limits": httpx.Limits(max_keepalive_connections=0),
    # Each call would otherwise keep a port in TIME_WAIT, and a busy program would run out of them.
    "socket_options": [(socket.SOL_SOCKET, socket.SO_LINGER, _NO_LINGER)],
}

# An idle stream carries a keep-alive every 15 s. A node that misses one proves nothing any more.
_SILENCE_S = 20

# These requests store nothing, so a lost reply leaves nothing in doubt.
_UNSTORED = re.compile("/v1/(timelines/|topics/[^/]+/ephemeral$)")


def resolve_data_dir(data_dir: str | Path | None) -> Path:
    data_home = Path(os.getenv("XDG_DATA_HOME") or Path.home() / ".local/share")
    named = data_dir or os.getenv("OSIER_DATA_DIR") or data_home / "osier"
    return Path(named).expanduser()


def expect_keep_alives(response: httpx.Response) -> None:
    """Shortens the timeout of a stream that is open, and has not been read yet."""
    response.request.extensions["timeout"]["read"] = _SILENCE_S


class Endpoint:
    def __init__(self, data_dir: Path) -> None:
        self.data_dir = data_dir
        self.process: NodeProcess | None = None
        self._is_closed = False
        self._interrupts: set[Interrupt] = set()

    def arguments(self, request: Request) -> dict[str, Any]:
        """The request, as httpx takes it."""
        if self._is_closed:
            raise closed(f"the client of the node on {self.data_dir}")
        # Read for each request, because both change when the node restarts.
        try:
            address = json.loads((self.data_dir / "run.json").read_text())["api"]
            token = (self.data_dir / "api.token").read_text().strip()
        except (OSError, ValueError, KeyError) as error:
            raise self.unreachable(error) from error
        if not address:
            raise self.unreachable("its API is off")
        content = None
        if request.body is not None:
            content = well_formed(json.dumps(request.body, ensure_ascii=False)).encode()
        return {
            "method": request.method,
            "url": f"http://{address}{request.path}",
            "headers": {"Authorization": f"Bearer {token}", "Content-Type": "application/json"},
            "content": content,
        }

    def lost(self, request: Request, cause: httpx.TransportError) -> OsierError:
        """The error of a request that has no complete reply."""
        is_change = request.method != "GET" and not _UNSTORED.match(request.path)
        is_sent = not isinstance(cause, httpx.ConnectError | httpx.ConnectTimeout)
        if is_change and is_sent:
            why = (self.process and self.process.describe_exit()) or _describe(cause)
            return unknown_outcome(f"the node on {self.data_dir} did not answer ({why})")
        return self.unreachable(cause)

    def unreachable(self, cause: object) -> OsierError:
        error = f"cannot reach a node on {self.data_dir} ({_describe(cause)})"
        if isinstance(cause, httpx.TimeoutException):
            hint = "it runs, but is paused or waits for its disk"
        elif self.process is None:
            hint = "start one with `osier run`"
        else:
            hint = self.process.describe_exit() or ""
        return OsierError(error, hint, code="unreachable")

    @contextmanager
    def interrupt_on_close(self, interrupt: "Interrupt") -> Iterator[None]:
        self._interrupts.add(interrupt)
        try:
            yield
        finally:
            self._interrupts.discard(interrupt)

    def close(self) -> None:
        """Ends all streams, and refuses further requests."""
        self._is_closed = True
        for interrupt in self._interrupts.copy():
            interrupt.trigger()


def refusal(status: int, body: bytes) -> OsierError:
    try:
        fields = json.loads(body)
        # Only a node of an earlier release leaves out the code, or lacks a parameter of the SDK.
        if ("code" not in fields or status == 400) and "unknown field `" in fields["error"]:
            return OsierError(fields["error"], UPGRADE_HINT, status, "unsupported")
        return OsierError(fields["error"], fields["hint"], status, fields.get("code"))
    except (ValueError, KeyError, TypeError):
        return OsierError(f"unexpected HTTP {status}", "", status)


def _describe(cause: object) -> str:
    # The timeouts of httpx may have no text.
    return str(cause) or type(cause).__name__


class Interrupt:
    """Ends a stream from outside, even while its reader waits for the socket."""

    def __init__(self) -> None:
        self.event = threading.Event()
        self._socket: socket.socket | None = None

    def attach(self, response: httpx.Response) -> None:
        self._socket = response.extensions["network_stream"].get_extra_info("socket")
        if self.event.is_set():
            self.trigger()

    def trigger(self) -> None:
        self.event.set()
        if self._socket is not None:
            # The reader may have closed the socket already.
            with suppress(OSError):
                self._socket.shutdown(socket.SHUT_RDWR)
