"""Recognizes from its responses that a user's server is not being tested."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.support.errors import ServerGoneError
from fuzzfarm.targets.toolkit import remarks

TIMED_OUT: Final = "no end within the time"
CLOSED: Final = "the connection is closed without an answer"
"""Problems of a response. These texts are part of crash IDs."""
SILENT: Final = "the server did not respond within 5 s: see whether it hangs, and restart it"
HANGS_UP: Final = (
    "the server closed the connection without a response: see its log, "
    "and check that the port serves plain HTTP"
)
NOT_HTTP: Final = "the responses were not HTTP: check that the port serves plain HTTP, without TLS"
LOGIN: Final = "the server demanded a login (401 or 407): turn authentication off for the test"
THROTTLED: Final = "the server limited the request rate (429): turn the limit off for the test"
FAILS: Final = "the server failed with status 5xx: see its log, and start the services it needs"
REJECTS: Final = (
    "the server rejected all requests (4xx other than 404): "
    "check that it serves plain HTTP for the host localhost"
)
NO_CANARIES: Final = (
    "requests could show a leak of your own files only if canaries mark those: "
    "python -m fuzzfarm.targets.path.inputs.canaries ROOT"
)
UNAVAILABLE: Final = (502, 503, 504)
STREAK: Final = 20
"""The number of error responses in a row that shows that a server rejects or fails everything."""


class KilledError(ServerGoneError):
    """The server failed to serve a request, and was gone right afterwards."""

    def __init__(self, message: str, answer: Answer) -> None:
        super().__init__(message)
        self.answer = answer


class ResponseMonitor:
    """The state of a server, as the first response of each execution shows it."""

    def __init__(self) -> None:
        self._first: Answer | None = None
        self._streak = 0
        self.canaries: str | None = None
        """Why the canaries cannot be reached, "" if they can, or None if that is unknown."""
        self.files: list[bytes] | None = None
        """The targets of some files for which the server has ranges, once they were looked for."""
        self.links_declaration = ""
        """The settings that would let `contain` check symbolic links, or "" if none are lacking."""

    def note(self, answer: Answer) -> Answer:
        """Record a response, and return it."""
        self._first = self._first or answer
        return answer

    @property
    def timed_out(self) -> bool:
        """Whether the first request of this execution timed out."""
        return self._first is not None and self._first.problem == TIMED_OUT

    @contextlib.contextmanager
    def execution(self, *, needs_canaries: bool = False) -> Iterator[None]:
        """Count this execution as untested if it passes without a usable response or canaries."""
        self._first = None
        if needs_canaries and self.links_declaration:
            remarks.unchecked("symbolic links", self.links_declaration)
        yield
        if reason := self._reason() or (self.canaries if needs_canaries else ""):
            remarks.untested(reason)
        elif needs_canaries and self.canaries is None:
            remarks.remark(NO_CANARIES)

    def _reason(self) -> str:
        answer = self._first
        if answer is None:
            return ""
        status = answer.status
        self._streak = self._streak + 1 if status >= 400 and status != 404 else 0
        if answer.problem == TIMED_OUT and not answer.body:
            return SILENT
        if answer.problem == CLOSED:
            return HANGS_UP
        if answer.problem and not answer.headers and not answer.body.startswith(b"HTTP/"):
            return NOT_HTTP
        if status in (401, 407):
            return LOGIN
        if status == 429:
            return THROTTLED
        if status in UNAVAILABLE or (status >= 500 and self._streak >= STREAK):
            return FAILS
        return REJECTS if self._streak >= STREAK else ""
