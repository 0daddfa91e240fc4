"""The states that the SDK words itself, and the operator's side of a node's status."""

from collections.abc import Mapping

# The line for an app's users, by the code of the state.
TEXTS = {
    "loading": "Loading.",
    "unconfirmed": "Messages may be missing: no server can confirm this now. Trying again.",
    "diverged": "Messages may be missing: the servers disagree.",
    "disconnected": "Reconnecting. This may be out of date.",
    "ended": "Not updated any more.",
}


def details_of(status: Mapping[str, object]) -> str:
    """A node of release 0.3.0 has them in its `text`."""
    return str(status.get("details", status["text"]))
