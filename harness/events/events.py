"""The events of a run. They hold only plain values; large data is stored in files.

The supervisor yields each event in an `Envelope` to sinks such as the console and the event
log. Events are named tuples, which are fast to define, so distinguish them by class and not by
equality. A run starts with exactly one `RunStarted` and ends with exactly one `RunFinished`.
"""

from __future__ import annotations

import dataclasses
import json
import typing
from typing import Any, NamedTuple, TypedDict

from fuzzfarm.harness.events.event_fields import converted
from fuzzfarm.harness.events.finding import Finding
from fuzzfarm.harness.events.masked_events import without_secrets
from fuzzfarm.harness.events.records import (
    ActivityTime,
    ApiTotals,
    DiffExample,
    FailingCase,
    Item,
    RejectionCount,
    RuleCount,
    StrategyTotals,
    Trend,
)
from fuzzfarm.harness.events.stop_reason import StopReason
from fuzzfarm.targets.toolkit.features import FeatureResult

PRIVATE = "private"
"""The `kind` of a crash in a published event log from which its details were removed."""


class RunStarted(NamedTuple):
    """The start of a run, with its settings and the command that repeats it."""

    selections: tuple[str, ...]
    jobs: tuple[str, ...]
    budget_s: float
    seed: int
    parallel: int
    command: str
    executions: int | None = None
    """The number of executions after which each job stops, or None if only time limits it."""
    python: str = ""
    """The version and the environment of the interpreter that runs the project's code."""
    distributed: bool = False
    """Whether nodes do the work. The budget then counts from the first `NodeJoined`."""
    plateau_s: float | None = None
    """The fuzzing time without anything new after which a job stops, or None."""
    fail_on: tuple[str, ...] | None = None
    """The kinds of crashes that fail the run, or None in an older event log."""
    shares_executions: bool = False
    """Whether the jobs divide `executions` among themselves, as in a gate without that option."""
    prepared_s: float | None = None
    """The time from the start of the command to that of the budget, if it is known."""
    saving_s: float = 0.0
    """The most time that `--save` takes after a budget in seconds."""


class NodeJoined(NamedTuple):
    """A node that is ready to work with `cores` workers, and can run `jobs` of the run's jobs."""

    node: str
    cores: int
    jobs: int


class NodeLeftOut(NamedTuple):
    """A node that could not be prepared, for example because it has another version of fuzzfarm."""

    node: str
    reason: str


class NodeLost(NamedTuple):
    """A node that stopped working. Its jobs go to other nodes, and it may join again."""

    node: str
    reason: str


class Compared(NamedTuple):
    """The change that a gate tests.

    `base` describes the commit that the files were compared with. If the changed files could not be
    determined, `unknown` gives the reason and all targets run.
    """

    base: str
    files: tuple[str, ...]
    unknown: str = ""


class TargetChosen(NamedTuple):
    """A gate's decision to fuzz a target or only to replay its regression inputs, and why."""

    target: str
    runs: bool
    why: str


class JobStarted(NamedTuple):
    """The start of a worker process for the job. It is a restart if `restarts` is above 0."""

    pid: int
    restarts: int
    subject_version: str | None
    reference: bool = False
    """Whether the subject is a built-in reference implementation, where no bug is expected."""


class JobReady(NamedTuple):
    """The first execution of a job, `start_s` wall-clock seconds after its worker was requested."""

    start_s: float


class Progress(NamedTuple):
    """The progress of a job. All counts are totals over the restarts of its worker."""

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
    discovered_at: tuple[int, ...] = ()
    """The job's execution count at each input with a new branch since its previous event."""


class InputKept(NamedTuple):
    """An input with new coverage that was added to the corpus."""

    sha256: str
    size_bytes: int


class CrashFound(NamedTuple):
    """The first occurrence of a crash in this run, reported after an attempt to reproduce it.

    `state` is `confirmed` if it failed again in a clean process, `flaky` if it did not fail in
    every attempt (because state leaks between inputs, or by chance), or `unconfirmed` if the run
    ended first. `accepted` is the reason for which the crash was accepted in triage, or empty.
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
    """Whether the crash had been fixed and fails again. Later runs report it as known."""
    doubt: str = ""
    """The reason why this is only a possible bug, or "" for a likely one."""
    is_optional: bool = False
    """Whether it is a possible bug that fails the run only with `--fail-on possible`."""
    has_choices: bool = False
    """Whether the input is a Hypothesis test case, whose size means nothing to a user."""
    evidence: str = ""
    """The reason why a package run calls the bug likely."""
    weakness: int = 0
    """The weight of the doubts about a possible bug, by which those are ordered."""
    former: tuple[str, ...] = ()
    """The IDs under which this run has reported the same crash before. They no longer count."""
    cause: str = ""
    """A digest that crashes of one probable cause share, or "" if only their groups show that."""
    same_as: str = ""
    """In a gate, the ID under which another target has reported a failure in the same line."""
    is_tracked: bool = False
    """Whether it has an open issue and is not from a suite, as `--fail-on unfiled` requires."""

    @property
    def failed_again(self) -> bool:
        """Whether the crash reproduced at least once, or is still unconfirmed."""
        return self.state == "unconfirmed" or not self.reproduced.startswith("0/")

    def updated(self, description: CrashTold) -> CrashFound:
        """Return the event with the title and the size of the smallest input."""
        return self._replace(title=description.title, size_bytes=description.size_bytes)


class CrashTold(NamedTuple):
    """The description of a crash at the end of the run, with the smallest input found.

    `place` is the `file:line` in the subject that failed, and `code` is the text of that line.
    `whose` is the package that contains the code, or empty for the target's own code. `input` has
    the input as a literal, or the steps of a test case. `behind` has the inputs that must run
    before it. `test` names the Hypothesis test that failed. `causes` are the errors in its
    exception groups. `notes` show what the check sent, and `details` are the whole message of a
    violation.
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
    checked_at: str = ""
    """The `file:line` of the check that raised a violation, if no code of the subject failed."""
    cases: tuple[FailingCase, ...] = ()
    """For a suite, the example of the crash and then those of further tests and causes."""
    findings: tuple[Finding, ...] = ()
    """The records that outputs lay out: that of the crash, and those of its further examples."""


class CrashesGrouped(NamedTuple):
    """Crashes of the run that probably have one cause, with the simplest first.

    A run with several crashes ends with one such event for each group, the most harmful first.
    `evidence` has sentences, and `suspicious` has lines of the subject as `file:line: code`. Both
    are empty for a group of one crash.
    """

    crashes: tuple[str, ...]
    severity: str = ""
    evidence: tuple[str, ...] = ()
    suspicious: tuple[str, ...] = ()
    harm: str = ""
    """The tier, such as `valid input` or `leniency`, if a built-in target has judged a member."""


class WorkerDied(NamedTuple):
    """The unexpected end of a worker process. `cause` names the signal or the exit code."""

    pid: int
    cause: str
    input_sha256: str | None


class Noticed(NamedTuple):
    """A message for the user about something that did not stop the run."""

    message: str


class ContractChecked(NamedTuple):
    """The shape, the traits and the undeclared features of the user's subject of a target."""

    subject: str
    shape: str
    former_shape: str
    """The shape in the contract before this run, or "" on first contact."""
    provides: tuple[str, ...]
    gained: tuple[str, ...]
    lost: tuple[str, ...]
    features: tuple[FeatureResult, ...]
    changed: tuple[str, ...]
    """The declarations whose verdict differs from that of the previous run, or of the base."""
    saved_in: str = ""
    saved: tuple[str, ...] = ()
    """The keys that `--save` has written to the file `saved_in`."""
    other_results: tuple[str, ...] = ()
    """In a gate, some calls whose answers have changed."""
    compared_inputs: int = 0
    """In a gate, the number of inputs that both versions have answered."""
    not_compared: tuple[str, ...] = ()
    """In a gate, the locations of the subject's changed statements that no such input has run."""
    is_private: bool = True
    """Whether the calls may show a security bug, so that public reports leave them out."""


class AttemptBlocked(NamedTuple):
    """An operation of the code under test that the sandbox blocked, and the setting to allow it.

    `input` is the input as a literal, which may be shortened, or None if no input was running.
    """

    action: str
    resource: str
    setting: str
    input: str | None
    size_bytes: int
    replay: str
    is_application: bool = False


class LeftOut(NamedTuple):
    """Tests that are not run, or code that is not instrumented.

    `kind` is `test`, `package`, `module` or `function`. It is `guidance` if tests ran without
    coverage guidance, and `names` then holds the release of Hypothesis. It is `server` if a
    server offered no coverage, and `fault` for the faults that a cluster did not get. Parts of the
    project that no job uses are a `target`, `seed file`, `regression input` or `kept input`.
    A `provider` is a call of `FuzzedDataProvider` that never gets a byte.
    """

    kind: str
    names: tuple[str, ...]
    reason: str


class Evidence(NamedTuple):
    """A job's report on items of one kind of `Owed`. Sinks see only the sum, in `Accounted`.

    `detail` is what shows that they were tested, or the reason why they were not. A later report
    replaces an earlier one, but an item that was tested stays so.
    """

    kind: str
    names: tuple[str, ...]
    is_tested: bool
    detail: str


class JobRefused(NamedTuple):
    """A job that cannot run, for example because a package is missing or an import fails."""

    message: str
    exit_code: int
    is_optional: bool = False
    """Whether only a pattern selected the job of a distributed run, which may pass without it."""


class JobNotTested(NamedTuple):
    """The health check found that the job did not test its subject.

    `reason` is `ended`, `idle`, `blocked`, `undecided`, `unconfirmed`, `unreached`, `uncalled`,
    `rejecting`, `blind`, `starved`, `seeds` or `unjudged`. `fix` is empty if `cause` includes it.
    """

    reason: str
    cause: str
    fix: str
    is_skip: bool = False
    """Whether the project's test or code declines the inputs, which the base may do too."""

    @property
    def text(self) -> str:
        """The cause and the fix as one phrase."""
        return f"{self.cause}; {self.fix}" if self.fix else self.cause


class SuiteTestFinished(NamedTuple):
    """The final result of one test of a suite.

    `failures` are fingerprints. `note` explains why the test got no (further) time, or is empty.
    `idle` means that the test was set up but ran no test case, although the suite does not skip it.
    `has_died` means that the test killed a worker process, whose last counts are then missing.
    `expected_failures` counts the failures that the mark of a test with `is_xfail` has tolerated.
    """

    test: str
    executions: int
    active_s: float
    features: int
    failures: tuple[str, ...]
    note: str
    idle: bool = False
    has_died: bool = False
    is_xfail: bool = False
    expected_failures: int = 0
    is_vacuous: bool = False
    """Whether no test case of a Hypothesis test has failed or run to its end."""
    objection: str = ""
    """The reason why plain pytest fails the test although no test case fails, or ""."""
    open_crashes: tuple[str, ...] = ()
    """The IDs of the test's open crashes, whether or not the search has met them."""


class JobFinished(NamedTuple):
    """The final statistics of a job. The lanes of a check all have the same estimate."""

    executions: int
    edges: int
    features: int
    corpus: int
    crashes: int
    active_s: float
    share: float
    slowest_s: float
    chance_next_hour: float | None
    """Always None, except in the event logs of earlier versions; see `chance_new_branch`."""
    features_seen_once: int
    sampled_executions: int
    silent_exemptions: tuple[str, ...] = ()
    """The target's known deviations that never applied in this run, and so may be obsolete."""
    note: str = ""
    """A warning for the user, for example about state machine rules that never ran, or ""."""
    blocked_executions: int = 0
    """The number of executions that the sandbox ended, accurate to within one percent."""
    rejections: tuple[RejectionCount, ...] = ()
    """The errors with which a function rejected input on purpose, with their counts."""
    unit: str = "execution"
    """The name of one execution: `schedule` for a cluster, or `input` if the run only replayed.

    `note` then has the counts.
    """
    chance_new_branch: float | None = None
    """The probability that `horizon_s` more seconds of fuzzing reach a new branch, if known."""
    horizon_s: float = 0.0
    no_estimate: str = ""
    """The reason why `chance_new_branch` is None."""
    fuzzed_s: float = 0.0
    """The fuzzing time that the estimate rests on: that of all lanes, and of known earlier runs."""
    since_branch_s: float | None = None
    """The part of `fuzzed_s` since the last new branch, or None if the search has found none."""
    discovered_at: tuple[int, ...] = ()
    """See `Progress`."""
    plateau_s: float | None = None
    """The duration of `--until-plateau` if that stopped the job, and otherwise None."""
    strategies: tuple[StrategyTotals, ...] = ()
    api: ApiTotals | None = None
    trend: Trend | None = None
    """None if the run keeps no history, as a gate does not."""
    rules: tuple[RuleCount, ...] = ()
    activities: tuple[ActivityTime, ...] = ()
    examples: int = 0
    """The executions of the target's fixed examples, which `--executions` does not count."""


class DifferenceFound(NamedTuple):
    """A group of programs that behave differently on the base."""

    difference: str
    direction: str
    message: str
    title: str
    status: str
    """`new`, `intended` (an edited test expects it) or `accepted`."""
    location: str
    """The changed code that most likely causes it, or "" if no changed line was seen to run."""
    hunks: tuple[str, ...]
    """The digests of the changed code that all of its programs execute."""
    examples: tuple[DiffExample, ...]
    doubt: str = ""
    """The reason why no caller may run such programs, or ""."""
    is_crash: bool = False
    """Whether it counts as a new crash or hang."""
    crash: str = ""
    """The ID under which that crash is stored, or ""."""
    is_private: bool = False
    """Whether it may be a security bug, so that it must not be published."""
    found_s: float = 0.0
    """The wall-clock seconds from the start of the command to its first program."""
    intended_part: str = ""
    """For a new difference, the ID of an intended one in the same changed code, or ""."""


class DiffFinished(NamedTuple):
    """The extent of the comparison that `fuzz diff` has made."""

    base: str
    hunks: int
    statements: int
    """The number of changed statements in functions."""
    reached: int = 0
    unreached: tuple[str, ...] = ()
    """The changed code that no compared program has executed, as `FILE:LINES`."""
    callables: tuple[str, ...] = ()
    """The public callables that were seen to execute changed code."""
    removed: tuple[str, ...] = ()
    """The public modules and names that only the base has."""
    compared: int = 0
    reworded: int = 0
    unstable: int = 0
    invalid: int = 0
    """The numbers of programs, of those whose error has other words, of those that did not
    repeat, and of those that differ but have arguments of the wrong type."""
    unconfirmed: int = 0
    """The number of possible differences that there was no time to examine or to repeat."""
    uncompared: int = 0
    """The number of programs for which the base gave no outcome."""


class Accounted(NamedTuple):
    """The account from which the exit code follows. It is the last event before `RunFinished`."""

    items: tuple[Item, ...]


class RunFinished(NamedTuple):
    """The end of a run."""

    reason: str
    """The stored spelling of `stop_reason`."""
    exit_code: int
    new_crashes: tuple[str, ...]
    known_crashes: tuple[str, ...]
    flaky_crashes: tuple[str, ...]
    wall_s: float
    regressed_crashes: tuple[str, ...] = ()
    """The known crashes that had been fixed and occurred again."""
    fixed_crashes: tuple[str, ...] = ()
    """The stored crashes whose inputs pass on the code that this run tested."""
    possible_crashes: tuple[str, ...] = ()
    """The crashes that are only possible bugs of a package, and fail the run only on request."""
    old_crashes: tuple[str, ...] = ()
    """The known crashes that would have failed a gate, if its base did not have them too."""

    @property
    def stop_reason(self) -> StopReason:
        """The reason for which the run ended."""
        return StopReason.parse(self.reason)

    @property
    def urgent_crashes(self) -> tuple[str, ...]:
        """The new and the regressed crashes, without the possible bugs of packages."""
        found = (*self.new_crashes, *self.regressed_crashes)
        return tuple(it for it in found if it not in self.possible_crashes)


Event = (
    RunStarted
    | NodeJoined
    | NodeLeftOut
    | NodeLost
    | Compared
    | TargetChosen
    | JobStarted
    | JobReady
    | Progress
    | InputKept
    | CrashFound
    | CrashTold
    | CrashesGrouped
    | WorkerDied
    | Noticed
    | ContractChecked
    | AttemptBlocked
    | LeftOut
    | Evidence
    | JobRefused
    | JobNotTested
    | SuiteTestFinished
    | JobFinished
    | DifferenceFound
    | DiffFinished
    | Accounted
    | RunFinished
)

KINDS: dict[str, type[Event]] = {kind.__name__: kind for kind in typing.get_args(Event)}


class Envelope(NamedTuple):
    """An event with its envelope: the run's name, the Unix time and the job, if any."""

    run: str
    time_s: float
    job: str | None
    event: Event


def to_json(envelope: Envelope) -> str:
    """Return one line of JSON, without its newline and without secrets."""
    record = {
        "run": envelope.run,
        "time_s": round(envelope.time_s, 3),
        "job": envelope.job,
        "event": type(envelope.event).__name__,
        **envelope.event._asdict(),
    }
    return without_secrets(json.dumps(record, default=dataclasses.asdict))


class Header(TypedDict):
    """The fields that every line of an event log has in addition to those of its event."""

    run: str
    time_s: float
    job: str | None


def from_json(line: str) -> Envelope:
    """Parse a line from `to_json`. Raise ValueError if it is not an event of this version."""
    record: dict[str, Any] = json.loads(without_secrets(line))
    try:
        kind = KINDS[record.pop("event")]
        header = converted(Header, {name: record.pop(name) for name in Header.__annotations__})
        return Envelope(**header, event=kind(**converted(kind, record)))
    except (KeyError, TypeError, AttributeError) as error:
        raise ValueError(f"not an event: {error}") from error
