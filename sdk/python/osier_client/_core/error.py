"""The error type of the SDK."""

UPGRADE_HINT = "the node is of an earlier release, so upgrade it"

_CODES = {
    401: "unauthorized",
    403: "not_permitted",
    404: "not_found",
    409: "conflict",
    413: "too_large",
}


class OsierError(Exception):
    """A failed call. `status` is the HTTP status, or None if the node did not refuse a request.

    `code` names the cause for programs, such as "too_large". The README lists the codes.
    """

    def __init__(
        self, error: str, hint: str, status: int | None = None, code: str | None = None
    ) -> None:
        super().__init__(f"{error}; {hint}" if hint else error)
        self.status = status
        self.code: str = code or _code_of(status)


def closed(what: str = "this client") -> OsierError:
    return OsierError(f"{what} is closed", "", code="closed")


def unknown_outcome(why: object) -> OsierError:
    """A change was sent, and no reply says whether the node has made it."""
    hint = "look whether it is there before you repeat it, unless you gave it a `key`"
    return OsierError(f"this may or may not have been written: {why}", hint, code="unknown_outcome")


def is_in_doubt(error: Exception) -> bool:
    """Whether a failed change may have been made, by the node or by a closed space's server."""
    return isinstance(error, OsierError) and error.code in ("unknown_outcome", "unanswered")


def is_temporary(error: OsierError) -> bool:
    """The node is away, has restarted with a new token, or is busy."""
    if error.status is None:
        return error.code not in ("closed", "unsupported", "start_over")
    return error.status in (401, 503)


def _code_of(status: int | None) -> str:
    if status is None or status >= 500:
        return "other"
    return _CODES.get(status, "invalid_input")
