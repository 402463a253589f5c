"""Facts said during a run: plain values in one envelope, big things are files.

The supervisor yields `Said` values; console, journal and anything else that listens are sinks.
An event is told by its class, not by comparing: it is a named tuple, which is quickly defined.
The first event of a run is `RunStarted`, the last `RunFinished`, each exactly once.
"""

from __future__ import annotations

import json
import typing
from typing import Any, NamedTuple

from fuzzfarm.harness.runs.masked_events import without_secrets


class RunStarted(NamedTuple):
    """The run begins: what was asked for, and how to ask for it again."""

    selections: tuple[str, ...]
    jobs: tuple[str, ...]
    budget_s: float
    seed: int
    parallel: int
    command: str
    executions: int | None = None
    """Number of executions after which each job is over; None: the budget ends it."""


class Compared(NamedTuple):
    """What a gate took for the change: `base` is the commit, in words, that files were compared
    with. `unknown` says why that tells too little, so that all targets run; empty: it does not."""

    base: str
    files: tuple[str, ...]
    unknown: str = ""


class TargetChosen(NamedTuple):
    """Whether a gate runs a target, or only has its regressions replayed, and why."""

    target: str
    runs: bool
    why: str


class JobStarted(NamedTuple):
    """A worker process of the job was started (again, when `restarts` > 0)."""

    pid: int
    restarts: int
    subject_version: str | None
    reference: bool = False
    """The subject is one of the farm's own, in which no bug is expected."""


class JobReady(NamedTuple):
    """The first execution of a job begins, so many wall seconds after its worker was asked for."""

    start_s: float


class Progress(NamedTuple):
    """Where a job stands; all counts are totals of the job, over its restarts."""

    executions: int
    executions_per_s: float
    edges: int
    features: int
    corpus: int
    crashes: int
    slowest_s: float
    active_s: float
    scenario: str = ""
    """The scenario that a suite is running, with its position; empty for other jobs."""


class InputKept(NamedTuple):
    """An input that reached something new was added to the corpus."""

    sha256: str
    size_bytes: int


class CrashFound(NamedTuple):
    """A crash seen for the first time in this run, after its trial in a clean process.

    `state` is `confirmed` (it failed again), `flaky` (not each time that it was tried: state leaks
    between inputs, or luck) or `unconfirmed` (the run ended before the trial did). `accepted` says
    why persons tolerate it, and is empty when they do not.
    """

    crash: str
    new: bool
    state: str
    reproduced: str
    kind: str
    title: str
    size_bytes: int
    replay: str
    accepted: str = ""
    regressed: bool = False
    """Whether it was fixed, in newer code than that it was found in, and fails again now."""

    @property
    def failed_again(self) -> bool:
        """Whether a clean process failed, too: it counts."""
        return self.state == "unconfirmed" or not self.reproduced.startswith("0/")


class CrashTold(NamedTuple):
    """A crash of this run at its end, for a person: with its smallest input by then.

    `place` is `file:line` of the subject's code that failed, `code` that line. `whose` is the
    package that the code belongs to; empty where it is the target's own. `input` are lines: a
    literal of the bytes, or what a test case does. `behind` are inputs that have to run before it.
    `test` names the Hypothesis test that failed. `causes` are the errors in its exception groups.
    `notes` show what the check sent, and `details` are the whole message of a violation.
    """

    crash: str
    title: str
    place: str
    code: str
    whose: str
    input: tuple[str, ...]
    size_bytes: int
    replay: str
    behind: tuple[str, ...] = ()
    test: str = ""
    causes: tuple[str, ...] = ()
    kind: str = ""
    notes: tuple[str, ...] = ()
    details: tuple[str, ...] = ()


class WorkerDied(NamedTuple):
    """A worker process ended by itself; `cause` is a signal's name or an exit code in words."""

    pid: int
    cause: str
    input_sha256: str | None


class Noticed(NamedTuple):
    """A notice for a person, of what stopped nothing."""

    message: str


class AttemptBlocked(NamedTuple):
    """An attempt of the code under test that the sandbox blocked, and the setting that allows it.

    `input` is the input as a literal, which may be shortened; None if no input was running.
    """

    action: str
    resource: str
    setting: str
    input: str | None
    size_bytes: int
    replay: str


class LeftOut(NamedTuple):
    """Names of tests that are not run, or of packages, modules or functions that are not
    instrumented. `kind` is `test`, `package`, `module` or `function`."""

    kind: str
    names: tuple[str, ...]
    reason: str


class JobRefused(NamedTuple):
    """The job cannot run: a package is missing, a check raises at import. In the user's words."""

    message: str
    exit_code: int


class JobNotTested(NamedTuple):
    """The health check found that the job did not test its subject.

    `reason` is `ended`, `idle`, `blocked`, `undecided`, `unconfirmed`, `unreached` or `blind`.
    `fix` is empty if `cause` includes it.
    """

    reason: str
    cause: str
    fix: str

    @property
    def text(self) -> str:
        """The cause and the fix as one phrase."""
        return f"{self.cause}; {self.fix}" if self.fix else self.cause


class SuiteTestFinished(NamedTuple):
    """The last word on one test of a suite; `failures` are fingerprints. `note` says why it had no
    (further) turns, and is empty when it had. `idle`: it was set up and ran no test case, though
    nothing in the suite says that it should not."""

    test: str
    executions: int
    active_s: float
    features: int
    failures: tuple[str, ...]
    note: str
    idle: bool = False


class JobFinished(NamedTuple):
    """The job's last word. `chance_next_hour` is None when nothing could be estimated."""

    executions: int
    edges: int
    features: int
    corpus: int
    crashes: int
    active_s: float
    share: float
    slowest_s: float
    chance_next_hour: float | None
    features_seen_once: int
    sampled_executions: int
    silent_exemptions: tuple[str, ...] = ()
    """Declared exceptions of the target that excused nothing: they may not be needed any more."""
    note: str = ""
    """Warning for a person, such as the rules of a machine that never ran; empty: none."""
    blocked_executions: int = 0
    """Executions that ended at an attempt that the sandbox blocked, to within one percent."""


class RunFinished(NamedTuple):
    """The run is over: `reason` is `budget`, `executions` (each job did those that were asked for),
    `interrupted`, `late` (a gate was stopped before it could tell), `nothing-left`, `full` (the
    disk), `surroundings` (rights, limits, a home that was removed) or `broke: …`."""

    reason: str
    exit_code: int
    new_crashes: tuple[str, ...]
    known_crashes: tuple[str, ...]
    flaky_crashes: tuple[str, ...]
    wall_s: float
    regressed_crashes: tuple[str, ...] = ()
    """Those of the known crashes that are back."""
    fixed_crashes: tuple[str, ...] = ()
    """Crashes of the home whose inputs do not fail any more in the code that ran."""


Event = (
    RunStarted
    | Compared
    | TargetChosen
    | JobStarted
    | JobReady
    | Progress
    | InputKept
    | CrashFound
    | CrashTold
    | WorkerDied
    | Noticed
    | AttemptBlocked
    | LeftOut
    | JobRefused
    | JobNotTested
    | SuiteTestFinished
    | JobFinished
    | RunFinished
)

KINDS: dict[str, type[Event]] = {kind.__name__: kind for kind in typing.get_args(Event)}


class Said(NamedTuple):
    """The envelope: which run said it, when (Unix seconds), and of which job."""

    run: str
    time_s: float
    job: str | None
    event: Event


def to_json(said: Said) -> str:
    """Return one line of JSON, without its newline and without secrets."""
    record = {
        "run": said.run,
        "time_s": round(said.time_s, 3),
        "job": said.job,
        "event": type(said.event).__name__,
        **said.event._asdict(),
    }
    return without_secrets(json.dumps(record))


def from_json(line: str) -> Said:
    """The inverse of `to_json`; ValueError when the line is not an event of this version."""
    record: dict[str, Any] = json.loads(without_secrets(line))
    try:
        kind = KINDS[record.pop("event")]
        run, time_s, job = record.pop("run"), record.pop("time_s"), record.pop("job")
        fields: dict[str, Any] = {
            name: tuple(value) if isinstance(value, list) else value
            for name, value in record.items()
        }
        return Said(run, time_s, job, kind(**fields))
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError(f"not an event: {error}") from error
