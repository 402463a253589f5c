"""Reads the data for the HTML report from a state directory, and caches unchanged files."""

from __future__ import annotations

import collections
import dataclasses
import pathlib
from collections.abc import Callable
from typing import Any, Final, TypeVar, cast

from fuzzfarm.harness.crashes import folder
from fuzzfarm.harness.crashes.crash import Crash, merge
from fuzzfarm.harness.events.events import CrashFound, Envelope, JobFinished, Progress
from fuzzfarm.harness.measurement.blockers import results
from fuzzfarm.harness.support.home import Home
from fuzzfarm.reports.aliases import Aliases
from fuzzfarm.reports.fold import LoggedRun
from fuzzfarm.reports.journals import folded, journals

POINTS: Final = 60
"""Maximum number of progress events in a job's chart."""
T = TypeVar("T")


@dataclasses.dataclass(slots=True)
class Curve:
    """The progress of one job over time."""

    points: list[Progress | JobFinished] = dataclasses.field(default_factory=list)
    finds: set[int] = dataclasses.field(default_factory=set)
    """Indexes of the points before which a crash was found."""


class PageFacts:
    """The crashes and runs in a state directory. `problems` describes the unreadable files."""

    def __init__(self, home: Home) -> None:
        self.home = home
        self.problems: dict[pathlib.Path, list[str]] = {}
        self._cache: dict[tuple[pathlib.Path, object], tuple[object, Any]] = {}

    def crashes(self) -> list[Crash]:
        """Return all readable crashes."""
        found: dict[str, Crash] = {}
        problems = self.problems[self.home.crashes] = []
        try:
            paths = sorted(it for it in self.home.crashes.iterdir() if it.name.startswith("crash-"))
        except OSError as error:
            problems.append(f"the crashes folder cannot be read: {error.strerror}")
            return []
        for path in paths:
            one = self._cached(path, folder.read)
            if isinstance(one, Crash):
                found[one.id] = merge(found[one.id], one) if one.id in found else one
            elif one is not None:
                problems.append(f"{one.id} cannot be read: {one.reason}")
        return [*found.values()]

    def runs(self) -> list[LoggedRun]:
        """Return all runs, oldest first, with current crash IDs and without chart data."""
        aliases = Aliases(self.crashes())
        paths = journals(self.home).values()
        found = [aliases.follow(self._cached(path, _brief)) for path in paths]
        found.sort(key=lambda run: (run.first_s or 0.0, run.name))
        # The table of runs already shows that a run has not finished.
        lines = (
            (run, line) for run in found for line in run.problems if "no RunFinished" not in line
        )
        self.problems[self.home.runs] = [f"run {run.name}: {line}" for run, line in lines]
        return found

    def curves(self, run: LoggedRun) -> dict[str, Curve]:
        """Return the chart data of each job in a run, by job name."""
        return self._cached(self.home.run(run.name) / "events.jsonl", _curves)

    def measurements(self) -> list[results.Measurement]:
        """Return the readable results of `fuzz coverage`, newest first."""
        found = {path: self._cached(path, results.read) for path in results.stored(self.home)}
        self.problems[self.home.coverage] = [
            f"coverage/{path.name} cannot be read: {it}; run `fuzz coverage` again, or delete it"
            for path, it in found.items()
            if isinstance(it, str)
        ]
        readable = (it for it in found.values() if not isinstance(it, str))
        return sorted(readable, key=lambda it: (-it.time_s, it.selections))

    def _cached(self, path: pathlib.Path, read: Callable[[pathlib.Path], T]) -> T:
        now = stamp(path)
        if now is None or self._cache.get((path, read), (None,))[0] != now:
            self._cache[path, read] = now, read(path)
        return cast(T, self._cache[path, read][1])


def stamp(path: pathlib.Path) -> tuple[int, int] | None:
    """Return a path's modification time and size to detect changes, or None if it is missing."""
    try:
        status = path.stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size


def _brief(path: pathlib.Path) -> LoggedRun:
    return folded(path, 1)


def _curves(path: pathlib.Path) -> dict[str, Curve]:
    found = collections.defaultdict[str, Curve](Curve)

    def on_event(entry: Envelope) -> None:
        curve = found[entry.job or ""]
        if isinstance(entry.event, Progress | JobFinished):
            curve.points.append(entry.event)
        elif isinstance(entry.event, CrashFound):
            curve.finds.add(len(curve.points))

    folded(path, POINTS, on_event)
    return found
