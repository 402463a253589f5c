"""The records inside events, which are objects in JSON."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NotRequired, TypedDict


class RejectionCount(TypedDict):
    """An error with which a function rejected `count` inputs on purpose; see `Rejection`."""

    exception: str
    location: str
    rule: str
    message: str
    count: int


class StrategyTotals(TypedDict):
    """The time of one strategy of the search, the inputs that it added, and its new failures."""

    name: str
    effort_s: float
    executions: int
    inputs: int
    crashes: int


class ActivityTime(TypedDict):
    """The time that one kind of work has taken for a job, such as `corpus` or `search`."""

    name: str
    spent_s: float


class LeftOutCallable(TypedDict):
    """A callable or module that a job did not call, with the reason."""

    name: str
    reason: str


class RecordedTests(TypedDict):
    """The tests that ran while their calls were recorded. Skipped ones do not count."""

    command: str
    ran: int
    passed: int


class ApiTotals(TypedDict):
    """The part of a package's or a class's public API that a job has reached."""

    public: int
    """The number of public functions, classes, methods and properties."""
    unreached: tuple[str, ...]
    """The names of those for which no call returned, rejected its input or showed a bug."""
    left_out: tuple[LeftOutCallable, ...]
    reached: int
    branches: int
    """The number of branches in the package, or 0 for a class and without atheris."""
    recorded: int
    """The number of calls from tests and examples that the job has learned from."""
    properties: tuple[str, ...]
    """The labels of the properties that it has checked."""
    tests: NotRequired[RecordedTests]
    """The project's test command and its results. The field is absent if no test has run."""


class Trend(TypedDict):
    """A job's run in comparison with its history. All lanes of a check have the same one."""

    earlier_runs: int
    new_edges: int
    """The branches that the search reached beyond those of the earlier runs."""
    usual_edges: int
    """The branches of the latest earlier runs, or 0 if none is comparable."""
    speed: float
    """The executions per CPU second."""
    usual_speed: float
    lost_coverage: bool
    """Whether the branches collapsed from `usual_edges`."""
    lost_speed: bool
    saturated: bool
    """Whether the job has found nothing for so long that other jobs get most of its time."""
    quiet_runs: int
    """The number of consecutive runs, up to this one, without a new branch or crash."""
    quiet_s: float
    """The fuzzing time since the last new branch or crash."""


class DiffExample(TypedDict):
    """A program with its outcome on the base and now, each also as the end of a test."""

    code: tuple[str, ...]
    before: str
    after: str
    test_before: tuple[str, ...]
    test_after: tuple[str, ...]


class FailingCase(TypedDict):
    """An example for which a Hypothesis test fails, as lines of masked and printable text."""

    test: str
    promise: str
    """The first line of the test's docstring."""
    arguments: tuple[str, ...]
    steps: tuple[str, ...]
    observed: tuple[str, ...]
    """The error, with the values that an assertion has compared."""
    suspects: tuple[str, ...]
    """The suspected lines of the library, indented below the evidence for them."""


class Item(TypedDict):
    """Something that a run owed, of a kind in `Owed`."""

    kind: str
    name: str
    job: str
    """The job that it belongs to, or ""."""
    tested: bool
    detail: str
    """The evidence that it was tested, or the reason why it was not."""
    exit_code: int
    """The exit code that it asks for, which is 0 if it was tested or is only listed."""
    lacks_requirement: NotRequired[bool]
    """Whether a package or a program is missing, which the run has reported at its start."""
    is_skip: NotRequired[bool]
    """Whether a job declines its inputs, which the gate tolerates if the base does so too."""
    never_succeeded: NotRequired[str]
    """For an operation that was sent but never had status 2xx or 3xx, its most common answer."""


class RuleCount(TypedDict):
    """The number of cases that a rule has judged, or that one of its excuses has covered."""

    name: str
    """The name of the rule, or `RULE excused NAME`."""
    cases: int


def rule_counts(counts: Mapping[str, int]) -> tuple[RuleCount, ...]:
    """Return the value of `JobFinished.rules`."""
    return tuple(RuleCount(name=name, cases=cases) for name, cases in sorted(counts.items()))
