"""Finds and reads the event logs (journals) in a state directory."""

from __future__ import annotations

import collections
import difflib
import pathlib
import re
from collections.abc import Callable

from fuzzfarm.harness.events.event_log import NAME, lines_of
from fuzzfarm.harness.events.events import Envelope, from_json
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.fold import LoggedRun, fold
from fuzzfarm.targets.support.errors import FarmError

_FREQUENT = re.compile(rb'"job": "([^"]*)", "event": "(?:(Progress)|InputKept)"')


def read(home: Home, name: str | None) -> LoggedRun:
    """Read the run whose name starts with `name`, or the latest run if `name` is None.

    Raise FarmError if there is no such run or its event log is unreadable.
    """
    found = journals(home)
    if not found:
        raise FarmError(
            f"there are no runs in {home.root}: start one with `fuzz run`, "
            "or choose another state directory with --home DIR"
        )
    chosen = _latest(found) if name is None else _named(found, name)
    if not found[chosen].is_file():  # opening a named pipe would block
        raise FarmError(f"{found[chosen]} cannot be read: it is not a regular file")
    try:
        return fold(chosen, lines_of(found[chosen]))
    except OSError as error:
        raise FarmError(f"{found[chosen]} cannot be read: {error.strerror}") from error


def journals(home: Home) -> dict[str, pathlib.Path]:
    """Return the path of each run's event log, by run name."""
    return {path.parent.name: path for path in home.runs.glob(f"*/{NAME}")}


def thinned(journal: pathlib.Path, points: int) -> list[bytes]:
    """Return the lines of an event log, with most of the frequent events replaced by `b""`.

    All `InputKept` events are dropped. Each job keeps at most `points` progress events, including
    its last one. Raise OSError if the log is unreadable, and FarmError if it exceeds a limit.
    """
    if not journal.is_file():  # opening a named pipe would block
        raise OSError(0, "it is not a regular file")
    lines = list(lines_of(journal))
    kept, reports = lines.copy(), collections.defaultdict(list)
    for at, line in enumerate(lines):
        if line.endswith(b"}\n") and (found := _FREQUENT.search(line, 0, 2000)):
            kept[at] = b""
            if found[2]:
                reports[found[1]].append(at)
    for own in reports.values():
        for part in range(1, points + 1):
            # Keep more early points, because coverage changes fastest at the start.
            at = own[(len(own) - 1) * part**2 // points**2]
            kept[at] = lines[at]
    return kept


def folded(
    path: pathlib.Path, points: int, on_event: Callable[[Envelope], object] = id
) -> LoggedRun:
    """Read a run from its event log, with at most `points` progress events per job."""
    try:
        return fold(path.parent.name, thinned(path, points), on_event)
    except OSError as error:
        return LoggedRun(
            path.parent.name, problems=[f"the event log cannot be read: {error.strerror}"]
        )


def _latest(journals: dict[str, pathlib.Path]) -> str:
    return max(journals, key=lambda name: (_began_s(journals[name]), name))


def _began_s(journal: pathlib.Path) -> float:
    """Return the time of a run's first event, or the log's modification time if it is damaged."""
    if not journal.is_file():
        return 0.0
    try:
        return float(from_json(next(lines_of(journal), b"").decode("utf-8")).time_s)
    # The report itself describes the damage.
    except (OSError, ValueError, TypeError, FarmError):
        return journal.stat().st_mtime


def _named(journals: dict[str, pathlib.Path], name: str) -> str:
    found = sorted(run for run in journals if run.startswith(name)) if name else []
    if name in found or len(found) == 1:
        return name if name in found else found[0]
    if found:
        raise FarmError(
            f"{name!r} matches several runs ({', '.join(found[:8])}): give a longer prefix"
        )
    close = difflib.get_close_matches(name, journals, n=3, cutoff=0.0)
    raise FarmError(
        f"there is no run {name!r}: the closest names are {', '.join(close)}; "
        "omit the name to use the latest run"
    )
