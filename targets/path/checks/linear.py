"""The `linear` check: response time grows at most linearly when a part of a request is repeated.

Servers merge identical ranges, so repeated ranges are made ascending and disjoint. A single range
grows by its digits. A list grows by its ranges and is also requested with HEAD, because sending
many parts is slow enough to hide the cost of sorting them.
"""

from __future__ import annotations

import dataclasses
import functools
import itertools
import re
from typing import Final

from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.support.effort import Account
from fuzzfarm.targets.toolkit import growth, resource
from fuzzfarm.targets.toolkit.growth import Growth

LIMIT_BYTES: Final = 32768
"""The largest request size, which matches the header limits of servers."""
SETTLED_S: Final = 1.0
"""Below this time, linear growth of a range list proves nothing, as each range has a fixed cost."""
SHARE: Final = 0.3
"""The share of the time that timing range lists may take while `resource.every` is above 1."""
_CUT: Final = re.compile(rb"[/,;%=?&\n \"-]")
_HEADER: Final = re.compile(rb"(\nRange: *bytes=)([^\n]+)", re.IGNORECASE)
_RANGES: Final = re.compile(rb"(\nRange: *bytes=)([0-9, -]*,[0-9, -]*)", re.IGNORECASE)
_RANGE: Final = re.compile(rb"(?<![0-9])[0-9]++-[0-9]+")
"""Matches a range without backtracking, because this pattern is timed along with the server."""


SINGLE: Final = (("digits of a range", None, b"0", b""),)
LIST: Final = (
    ("ranges", b"HEAD", b"0-0,", b"0-0"),
    ("ranges", None, b"0-0,", b"0-0"),
)
"""The growth patterns for Range: name, method (None keeps it), repeated part and ending."""


def check(data: bytes, server: FileServer) -> None:
    """Raise Violation if time grows clearly faster than the request. `total` checks failures."""
    with server.watch():
        _check(data, server)


def _check(data: bytes, server: FileServer) -> None:
    with server.monitor.execution():
        _ask(data, server)
    if server.monitor.timed_out:  # each of the many longer requests would also time out
        return
    _require_ranges_linear(data, server)
    cuts = sorted({at for found in _CUT.finditer(data) for at in found.span()})
    growth.require_linear(
        "linear", lambda grown: _ask(grown, server), data, limit_bytes=LIMIT_BYTES, cuts=cuts
    )


def rising(data: bytes) -> bytes:
    """Replace the ranges in a request with as many ascending, non-adjacent one-byte ranges.

    >>> rising(b"/x\\nRange: bytes=0-5,0-5,")
    b'/x\\nRange: bytes=0-0,2-2,'
    """

    def raised(found: re.Match[bytes]) -> bytes:
        count = itertools.count(0, 2)
        return found[1] + _RANGE.sub(lambda _: b"%d-%d" % ((at := next(count)), at), found[2])

    return _RANGES.sub(raised, data)


def _require_ranges_linear(data: bytes, server: FileServer) -> None:
    found = _HEADER.search(data)
    if found is None or not resource.may_time(_ranges, SHARE):
        return
    with _ranges.measuring(0.05):
        head, rest = data[: found.end(1)], data[found.end() :]
        for name, method, left, tail in LIST if b"," in found[2] else SINGLE:
            growth.require_slope(
                f"linear, {name}",
                functools.partial(_ask, server=server, method=method),
                Growth(head, left, tail=tail + rest),
                limit_bytes=LIMIT_BYTES,
                settled_s=SETTLED_S,
            )


def _ask(data: bytes, server: FileServer, method: bytes | None = None) -> None:
    request = parse(rising(data), server.site)
    server.ask(request if method is None else dataclasses.replace(request, method=method))


_ranges = Account("range lists")
