"""The settings and results of the benchmark, and the file in which they are saved."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.support.errors import FarmError

BENCH: Final = "harnesses"
FARM: Final = "farm"
ATHERIS: Final = "atheris"
METHOD: Final = 2
"""The version of the method. In version 1, start-up counted in the budget of both tools."""
REPORTS: Final = ("slow", "hang", "leak")
"""The kinds of findings that are counted apart from crashes."""


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """The conditions that all results in one file have in common."""

    folder: str
    seconds: float
    cache: str
    """The state of the farm's code cache, `warm` or `cold`."""
    python: str
    atheris: str
    free_start: bool = True
    """Whether start-up is left out of the budget, which it always is in this method."""
    method: int = METHOD
    same_seeds: bool = False
    """Whether atheris also gets the seeds that the farm finds in the package's tests."""


@dataclasses.dataclass(frozen=True, slots=True)
class Report:
    """A tool's report of superlinear time, a hang or a leak, and the referee's verdict."""

    kind: str
    title: str
    confirmed: bool
    evidence: str


@dataclasses.dataclass(frozen=True, slots=True)
class Side:
    """The result of one tool on one harness with one random seed."""

    error: str = ""
    """The reason why the tool cannot run the harness, or empty if it can."""
    cpu_s: float = 0.0
    """The CPU seconds of all of the tool's processes, start-up included."""
    executions: int = 0
    start_s: float | None = None
    """The CPU seconds until the first execution, or None if there was none."""
    supervisor_s: float | None = None
    """The CPU seconds of the farm's supervisor, from the first execution on."""
    restarts: int = 0
    cold_start_s: float | None = None
    """The farm's `start_s` with an empty code cache, if that was measured."""
    branches: int | None = None
    """The branches that the corpus takes outside the standard library, or None if unknown."""
    stdlib_branches: int | None = None
    crashes: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """The titles of the crashes that the referee confirmed, by fingerprint."""
    unconfirmed: int = 0
    """The number of inputs that were reported as crashes, and that pass under plain Python."""
    reports: Sequence[Report] = ()
    referee_error: str = ""

    @property
    def executed(self) -> bool:
        """Whether the tool ran the harness at least once."""
        return self.executions > 0 and not self.error

    @property
    def fuzzing_s(self) -> float:
        """The CPU seconds from the first execution on."""
        return self.cpu_s - (self.start_s or 0.0)

    @property
    def rate(self) -> float | None:
        """The executions per CPU second, from the first execution on."""
        return self.executions / self.fuzzing_s if self.executed and self.fuzzing_s > 0 else None

    @property
    def running_rate(self) -> float | None:
        """The same as `rate`, under the name of a JSON field."""
        return self.rate

    @property
    def supervisor_share(self) -> float | None:
        """The fraction of `fuzzing_s` that the farm's supervisor used."""
        if self.supervisor_s is None or self.rate is None:
            return None
        return self.supervisor_s / self.fuzzing_s

    @property
    def distinct_crashes(self) -> int:
        """The number of crashes that the referee distinguishes."""
        return len(self.crashes)

    @property
    def branches_with_stdlib(self) -> int | None:
        """The branches that the corpus takes in all Python code."""
        return None if self.branches is None else self.branches + (self.stdlib_branches or 0)


@dataclasses.dataclass(frozen=True, slots=True)
class Trial:
    """The results of one farm and of atheris on one harness with one random seed."""

    harness: str
    seed: int
    farm: Side
    atheris: Side


class Run(NamedTuple):
    """The key of a result. `tool` is `ATHERIS` or the name of a variant of the farm."""

    harness: str
    seed: int
    tool: str


class ReportedInput(NamedTuple):
    """A file with an input that a tool has reported. `kind` is `crash` or one of `REPORTS`."""

    kind: str
    title: str
    path: pathlib.Path


@dataclasses.dataclass(frozen=True, slots=True)
class Output:
    """The figures of one tool, and the inputs that it leaves for the referee."""

    side: Side
    corpus: Sequence[pathlib.Path] = ()
    findings: Sequence[ReportedInput] = ()


def trials_of(measured: Mapping[Run, Side], farm: str) -> list[Trial]:
    """Return the trials for which both this variant of the farm and atheris have a result."""
    return [
        Trial(run.harness, run.seed, side, theirs)
        for run, side in measured.items()
        if run.tool == farm and (theirs := measured.get(run._replace(tool=ATHERIS)))
    ]


def record(settings: Settings, measured: Mapping[Run, Side]) -> dict[str, Any]:
    """Return the settings and results as JSON values."""
    trials: dict[tuple[str, int], dict[str, Any]] = {}
    for (harness, seed, tool), side in sorted(measured.items()):
        empty = {"harness": harness, "seed": seed, FARM: None, ATHERIS: None, "variants": {}}
        trial = trials.setdefault((harness, seed), empty)
        values = {**dataclasses.asdict(side), "running_rate": side.running_rate}
        (trial if tool in (FARM, ATHERIS) else trial["variants"])[tool] = values
    return {"bench": BENCH, "settings": dataclasses.asdict(settings), "trials": [*trials.values()]}


def save(path: pathlib.Path, values: Mapping[str, Any]) -> None:
    """Replace the results file."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomic(path, (json.dumps(values, indent=1) + "\n").encode())
    except OSError as error:
        raise FarmError(
            f"cannot write {path} ({error.strerror}): choose another --output"
        ) from error


def load(path: pathlib.Path, settings: Settings) -> dict[Run, Side]:
    """Return the results in a file. Raise FarmError if it has other settings."""
    try:
        values = json.loads(path.read_bytes())
        saved = Settings(**{"method": 1, **values["settings"]})
        measured = {
            Run(one["harness"], one["seed"], tool): _side(side)
            for one in values["trials"]
            for tool, side in {
                FARM: one[FARM],
                ATHERIS: one[ATHERIS],
                **one.get("variants", {}),
            }.items()
            if side is not None
        }
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise FarmError(
            f"{path} is not a results file of `fuzz bench {BENCH}`: choose another --output"
        ) from error
    if saved.method != METHOD:
        raise FarmError(f"{path} was measured with another method: choose another --output")
    for name, value in dataclasses.asdict(saved).items():
        if value != getattr(settings, name):
            raise FarmError(
                f"{path} was measured with {name} = {value}, not {getattr(settings, name)}: "
                "use the same settings, or choose another --output"
            )
    return measured


def _side(values: Mapping[str, Any]) -> Side:
    stored = {name: value for name, value in values.items() if name != "running_rate"}
    stored["reports"] = tuple(Report(**one) for one in values.get("reports", ()))
    return Side(**stored)
