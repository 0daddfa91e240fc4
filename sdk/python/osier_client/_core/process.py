"""A private node: a child process that ends when its standard input closes."""

import json
import logging
import os
import subprocess
import tempfile
import threading
from collections import deque
from collections.abc import Mapping
from pathlib import Path
from typing import IO

from .binary import find_binary
from .error import OsierError

# A clean stop takes milliseconds. The store survives being killed after this.
_STOP_TIMEOUT_S = 30

# Enough for the error with which the node ends, including a usage message.
_LOG_LINES_KEPT = 8

_log = logging.getLogger("osier_client.node")

# The pipes that keep nodes alive. Holding them here keeps a node running until it is stopped.
_lifelines: set[IO[bytes]] = set()


class NodeProcess:
    def __init__(
        self,
        data_dir: Path,
        binary: str | Path | None,
        listen_p2p: str | None,
        settings: Mapping[str, object] | None,
    ) -> None:
        self._data_dir = data_dir
        program = find_binary(binary)
        chosen = {"listen_api": "127.0.0.1:0", "listen_relay": "off", **(settings or {})}
        if listen_p2p is not None:
            chosen["listen_p2p"] = listen_p2p
        text = "".join(f"{key} = {_toml(value)}\n" for key, value in chosen.items())
        # In a file, unlike in the environment, the node refuses a misspelled key. Naming a file
        # also keeps it from reading an osier.toml in the working directory.
        self._settings_dir = tempfile.TemporaryDirectory(prefix="osier-")
        settings_file = Path(self._settings_dir.name) / "settings.toml"
        settings_file.write_text(text, encoding="utf-8")
        command = [program, "run", "--json", "--until-stdin-closes"]
        command += [f"--data-dir={data_dir}", f"--config={settings_file}"]
        try:
            self._child = subprocess.Popen(
                command,
                env=_environment(),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
                # Ctrl-C is for the app, which may still need its node while it shuts down.
                start_new_session=True,
            )
        except OSError as error:
            self._settings_dir.cleanup()
            hint = "check that it was built for this platform"
            raise OsierError(f"cannot run {program} ({error})", hint, code="no_binary") from error
        assert self._child.stdin
        self._lifeline = self._child.stdin
        _lifelines.add(self._lifeline)
        self._last_lines: deque[str] = deque(maxlen=_LOG_LINES_KEPT)
        self._log_reader = threading.Thread(target=self._read_log, name="osier-log", daemon=True)
        self._log_reader.start()

    def wait_until_ready(self) -> str:
        """Blocks until the node serves its API, and returns its id."""
        assert self._child.stdout
        try:
            with self._child.stdout as output:
                banner = output.readline()
        finally:
            self._settings_dir.cleanup()
        try:
            return str(json.loads(banner)["node"])
        except (ValueError, KeyError, TypeError):
            self.stop()
        why = self.describe_exit() or ""
        code = "in_use" if "another osier is using it" in why else "start_failed"
        raise OsierError(f"cannot start a node on {self._data_dir}", why, code=code)

    def stop(self) -> None:
        """Blocks until the node has ended, so that its directory is free."""
        _lifelines.discard(self._lifeline)
        self._lifeline.close()
        try:
            self._child.wait(_STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._child.kill()
            self._child.wait()
        self._log_reader.join(_STOP_TIMEOUT_S)

    def describe_exit(self) -> str | None:
        """Returns None while the node runs."""
        code = self._child.poll()
        if code is None:
            return None
        if code < 0:
            return f"it was killed by signal {-code}"
        return "\n".join([f"it ended with exit code {code}:", *self._last_lines]).rstrip(":")

    def _read_log(self) -> None:
        # The pipe must be drained, or the node would block when it is full.
        assert self._child.stderr
        with self._child.stderr as lines:
            for line in lines:
                text = line.decode(errors="replace").rstrip()
                self._last_lines.append(text)
                _log.info("%s", text)


def _environment() -> dict[str, str]:
    """Settings meant for the user's own node must not reach a private one."""
    return {
        name: value
        for name, value in os.environ.items()
        if name == "OSIER_LOG" or not name.startswith("OSIER_")
    }


def _toml(value: object) -> str:
    if isinstance(value, Mapping):
        pairs = [f"{key} = {_toml(inner)}" for key, inner in value.items()]
        return "{" + ", ".join(pairs) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(_toml(element) for element in value) + "]"
    if isinstance(value, Path):
        value = str(value)
    # Strings, numbers and booleans are written as in JSON.
    return json.dumps(value, ensure_ascii=False)


def _close_lifelines() -> None:
    """A forked child, as `multiprocessing` makes them, must not keep its parent's nodes alive."""
    for lifeline in _lifelines:
        lifeline.close()
    _lifelines.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_lifelines)
