"""An HTTP response, and a strict parser that reads it from the bytes on the wire."""

from __future__ import annotations

import dataclasses
import re
from typing import Final

BODILESS: Final = frozenset({204, 304})
OUTLINED: Final = frozenset(
    {b"content-type", b"content-length", b"content-range", b"content-encoding", b"vary"}
    | {b"content-disposition", b"transfer-encoding", b"etag", b"last-modified", b"location"}
)
"""The response headers that the checks examine. Others may hold secrets, such as cookies."""
_STATUS = re.compile(rb"HTTP/1\.[01] ([1-5][0-9][0-9])(?: ([^\r\n\0]*))?")
_FIELD = re.compile(rb"([!#$%&'*+.^_`|~0-9A-Za-z-]+):[ \t]*([^\r\n\0]*)")
_CHUNK = re.compile(rb"([0-9A-Fa-f]{1,8})(?:;[^\r\n]*)?\r\n")


@dataclasses.dataclass(frozen=True, slots=True)
class Answer:
    """An HTTP response. A `status` of 0 means that no valid response arrived."""

    status: int
    headers: tuple[tuple[bytes, bytes], ...] = ()
    body: bytes = b""
    problem: str = ""
    """The response's protocol error, without any input data. It is empty for a valid response."""
    error: BaseException | None = None
    """The exception that caused a failure, if the server exposes it."""

    def header(self, name: bytes) -> bytes | None:
        """Return the first value of the header `name`, which must be in lower case, or None."""
        return next((value for key, value in self.headers if key == name), None)

    def outline(self) -> str:
        """Summarize the response for a crash report, without a body that may hold leaked data."""
        headers = [b"%b: %b" % header for header in self.headers if header[0] in OUTLINED]
        parts = (f"status {self.status}", *(header.decode("latin-1") for header in headers))
        return "; ".join((*parts, f"{len(self.body)} bytes of body"))

    def because(self, error: BaseException | None) -> Answer:
        """Attach `error` to a 5xx or missing response. Return any other response unchanged."""
        failed = self.status >= 500 or not self.status
        return dataclasses.replace(self, error=error) if failed else self


NOTHING: Final = Answer(0)
REFUSED: Final = Answer(400)
"""The response of a gateway that rejects a request instead of passing it on."""


def read(wire: bytes, method: bytes, *, closed: bool) -> Answer:
    """Parse the response to a `method` request.

    `closed` means that the server closed the stream.
    """
    if not wire:
        return NOTHING
    head, separator, rest = wire.partition(b"\r\n\r\n")
    lines = head.split(b"\r\n")
    status = _STATUS.fullmatch(lines[0])
    if status is None and b"HTTP/" not in wire[:16]:
        # A request line without a version gets an HTTP/0.9 response, which has no headers.
        return Answer(200, (), wire, "no status line")
    if status is None or not separator:
        return Answer(0, (), wire, "malformed status line" if separator else "unfinished head")
    headers: list[tuple[bytes, bytes]] = []
    for line in lines[1:]:
        field = _FIELD.fullmatch(line)
        if field is None:
            return Answer(int(status[1]), tuple(headers), rest, "malformed header")
        headers.append((field[1].lower(), field[2].rstrip(b" \t")))
    answer = Answer(int(status[1]), tuple(headers))
    if answer.status < 200:
        return read(rest, method, closed=closed)
    body, problem = _body(answer, rest, method, closed=closed)
    return dataclasses.replace(answer, body=body, problem=problem)


def _body(answer: Answer, rest: bytes, method: bytes, *, closed: bool) -> tuple[bytes, str]:
    """Return the body and its framing problem, which is "" if there is none."""
    if method == b"HEAD" or answer.status in BODILESS:
        return rest, "a body where none may be" if rest else ""
    lengths = {value for name, value in answer.headers if name == b"content-length"}
    if answer.header(b"transfer-encoding") is not None:
        return _chunked(rest) if not lengths else (rest, "two framings")
    if not lengths:
        return rest, "" if closed else "no end of the body"
    length = lengths.pop()
    if lengths or not length.isdigit():
        return rest, "malformed length"
    if int(length) != len(rest):
        return rest, f"a body {'shorter' if len(rest) < int(length) else 'longer'} than its length"
    return rest, ""


def _chunked(rest: bytes) -> tuple[bytes, str]:
    body = bytearray()
    at = 0
    while True:
        size = _CHUNK.match(rest, at)
        if size is None:
            return bytes(body), "malformed chunk"
        at, length = size.end(), int(size[1], 16)
        if length == 0:
            return bytes(body), "" if rest[at:] == b"\r\n" else "more after the last chunk"
        body += rest[at : at + length]
        if rest[at + length : at + length + 2] != b"\r\n":
            return bytes(body), "unfinished chunk"
        at += length + 2
