"""Sends preconditions that are made from a response's own validators (RFC 9110, section 13).

Servers differ on combined, malformed and weak conditions, so each request has one plain meaning.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

_TAG: Final = re.compile(rb'(?:W/)?"[\x21\x23-\x7e]*"')
_OTHER_TAG: Final = b'"fuzzfarm-other"'


class _Probe(NamedTuple):
    """Some headers, of which the last is under test, and the status that they rule out."""

    headers: dict[bytes, bytes]
    wrong_status: int
    problem: str


def require_evaluated(asked: Request, target: bytes, plain: Answer, server: FileServer) -> None:
    """Raise Violation if a status contradicts a precondition of a kind that `asked` has.

    `plain` is the response for the target without a precondition.
    """
    for probe in _probes(plain):
        *_, kind = probe.headers
        if asked.header(kind.lower()) is None:  # one wrong answer must not hide all others
            continue
        request = Request(b"GET", target, tuple(probe.headers.items()))
        answer = server.ask(request)
        if answer.status != probe.wrong_status:
            continue
        if _validators(server.ask(Request(b"GET", target))) != _validators(plain):
            rules.PRECONDITIONS.excuse("changing-content")
            return
        note("sent", request.wire)
        note("response", answer.outline)
        raise rules.PRECONDITIONS.broken(Violation(f"serve: {probe.problem}"))


def _validators(answer: Answer) -> tuple[bytes | None, bytes | None]:
    return answer.header(b"etag"), answer.header(b"last-modified")


def _probes(plain: Answer) -> Iterator[_Probe]:
    tag, date = _validators(plain)
    yield _Probe({b"If-Match": b"*"}, 412, "412 although If-Match holds")
    yield _Probe(
        {b"Range": b"bytes=1-", b"If-Range": _OTHER_TAG},
        206,
        "Range is honored although If-Range has a different ETag",
    )
    if tag is None:
        return
    yield _Probe({b"If-None-Match": _OTHER_TAG}, 304, "304 although no ETag matches")
    if date is not None:
        yield _Probe(
            {b"If-None-Match": _OTHER_TAG, b"If-Modified-Since": date},
            304,
            "304 by If-Modified-Since although no ETag matches",
        )
    if not _TAG.fullmatch(tag):  # a server need not recognize a malformed tag, not even its own
        return
    yield _Probe({b"If-None-Match": tag}, 200, "200 instead of 304, although the ETag matches")
    if not tag.startswith(b"W/"):
        yield _Probe({b"If-Match": tag}, 412, "412 although If-Match holds")
