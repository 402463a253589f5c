"""Finds a report that a started server has written to a file which the job does not read."""

from __future__ import annotations

import contextlib
import itertools
import os
import pathlib
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.platform import host, procfs
from fuzzfarm.targets.support.processes.log import Log
from fuzzfarm.targets.toolkit import caveats
from fuzzfarm.targets.toolkit.servers import launcher, reports
from fuzzfarm.targets.toolkit.servers.settings import filled

MOST_FILES: Final = 200
"""The number of files in a server's scratch folder that are examined."""


def add_caveats() -> None:
    """Add a caveat for each such file of the servers that have no `log`."""
    for server in launcher.launched():
        if server.values and not server.settings.log:
            for file in dict.fromkeys(_candidates(server)):
                if _has_report(file, server):
                    name = str(file).replace(str(server.folder), "{dir}")
                    caveats.observed.append(caveats.Caveat(caveats.Kind.UNREAD_LOG, name))


def _candidates(server: launcher.Launched) -> Iterator[pathlib.Path]:
    """Yield the files that a server has in its folder, has open, or was given at its start."""
    settings = server.settings
    given = {server.folder / name for name in settings.files}
    paths = [*itertools.islice(server.folder.rglob("*"), MOST_FILES)]
    opened = procfs.open_files(host.descendants(os.getpid()))
    paths += (pathlib.Path(name) for name in sorted(opened) if name.startswith("/"))
    for text in (*settings.command, *settings.files.values(), *settings.environment.values()):
        words = re.findall(r"[\w./+-]+", filled(str(text), server.values))
        paths += (pathlib.Path(settings.project, word) for word in words)
    return (path for path in paths if path not in given)


def _has_report(file: pathlib.Path, server: launcher.Launched) -> bool:
    """Return whether a text file was written since the server's start, and reports a bug."""
    with contextlib.suppress(OSError):  # most words of a command name no file
        started_s = server.folder.parent.stat().st_mtime  # each start makes the folder anew
        if file.is_file() and file.stat().st_mtime >= started_s and not _is_our_output(file):
            data = Log(str(file)).since(0)
            return b"\0" not in data and reports.shows_bug(data.decode(errors="replace"))
    return False


def _is_our_output(file: pathlib.Path) -> bool:
    """Return whether a file is the job's own log, which the server's guardian inherits."""
    return os.path.samestat(file.stat(), os.fstat(2))
