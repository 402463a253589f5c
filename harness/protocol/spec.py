"""What a child is told: one JSON file, written by the supervisor, read once."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from typing import Any


@dataclasses.dataclass(frozen=True, slots=True)
class Spec:
    """One job of one child process. Paths are absolute; sizes and times carry their units."""

    job: str
    package: str
    """Module that holds `TARGET`, e.g. `fuzzfarm.targets.resp`."""
    check: str
    subject: str
    """Subject as spelled: `redis-py`, `reference+FAULT`, `tcp://127.0.0.1:6379`."""
    folder: str
    """Scratch folder of this child: log, last input, sightings."""
    event_fd: int = -1
    """Pipe for JSON lines to the supervisor."""
    stats_fd: int = -1
    """Pipe for the fuzzer's own output, which the engine turns into messages."""
    seed: int = 1
    corpus: str = ""
    """Folder that new inputs go to. What is in it is run first, unless there is a `store`."""
    store: str = ""
    """Folder of the corpus that all workers of the check share; empty: none."""
    ledger: str = ""
    """File that says what the subject makes of the inputs in the store."""
    seeds: tuple[str, ...] = ()
    """Folders of further inputs, read once."""
    dictionary: str = ""
    farm: tuple[str, ...] = ()
    """The farm's own interpreter, and the folders in which it finds the farm and the target: for
    what a worker in the environment of a pinned version cannot import. Empty: this one."""
    sys_path: tuple[str, ...] = ()
    """Added to `sys.path`: where a user's own targets are."""
    deadly: tuple[str, ...] = ()
    """sha256 of inputs known to end the process: passed over."""
    known_hangs: tuple[str, ...] = ()
    """Paths of hangs that earlier workers of the job waited for."""
    inputs: tuple[str, ...] = ()
    """Files to run once each, in order: all that a replay does, and how a worker begins."""
    measure: bool = False
    """Measure what the subject has not measured of the store, and say what came of it."""
    plain_mutations: bool = False
    """Leave the target's own mutator and the words of its subject out."""
    steady: bool = False
    """Whatever is done depends on inputs, seed and counts alone, and never on a clock."""
    scale: float = 1.0
    """Size of the scenarios of a suite, relative to its usual one."""
    executions: int = -1
    """Stop after so many executions; -1: when told."""
    sandbox: str = ""
    """The sandbox's `Policy` as JSON; empty: the child is not confined."""
    writable: tuple[str, ...] = ()
    """Folders of the farm that this child writes to for later jobs, which it may fork."""
    secrets: tuple[str, ...] = ()
    """Names of the environment variables that hold secrets."""
    uninstrumented: tuple[str, ...] = ()
    """Modules and functions that run without instrumentation; see `exclusions`."""
    probe: str = ""
    """For a replay: the worker module whose instrumentation it uses. Empty: it uses none."""
    loader: str = ""
    """A reference to the engine's function that loads the check; empty: a function of bytes."""
    memory_limit: str = "address-space"
    """The kind of memory limit that the engine asks for."""
    tests_project: bool = False
    """Whether all of the user's project is under test, instead of the subject's modules."""
    waits_for_server: bool = False
    """Whether an execution may sleep for its whole time limit without being a hang."""

    def write(self, path: pathlib.Path) -> None:
        """Store as JSON at `path`."""
        path.write_text(json.dumps(dataclasses.asdict(self)), encoding="utf-8")


def read(path: pathlib.Path) -> Spec:
    """The inverse of `Spec.write`."""
    record: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
    fields: dict[str, Any] = {
        name: tuple(value) if isinstance(value, list) else value for name, value in record.items()
    }
    return Spec(**fields)
