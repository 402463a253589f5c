"""The `serve` check: plain requests get exactly their file, and missing files get a 4xx status.

This is the positive control, because a server that rejects everything would pass `contain`.
"""

from __future__ import annotations

import gzip
import html
import re
import urllib.parse
from typing import Final

from fuzzfarm.targets.path.checks import (
    file_headers,
    own_ranges,
    preconditions,
    ranges,
    rules,
)
from fuzzfarm.targets.path.checks.plain_requests import CONDITIONS, Ordinary, ordinary
from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.checks.wording import reworded
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import shown_body
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

MAX_LINKS: Final = 64
MAX_HOPS: Final = 3
"""The maximum number of redirects before the response for a directory."""
_HREF = re.compile(rb"<a[^>]*? href=(?:\"([^\"]*)\"|'([^']*)'|([^\"'>\s]+))", re.IGNORECASE)
_UNREADABLE = re.compile(rb"(?:socket|dangling|loop|\.\.|link-|bytes|packed|\?)")


def check(data: bytes, server: FileServer) -> None:
    """Raise Violation if a plain request does not get the expected response."""
    if not server.mounts:  # the content of a user's server is unknown
        with server.watch(), server.monitor.execution():
            own_ranges.require_ranges(server.parse(data), server)
        return
    request = server.parse(data)
    wanted = ordinary(request, server)
    if wanted is None:
        return
    note("sent", request.wire)
    answer = server.ask(request)
    note("response", answer.outline)
    if answer.status >= 500 or not answer.status:
        return  # `total` reports these failures
    if wanted.directory and not wanted.slash and _redirects(answer):
        _require_arrival(request, answer, server)
    elif wanted.content is None:
        with rules.FINDS_FILES:
            _require_missing(request, answer, wanted, server)
    else:
        with rules.FINDS_FILES:
            _require_content(request, answer, wanted, server)
        _require_fitting(request, answer, wanted, server)


def _require_missing(
    request: Request, answer: Answer, wanted: Ordinary, server: FileServer
) -> None:
    if wanted.directory:
        if wanted.mount.listing:
            if wanted.slash and answer.status == 200:
                _require_links(request, answer, server)
        elif answer.status in (206, 304):
            raise Violation(f"serve: a directory without an index has status {answer.status}")
        return
    if not 400 <= answer.status < 500:
        raise Violation(f"serve: a missing file has status {answer.status}")


def _require_content(
    request: Request, answer: Answer, wanted: Ordinary, server: FileServer
) -> None:
    content = wanted.content or b""
    names = {name.lower() for name, _ in request.headers}
    requested = request.header(b"range")
    about = "an index" if wanted.directory else "a file"
    match answer.status:
        case 200:
            _require_whole(request, answer, content, about)
        case 206 if requested is not None:
            if answer.header(b"content-encoding") is None:
                bodiless = request.method == b"HEAD"
                _raise(ranges.part_problem(answer, content, requested, bodiless=bodiless))
        case 304 | 412 if names & CONDITIONS:
            return
        case 400 | 416 if requested is not None:
            if _plain(request, server).header(b"content-encoding") is None:
                _raise(ranges.refusal_problem(answer, content, requested))
        case status:
            plain = server.ask(Request(request.method, request.target))
            why = _why(names) if plain.status != status else ""
            raise Violation(f"serve: {about} has status {status}{why}")


def _plain(request: Request, server: FileServer) -> Answer:
    """Request the same target without Range and preconditions, but with its Accept-Encoding."""
    accepted = request.header(b"accept-encoding")
    headers = () if accepted is None else ((b"Accept-Encoding", accepted),)
    return server.ask(Request(b"GET", request.target, headers))


def _raise(problem: str) -> None:
    if problem:
        raise reworded(f"serve: {problem}")


def _why(names: set[bytes]) -> str:
    """Return a suffix that lists the request's precondition headers, which may be the cause."""
    found = sorted(name.decode() for name in names & CONDITIONS)
    return f" with {', '.join(found)}" if found else ""


def _require_fitting(
    request: Request, answer: Answer, wanted: Ordinary, server: FileServer
) -> None:
    """Check that the response fits the preconditions and that its headers describe the file."""
    if {name.lower() for name, _ in request.headers} & CONDITIONS:
        plain = _plain(request, server)
        if plain.status == 200 and answer.header(b"content-encoding") is None:
            _raise(preconditions.problem(request, plain, answer))
    if not wanted.directory:
        _raise(file_headers.problem(request, answer))


def _require_whole(request: Request, answer: Answer, content: bytes, about: str) -> None:
    coding = answer.header(b"content-encoding") or b"identity"
    if coding not in (b"identity", b"gzip"):
        return
    if request.method == b"HEAD":
        length = answer.header(b"content-length")
        if length is not None and coding == b"identity" and length != b"%d" % len(content):
            raise Violation(
                "serve: the Content-Length for HEAD is not the size of the file",
                key="serve: HEAD tells another length than GET",
                expected=b"%d" % len(content),
                actual=length,
            )
        return
    try:
        body = gzip.decompress(answer.body) if coding == b"gzip" else answer.body
    except (OSError, EOFError) as error:
        raise Violation(
            "serve: the gzip body cannot be decompressed",
            str(error),
            key="serve: an encoding that cannot be decoded",
        ) from None
    if body != content:
        raise Violation(
            f"serve: {about} is served with the wrong content",
            key=f"serve: {about} with another content",
            expected=content,
            actual=shown_body(body),
        )


def _require_arrival(request: Request, answer: Answer, server: FileServer) -> None:
    """Check that a directory redirects only to its own path, and only a few times."""
    here = request.path
    for _ in range(MAX_HOPS):
        link = answer.header(b"location") or b""
        there = urllib.parse.urlsplit(urllib.parse.urljoin(here, link)).path
        if _decoded(there).rstrip(b"/") != _decoded(request.path).rstrip(b"/"):
            raise Violation(
                "serve: a directory redirects to a different path",
                repr(link),
                key="serve: a directory redirects to something else",
            )
        if there == here:
            raise Violation(
                "serve: a directory redirects to itself in a loop",
                repr(link),
                key="serve: a directory redirects to itself for ever",
            )
        here = there
        answer = server.ask(Request(b"GET", here))
        if not _redirects(answer):
            return
    raise Violation(
        f"serve: a directory still redirects after {MAX_HOPS} hops",
        key="serve: a directory redirects for ever",
    )


def _redirects(answer: Answer) -> bool:
    return answer.status in (301, 302, 303, 307, 308)


def _decoded(path: bytes) -> bytes:
    return urllib.parse.unquote_to_bytes(path)


def _require_links(request: Request, answer: Answer, server: FileServer) -> None:
    """Check that no link in a directory listing leads to a 4xx status."""
    kind = answer.header(b"content-type") or b""
    if b"html" not in kind or request.method == b"HEAD":
        return
    here = request.path.decode("latin-1")
    for found in _HREF.findall(answer.body)[:MAX_LINKS]:
        link = html.unescape(b"".join(found).decode("latin-1"))
        if _UNREADABLE.match(urllib.parse.unquote_to_bytes(link).rpartition(b"/")[2] or b".."):
            continue
        target = urllib.parse.urljoin(here, link).encode("latin-1", "replace")
        status = server.ask(Request(b"GET", target)).status
        if 400 <= status < 500:
            raise Violation(
                "serve: a directory listing has a broken link",
                f"{link!r} has status {status}",
                key="serve: a listing links to nothing",
            )
