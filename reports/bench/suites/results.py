"""The results of `fuzz bench suites`, and their file, which several commands can share."""

from __future__ import annotations

import contextlib
import dataclasses
import enum
import json
import pathlib
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.support import locks
from fuzzfarm.reports.bench.harnesses.results import save
from fuzzfarm.reports.bench.suites.installing import digest
from fuzzfarm.targets.support.errors import FarmError

BENCH: Final = "suites"
_LOCK_S: Final = 30.0


class Tool(enum.StrEnum):
    """A way to run a suite."""

    OURS = "ours"
    OTHER = "other"
    """Another installation of fuzzfarm."""
    PYTEST = "pytest"
    HYPOFUZZ = "hypofuzz"


class Example(NamedTuple):
    """A test case, with its choices in hexadecimal, and the CPU second at which it was seen."""

    test: str
    choices: str
    cpu_s: float
    is_of_first_run: bool = False


@dataclasses.dataclass(frozen=True, slots=True)
class Observed:
    """The outcome of running one tool. `failures` are in the order of their time."""

    failures: list[Example]
    cases: dict[str, int]
    cpu_s: float
    error: str


class Key(NamedTuple):
    """The conditions of a run. `digest` stands for the tests, the requirements and the faults."""

    subject: str
    digest: str
    python: str
    seconds: float
    seed: int
    tool: str


@dataclasses.dataclass(frozen=True, slots=True)
class Run:
    """The result of one tool."""

    found: dict[str, float]
    """The CPU second at which each test first failed, or each fault was first shown."""
    in_first_run: list[str]
    """The part of `found` that needed only one run of pytest."""
    cases: dict[str, int]
    """The number of test cases of each test."""
    cpu_s: float
    error: str = ""


class Results:
    """A file of results. Every method raises FarmError if the file is unusable."""

    def __init__(self, path: pathlib.Path, lock_folder: pathlib.Path) -> None:
        self._path, self._lock_folder = path, lock_folder
        lock_folder.mkdir(parents=True, exist_ok=True)
        self.update({})

    def read(self) -> dict[Key, Run]:
        """Return the saved runs."""
        return self._load()[0]

    def update(self, changes: Mapping[Key, Run], **fields: object) -> None:
        """Save runs and further fields, and keep what other commands have saved."""
        with self.claim(None, _LOCK_S) as is_locked:
            if not is_locked:
                raise FarmError(f"another command keeps {self._path} locked: end that command")
            runs, values = self._load()
            runs.update(changes)
            records = [key._asdict() | dataclasses.asdict(runs[key]) for key in sorted(runs)]
            save(self._path, {**values, **fields, "bench": BENCH, "runs": records})

    @contextlib.contextmanager
    def claim(self, key: Key | None, wait_s: float) -> Iterator[bool]:
        """Lock a run, or else the file, and provide False if another command holds that lock."""
        with (self._lock_folder / digest(self._path.resolve(), key)).open("wb") as lock:
            yield locks.acquire(lock.fileno(), wait_s)

    def _load(self) -> tuple[dict[Key, Run], dict[str, Any]]:
        if not self._path.exists():
            return {}, {}
        with contextlib.suppress(OSError, ValueError, KeyError, TypeError, AttributeError):
            values = json.loads(self._path.read_bytes() or json.dumps({"bench": BENCH}))
            runs = {}
            for record in values.pop("runs", ()):
                key = Key(*(record.pop(name) for name in Key._fields))
                runs[key] = Run(**record)
            if values["bench"] == BENCH:
                return runs, values
        raise FarmError(
            f"{self._path} is not a results file of `fuzz bench {BENCH}`: choose another --output"
        )
