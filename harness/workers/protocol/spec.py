"""The job specification: a JSON file that the supervisor writes and a child process reads once."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import sys
from typing import Any

NO_DATABASE = "FUZZ_NO_HYPOTHESIS_DATABASE"
"""The environment variable that keeps failing test cases out of a test's Hypothesis database."""
NO_DEADLINE = sys.float_info.max
"""A time that never comes, and that JSON can hold."""
PASSED = "passed"
"""The file in which a replay program writes how many of `Spec.inputs` it skipped as passing.

Its result is that of the next input. Without the file, that is the first one.
"""
UNLOADABLE = "unloadable"
"""The file that a replay program creates if it cannot run any input."""


@dataclasses.dataclass(frozen=True, slots=True)
class Spec:
    """The job of one child process.

    Paths are absolute, and sizes and times have their unit in the name.
    """

    job: str
    package: str
    """The module that defines `TARGET`, such as `fuzzfarm.targets.resp`."""
    check: str
    subject: str
    """The subject as the user spelled it: `redis-py`, `reference+FAULT` or
    `tcp://127.0.0.1:6379`."""
    folder: str
    """The child's scratch folder, which holds its log, its last input and its failing inputs."""
    event_fd: int = -1
    """The descriptor of the pipe for JSON messages to the supervisor."""
    stats_fd: int = -1
    """The descriptor of the pipe for the fuzzer's own output, which the engine turns into
    messages."""
    seed: int = 1
    corpus: str = ""
    """The folder to which new inputs are written.

    Its inputs are run first, unless `store` is set.
    """
    store: str = ""
    """The folder of the corpus that all workers of the check share, or empty if there is none."""
    index: str = ""
    """The path of the corpus index, which holds the subject's verdict on each input in `store`."""
    seeds: tuple[str, ...] = ()
    """Folders with additional inputs, which are read once."""
    harvest: tuple[str, ...] = ()
    """Files that may be good seeds, best first. Those that add coverage join the corpus."""
    harvest_s: float = 0.0
    """The time for which they may delay the search."""
    dictionary: str = ""
    recording: str = ""
    """The file with the recorded calls of the project's tests, or empty if there is none."""
    focus: str = ""
    """The file that describes the changed lines towards which the search steers, or empty."""
    loaded_files: str = ""
    """The file in which a worker lists what its servers and programs have loaded, or empty."""
    comparison: str = ""
    """The folder of a `fuzz diff`, or empty; see `comparisons`."""
    keeps_input: bool = False
    """Whether a failure is explained with its very input, because the base has passed that one."""
    farm: tuple[str, ...] = ()
    """The farm's own interpreter, followed by the folders from which it imports the farm and the
    target.

    A worker in the environment of a pinned version needs them for code that it cannot import
    itself. The tuple is empty if the worker runs in the farm's interpreter.
    """
    sys_path: tuple[str, ...] = ()
    """The folders with the user's own targets, which are added to `sys.path`."""
    deadly: tuple[str, ...] = ()
    """The SHA-256 hashes of inputs that are known to kill the process. The worker skips them."""
    fatal_inputs: tuple[str, ...] = ()
    """The latest short inputs among those, in hexadecimal. The worker avoids similar ones."""
    hung_inputs: tuple[str, ...] = ()
    """The inputs like those in `fatal_inputs` whose worker had to be killed because it hung."""
    known_hangs: tuple[str, ...] = ()
    """The call paths of the hangs for which earlier workers of the job have waited a full
    timeout."""
    known_failures: tuple[str, ...] = ()
    """The fingerprints of stored crashes, which a worker need not shrink again."""
    open_crashes: tuple[str, ...] = ()
    """The examples of open crashes in hexadecimal, which the worker runs first."""
    established: dict[str, list[str]] = dataclasses.field(default_factory=dict, hash=False)
    """The fingerprints that were confirmed on this code, each with its analysed tests."""
    id_scope: tuple[str, str] = ("", "")
    """The target and the package on which the IDs of the job's crashes depend."""
    budget_s: float = 0.0
    """The time budget of the whole run."""
    deadline_s: float = NO_DEADLINE
    """The monotonic time after which a measurement of coverage begins no further input."""
    inputs: tuple[str, ...] = ()
    """Files to run once each, in order. A replay runs only these, and a worker starts with them."""
    measure: bool = False
    """Whether to measure the inputs in `store` that have no verdict yet, and to report the
    verdicts.
    """
    load_s: float = 0.0
    """The time that replays of the needed inputs in `store` may take in the whole run."""
    features: str = ""
    """The file with the features of the inputs in `store`, or empty if all inputs must run."""
    code: str = ""
    """A digest of the code, the packages and the settings on which those features depend."""
    is_changed: bool = False
    """Whether the code has changed since the job's last run, so that failing inputs may pass."""
    plain_mutations: bool = False
    """Whether to disable the target's custom mutator and the dictionary from the subject's code."""
    deterministic: bool = False
    """Whether the run is deterministic: it depends on inputs, seed and counts, and never on a
    clock.
    """
    checks_fix: bool = False
    """Whether the seeds are the witnesses of crashes, and the search is to stay near them."""
    scale: float = 1.0
    """The size of a suite's scenarios, relative to their usual size."""
    executions: int = -1
    """The number of executions after which to stop.

    With -1, the supervisor decides when to stop.
    """
    shared_cases: int = 0
    """A suite's part of a shared budget, which then replaces `executions`."""
    cases_by_test: dict[str, int] = dataclasses.field(default_factory=dict, hash=False)
    """The tests that get `shared_cases`, with their parts. If it is empty, all get the same."""
    sandbox: str = ""
    """The sandbox's `Policy` as JSON, or empty if the child runs without a sandbox."""
    writable: tuple[str, ...] = ()
    """The folders of the farm that this child must be able to write to for jobs that it forks
    later.
    """
    secrets: tuple[str, ...] = ()
    """The names of the environment variables that hold secrets, and the labels of other ones."""
    started_in: str = ""
    """The working directory of the command, around which its secrets are found."""
    boundary: str = ""
    """The `Boundary` of the user's local files as JSON, or empty if no code of the user runs."""
    uninstrumented: tuple[str, ...] = ()
    """Modules and functions that run without instrumentation; see `exclusions`."""
    probe: str = ""
    """The worker module whose instrumentation a replay uses, or empty for no instrumentation."""
    loader: str = ""
    """A reference to the engine's function that loads the check, or empty if the check takes
    bytes."""
    memory_limit: str = "address-space"
    """The kind of memory limit that the engine asks for."""
    tests_project: bool = False
    """Whether all of the user's project is under test, instead of the subject's modules."""
    test_files: tuple[str, ...] = ()
    """The files that a fork server collects for this job and others, or empty."""
    waits_for_server: bool = False
    """Whether an execution may sleep for its whole time limit without being a hang."""
    counters: dict[str, list[int]] = dataclasses.field(default_factory=dict, hash=False)
    """The address and the number of the coverage counters of each instrumented extension."""
    extension_words: tuple[str, ...] = ()
    """The constants of those extensions, as Latin-1."""
    builds: tuple[str, ...] = ()
    """The folders of instrumented builds, which come first in `sys.path`."""
    variables: dict[str, str] = dataclasses.field(default_factory=dict, hash=False)
    """The further environment variables with which a Python child must start for extensions."""

    described: str = ""
    """The subject as JSON if the supervisor has described it (see `Subject.describe`)."""

    def write(self, path: pathlib.Path) -> None:
        """Write this specification to `path` as JSON."""
        path.write_text(json.dumps(dataclasses.asdict(self)), encoding="utf-8")


def read(path: pathlib.Path) -> Spec:
    """Read a specification that `Spec.write` wrote."""
    record: dict[str, Any] = json.loads(path.read_text(encoding="utf-8"))
    fields: dict[str, Any] = {
        name: tuple(value) if isinstance(value, list) else value for name, value in record.items()
    }
    return Spec(**fields)
