"""The part of `serve` for a user's server: a range is that part of the server's whole response."""

from __future__ import annotations

import itertools
import pathlib
import re
import urllib.parse
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.path.checks import ranges, rules
from fuzzfarm.targets.path.checks.wording import reworded
from fuzzfarm.targets.path.inputs import mount_prefixes
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import CONTROL
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.support import foreign_folders
from fuzzfarm.targets.toolkit.notes import note

MOST_FILES: Final = 3
MOST_FOLDERS: Final = 25
MOST_TRIED: Final = 400
"""The limits on the search for files that the server has."""
MOST_BYTES: Final = 1 << 20
_LINK: Final = re.compile(rb"""(?:href|src)=["'](/[\w./-]+\.\w+)["']""")
_PLAIN_VALUE: Final = re.compile(rb"[\x20-\x7e]+")


def require_ranges(request: Request, server: FileServer) -> None:
    """Raise Violation if a range differs from that part of the response without a range.

    A request for no file goes to known files. Without a range, it stands for those at their ends.
    """
    requested = request.header(b"range")
    if requested is None or not _PLAIN_VALUE.fullmatch(requested):
        requested = None
    is_served = request.method == b"GET" and _content(request.target, server) is not None
    for target in [request.target] if is_served else _known_files(server):
        content = _content(target, server)
        if content is not None:
            for value in [requested] if requested else _at_the_ends(len(content)):
                _require_part(Request(b"GET", target, ((b"Range", value),)), content, server)


def _require_part(request: Request, content: bytes, server: FileServer) -> None:
    answer = server.ask(request)
    requested = request.headers[0][1]
    problem = ""
    if answer.status == 206 and answer.header(b"content-encoding") is None:
        problem = ranges.part_problem(answer, content, requested, bodiless=False)
    elif answer.status == 416:
        problem = ranges.refusal_problem(answer, content, requested)
    if problem and _content(request.target, server) != content:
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


def _content(target: bytes, server: FileServer) -> bytes | None:
    """Return the body of a successful response, if it is long enough to have inner ranges."""
    answer = server.ask(Request(b"GET", target))
    if answer.status != 200 or answer.problem or answer.header(b"content-encoding") is not None:
        return None
    return answer.body if 4 <= len(answer.body) <= MOST_BYTES else None


def _known_files(server: FileServer) -> list[bytes]:
    """Return the targets for which the server has answered a range with a part or a refusal."""
    monitor = server.monitor
    if monitor.files is None:
        tried = itertools.islice(dict.fromkeys(_candidates(server)), MOST_TRIED)
        first_bytes = ((b"Range", b"bytes=0-1"),)
        answering = (
            target
            for target in tried
            if server.ask(Request(b"GET", target, first_bytes)).status in (206, 416)
        )
        monitor.files = [*itertools.islice(answering, MOST_FILES)]
    if not monitor.files:
        rules.RANGES.excuse("no-file")
    return monitor.files


def _candidates(server: FileServer) -> Iterator[bytes]:
    """Yield the usual pages, the links of the first one, and the names of the project's files."""
    yield from (b"/", b"/index.html", *_LINK.findall(server.ask(Request(b"GET", b"/")).body))
    names = [CONTROL, "hello.txt", *_project_files(server.project)]
    for prefix in dict.fromkeys((*mount_prefixes.prefixes(), *mount_prefixes.USUAL)):
        yield from (prefix + b"/" + urllib.parse.quote(name).encode() for name in names)


def _project_files(top: pathlib.Path | None) -> Iterator[str]:
    """Yield the name of a file in each folder, with and without the folders above it."""
    if top is None:
        return
    for folder, _, names in itertools.islice(foreign_folders.walk(top), MOST_FOLDERS):
        for name in [name for name in names if not name.startswith((".", "_"))][:1]:
            parts = (folder / name).relative_to(top).parts
            yield from ("/".join(parts[at:]) for at in range(len(parts)))
