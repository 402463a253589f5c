"""Journals on disk: which runs there are, which one is meant, and what it says."""

from __future__ import annotations

import collections
import difflib
import pathlib
import re

from fuzzfarm.harness.home import Home
from fuzzfarm.harness.runs.event_log import NAME
from fuzzfarm.harness.runs.events import from_json
from fuzzfarm.reports.fold import Run, fold
from fuzzfarm.targets.support.errors import FarmError

_FREQUENT = re.compile(rb'"job": "([^"]*)", "event": "(?:(Progress)|InputKept)"')


def read(home: Home, name: str | None) -> Run:
    """The run whose name begins with `name`, or the latest; FarmError when there is none."""
    found = journals(home)
    if not found:
        raise FarmError(
            f"no run in {home.root}: `fuzz run` makes one; choose another home with --home DIR"
        )
    chosen = _latest(found) if name is None else _named(found, name)
    if not found[chosen].is_file():  # a pipe would be waited for
        raise FarmError(f"{found[chosen]} cannot be read: it is not a regular file")
    try:
        with found[chosen].open("rb") as lines:
            return fold(chosen, lines)
    except OSError as error:
        raise FarmError(f"{found[chosen]} cannot be read: {error.strerror}") from error


def journals(home: Home) -> dict[str, pathlib.Path]:
    """Name of each run of a home → its journal."""
    return {path.parent.name: path for path in home.runs.glob(f"*/{NAME}")}


def thinned(journal: pathlib.Path, points: int) -> list[bytes]:
    """The lines of a journal, empty for kept inputs and for all but so many of each job's reports
    of progress, of which the last one stays. OSError."""
    if not journal.is_file():  # a pipe would be waited for
        raise OSError(0, "it is no file")
    with journal.open("rb") as file:
        lines = file.readlines()
    kept, reports = lines.copy(), collections.defaultdict(list)
    for at, line in enumerate(lines):
        if line.endswith(b"}\n") and (found := _FREQUENT.search(line, 0, 2000)):
            kept[at] = b""
            if found[2]:
                reports[found[1]].append(at)
    for own in reports.values():
        for part in range(1, points + 1):
            at = own[(len(own) - 1) * part**2 // points**2]  # most happens early
            kept[at] = lines[at]
    return kept


def _latest(journals: dict[str, pathlib.Path]) -> str:
    return max(journals, key=lambda name: (_began_s(journals[name]), name))


def _began_s(journal: pathlib.Path) -> float:
    """When the run began by its own word, or else by the file's date."""
    if not journal.is_file():
        return 0.0
    try:
        with journal.open("rb") as lines:
            return float(from_json(lines.readline().decode("utf-8")).time_s)
    except (OSError, ValueError, TypeError, RecursionError):  # damage is told by the report itself
        return journal.stat().st_mtime


def _named(journals: dict[str, pathlib.Path], name: str) -> str:
    found = sorted(run for run in journals if run.startswith(name)) if name else []
    if name in found or len(found) == 1:
        return name if name in found else found[0]
    if found:
        raise FarmError(f"{name!r} could be any of {', '.join(found[:8])}; write more of it")
    close = difflib.get_close_matches(name, journals, n=3, cutoff=0.0)
    raise FarmError(f"no run {name!r}: nearest are {', '.join(close)}; without a name: the latest")
