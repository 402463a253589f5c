"""Finds files that a server has, for requests that name none."""

from __future__ import annotations

import itertools
import pathlib
import re
import urllib.parse
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.inputs import mount_prefixes
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import CONTROL
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.support import foreign_folders

MOST_FILES: Final = 3
MOST_FOLDERS: Final = 25
MOST_TRIED: Final = 400
"""The limits on the search for files that the server has."""
_LINK: Final = re.compile(rb"""(?:href|src)=["'](/[\w./-]+\.\w+)["']""")


def of(server: FileServer) -> list[bytes]:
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
