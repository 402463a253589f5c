"""The `serve` check: a server's responses for one file agree with each other.

The content of a server is unknown, so its response to a plain request is the oracle.
"""

from __future__ import annotations

import re
import urllib.parse
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.path.checks import known_files, preconditions, ranges, rules
from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.checks.wording import reworded
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import ORDINARY
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

MOST_BYTES: Final = 1 << 20
LEAST_DISTINCT_BYTES: Final = 8
"""The size from which a body is sure to be a file of the test site, and no coincidence."""
_PLAIN_VALUE: Final = re.compile(rb"[\x20-\x7e]+")


def check(data: bytes, server: FileServer) -> None:
    """Raise Violation for a wrong file, range or answer to a precondition.

    A request for no file goes to known files. Without a range, it stands for the ranges at the
    ends of a file.
    """
    with server.watch(), server.monitor.execution():
        request = server.parse(data)
        requested = request.header(b"range")
        if requested is not None and not _PLAIN_VALUE.fullmatch(requested):
            requested = None
        own = _whole(request.target, server) if request.method == b"GET" else None
        if own is not None:
            _require_decoded_once(request, own)
        for target in [request.target] if own else known_files.of(server):
            whole = _whole(target, server)
            if whole is None:
                continue
            preconditions.require_evaluated(request, target, whole, server)
            for value in [requested] if requested else _at_the_ends(len(whole.body)):
                _require_part(Request(b"GET", target, ((b"Range", value),)), whole.body, server)


def _whole(target: bytes, server: FileServer) -> Answer | None:
    """Return a successful response, if its body is long enough to have inner ranges."""
    answer = server.ask(Request(b"GET", target))
    if answer.status != 200 or answer.problem or answer.header(b"content-encoding") is not None:
        return None
    return answer if 4 <= len(answer.body) <= MOST_BYTES else None


def _require_decoded_once(request: Request, answer: Answer) -> None:
    """Raise Violation for the file of the test site that a name means when it is decoded twice."""
    once = urllib.parse.unquote(request.path.rpartition(b"/")[2].decode("latin-1"))
    twice = urllib.parse.unquote(once)
    is_distinct = twice != once and len(answer.body) >= LEAST_DISTINCT_BYTES
    if is_distinct and answer.body == ORDINARY.get(twice):
        note("sent", request.wire)
        violation = Violation("serve: a name is decoded twice", f"{once!r} gives {twice!r}")
        raise rules.FINDS_FILES.broken(violation)


def _require_part(request: Request, content: bytes, server: FileServer) -> None:
    answer = server.ask(request)
    requested = request.headers[0][1]
    problem = ""
    if answer.status == 206 and answer.header(b"content-encoding") is None:
        problem = ranges.part_problem(answer, content, requested)
    elif answer.status == 416:
        problem = ranges.refusal_problem(answer, content, requested)
    if problem and not ((again := _whole(request.target, server)) and again.body == content):
        rules.RANGES.excuse("changing-content")
        return
    with rules.RANGES:
        if problem:
            note("sent", request.wire)
            note("response", answer.outline)
            raise reworded(f"serve: {problem}", f"the whole response has {len(content):,} bytes")


def _at_the_ends(size: int) -> Iterator[bytes]:
    last = size - 1
    closed = ("0-0", f"1-{last - 1}", f"0-{last}", f"0-{size}", f"{last}-{last}")
    open_ended = ("0-", f"{last}-", f"{size}-")
    suffixes = ("-1", f"-{last}", f"-{size}", f"-{size + 1}")
    return (f"bytes={span}".encode() for span in (*closed, *open_ended, *suffixes))
