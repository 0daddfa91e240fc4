"""A call is a generator of steps, so that one definition serves both kinds of I/O.

It yields a `Request` and receives the JSON of the response, or the `OsierError` is raised in it.
"""

from collections.abc import Generator
from dataclasses import dataclass
from typing import Any, TypeAlias, TypeVar
from urllib.parse import quote, urlencode

from .text import well_formed, without_line_end

T = TypeVar("T")


@dataclass(frozen=True)
class Request:
    method: str
    path: str
    body: object = None


@dataclass(frozen=True)
class Pause:
    seconds: float


Steps: TypeAlias = Generator[Request | Pause, Any, T]


def path(*segments: str, **query: str | int | None) -> str:
    """The path of a route below `/v1`. Parameters that are None or False are left out."""
    route = "/v1/" + "/".join(_escape(segment) for segment in segments)
    parameters = {}
    for name, value in query.items():
        if value is True:
            parameters[name] = "true"
        elif value is not None and value is not False:
            parameters[name] = _clean(str(value))
    return f"{route}?{urlencode(parameters)}" if parameters else route


def _escape(segment: str) -> str:
    # An argument of "." or ".." would otherwise be resolved like a directory, to another route.
    return quote(_clean(segment), safe="").replace(".", "%2E")


def _clean(value: str) -> str:
    return well_formed(without_line_end(value))
