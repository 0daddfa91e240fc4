"""The error type of the SDK."""


class OsierError(Exception):
    """A failed call. `status` is the HTTP status, or None if the node did not refuse a request.

    `code` names the errors that an app can act on, and is otherwise None:

    - "outbox_full": too many writes wait for an archive.
    - "recovering": a write was held back.
    - "start_over": a resume point is from before a restore.
    - "no_list": a space's list of topics could not be fetched.
    """

    def __init__(
        self, error: str, hint: str, status: int | None = None, code: str | None = None
    ) -> None:
        super().__init__(f"{error}; {hint}" if hint else error)
        self.status = status
        self.code = code
