"""The settings and results of the benchmark, and the file in which they are saved."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from collections.abc import Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.home import write_atomic
from fuzzfarm.targets.support.errors import FarmError

BENCH: Final = "harnesses"


@dataclasses.dataclass(frozen=True, slots=True)
class Settings:
    """The conditions that all results in one file have in common."""

    folder: str
    seconds: float
    cache: str
    """The state of the farm's code cache, `warm` or `cold`."""
    free_start: bool
    """Whether the first start-up of atheris is left out of its budget."""
    python: str
    atheris: str


@dataclasses.dataclass(frozen=True, slots=True)
class Side:
    """The result of one tool on one harness with one random seed."""

    error: str = ""
    """The reason why the tool cannot run the harness, or empty if it can."""
    cpu_s: float = 0.0
    executions: int = 0
    start_s: float | None = None
    """The CPU seconds until the first execution, or None if there was none."""
    running_rate: float | None = None
    """The executions per CPU second of atheris without its start-up, if it ran long enough."""
    restarts: int = 0
    cold_start_s: float | None = None
    """The farm's `start_s` with an empty code cache, if that was measured."""
    branches: int | None = None
    """The branches that the corpus takes outside the standard library, or None if unknown."""
    stdlib_branches: int | None = None
    crashes: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """The titles of the crashes that the referee confirmed, by fingerprint."""
    unconfirmed: int = 0
    """The number of reported inputs that the referee did not confirm."""
    referee_error: str = ""

    @property
    def executed(self) -> bool:
        """Whether the tool ran the harness at least once."""
        return self.executions > 0 and not self.error

    @property
    def rate(self) -> float | None:
        """The executions per CPU second, start-up included."""
        return self.executions / self.cpu_s if self.executed else None

    @property
    def branches_with_stdlib(self) -> int | None:
        """The branches that the corpus takes in all Python code."""
        return None if self.branches is None else self.branches + (self.stdlib_branches or 0)


@dataclasses.dataclass(frozen=True, slots=True)
class Trial:
    """The results of both tools on one harness with one random seed."""

    harness: str
    seed: int
    farm: Side
    atheris: Side


@dataclasses.dataclass(frozen=True, slots=True)
class Output:
    """The figures of one tool, and the inputs that it leaves for the referee."""

    side: Side
    corpus: Sequence[pathlib.Path] = ()
    crashes: Sequence[pathlib.Path] = ()


def record(settings: Settings, trials: Sequence[Trial]) -> dict[str, Any]:
    """Return the settings and trials as JSON values."""
    ordered = sorted(trials, key=lambda trial: (trial.harness, trial.seed))
    return {
        "bench": BENCH,
        "settings": dataclasses.asdict(settings),
        "trials": [dataclasses.asdict(trial) for trial in ordered],
    }


def save(path: pathlib.Path, values: Mapping[str, Any]) -> None:
    """Replace the results file."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomic(path, (json.dumps(values, indent=1) + "\n").encode())
    except OSError as error:
        raise FarmError(
            f"cannot write {path} ({error.strerror}): choose another --output"
        ) from error


def load(path: pathlib.Path, settings: Settings) -> list[Trial]:
    """Return the trials in a results file. Raise FarmError if it has other settings."""
    try:
        values = json.loads(path.read_bytes())
        saved = Settings(**values["settings"])
        trials = [
            Trial(one["harness"], one["seed"], Side(**one["farm"]), Side(**one["atheris"]))
            for one in values["trials"]
        ]
    except (OSError, ValueError, KeyError, TypeError) as error:
        raise FarmError(
            f"{path} is not a results file of `fuzz bench {BENCH}`: choose another --output"
        ) from error
    for name, value in dataclasses.asdict(saved).items():
        if value != getattr(settings, name):
            raise FarmError(
                f"{path} was measured with {name} = {value}, not {getattr(settings, name)}: "
                "use the same settings, or choose another --output"
            )
    return trials
