"""What a target is made of: subjects, and checks of a kind, all named by lazy references.

A reference is a `"module:object"` string. Nothing here imports a subject or an engine, so that
listing targets is instant, a missing package breaks nothing, and instrumentation always comes
before the subject's first import.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, ClassVar, Final

from fuzzfarm.targets.toolkit.permissions import Permissions
from fuzzfarm.targets.toolkit.wire import BOOFUZZ, EXTRA

Reference = str
"""`"package.module:object"`, imported only where the object is needed."""


@dataclasses.dataclass(frozen=True, slots=True)
class Inputs:
    """What the inputs of a subject look like, where that differs from what its check says.

    Subjects of one target that read different formats each name theirs; the corpus is kept apart
    by `name`.
    """

    name: str
    mutate: Reference | None = None
    strategy: Reference | None = None
    tokens: Reference | None = None
    seeds: str = "seeds"
    dictionary: str | None = "dictionary.txt"
    grammar: Reference | None = None
    """Reference to a `fuzzfarm.Grammar`, which names the next three above in
    one."""

    def parts(self) -> Inputs:
        """Inputs as these, with the parts of the grammar named one by one."""
        if self.grammar is None:
            return self
        return dataclasses.replace(
            self,
            mutate=self.mutate or f"{self.grammar}.mutate",
            strategy=self.strategy or f"{self.grammar}.strategy",
            tokens=self.tokens or f"{self.grammar}.tokens",
        )


@dataclasses.dataclass(frozen=True, slots=True)
class Fault:
    """A planted bug of the target's reference subject, switched on by `--fault`."""

    summary: str
    checks: tuple[str, ...] | None = None
    """Checks that must find it; None: any of them."""


def faults_of(**checks: Mapping[str, str]) -> dict[str, Fault]:
    """Faults by name, from the names and summaries of those that each check must find."""
    return {name: Fault(text, (check,)) for check in checks for name, text in checks[check].items()}


@dataclasses.dataclass(frozen=True, slots=True)
class Subject:
    """How to reach one implementation that checks run against.

    `adapter` names a callable without parameters (but see `argument`); what it returns is handed to
    every check as `subject`. The adapter turns the implementation's documented errors into the
    outcome that the checks expect; whatever else escapes is a crash.
    """

    adapter: Reference
    summary: str
    package: str | None = None
    """Distribution that the implementation comes from; None: it is part of the farm."""
    instrument: tuple[str, ...] = ()
    """Modules (with all below them) to instrument for coverage, and whose frames name a crash."""
    requires: tuple[str, ...] = ()
    """Requirements that must be met to run it: `"redis>=5"`, or `"program:redis-server"`."""
    pins: Mapping[str, tuple[str, ...]] = dataclasses.field(
        default_factory=lambda: MappingProxyType({})
    )
    """Version range of `package` → requirements that such an old release needs beside it."""
    inputs: Inputs | None = None
    """What its inputs look like; None: what the check says."""
    argument: str = ""
    """What the adapter is called with, e.g. `"HOST:PORT"`; selected as `name://ARGUMENT`. Empty: it
    is called with nothing, and selected by its name."""
    changes: str = ""
    """What a run does to something that the farm did not start, as a predicate; then it needs the
    user's consent. Empty: nothing."""


class Running:
    """Base class of what an adapter returns if it keeps sockets or files between executions."""

    def close(self) -> None:
        """Release them, in a process that goes on: a worker just ends."""


OBJECT: Final = "MODULE:APP"
"""Argument of a subject that is made of an object in a module of the user's."""
CHOICES_BYTES: Final = 1 << 16
"""Room for the choices of one test case: Hypothesis itself ends one at 8 KiB of values."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """The base class of all kinds of checks, with the settings that they share.

    Code outside the engines never tests which kind it has. It asks the check, or its engine.
    """

    engine: ClassVar[str]
    """The name of the engine that runs checks of this kind, or a reference to an `Engine`."""
    engine_requires: ClassVar[tuple[str, str] | None] = None
    """A requirement that the engine adds to the farm's own, and the command that installs it."""
    needs_full_name: ClassVar[bool] = False
    """Whether a run includes the check only when its name is written out."""

    subjects: tuple[str, ...] | None = None
    """Names of the subjects that it applies to; None: all of the target."""
    requires: Mapping[str, tuple[str, ...]] = dataclasses.field(
        default_factory=lambda: MappingProxyType({}), hash=False
    )
    """Name of a subject → what it requires for this check alone, such as `"program:mariadbd"`."""
    seeds: str = "seeds"
    """Folder of seed inputs, below the target's corpus folder."""
    max_size_bytes: int = CHOICES_BYTES
    timeout_s: float = 5.0
    """CPU seconds that one execution may take before it counts as a hang."""
    memory_mib: int = 1024
    """Address space that a worker may use beyond what it has once the subject is imported."""
    weight: float = 1.0
    """Share of the budget, relative to the other checks of a run."""
    sensitive: bool = False
    """Whether it guards a border (paths, injection, tenants): its crashes are never filed in
    public."""
    permissions: Permissions | None = None
    """What the sandbox has to allow for this check; None: what its target declares."""

    if TYPE_CHECKING:  # a field here would come before the positional fields of each kind

        @property
        def summary(self) -> str:
            """One line that states what must hold."""

    def __post_init__(self) -> None:
        """ValueError for a number that no run could keep to."""
        for name in ("max_size_bytes", "timeout_s", "memory_mib", "weight"):
            if not getattr(self, name) > 0:
                raise ValueError(f"{name} is {getattr(self, name)}: it must be above 0")

    def inputs(self, subject: Subject) -> Inputs:
        """Return the description of this check's inputs for a subject."""
        del subject
        return Inputs("", seeds=self.seeds, dictionary=None)

    def reproduction_attempts(self, usual: int) -> int:
        """Return how often a failure is replayed before it counts as flaky."""
        return usual

    def goals(self) -> Mapping[str, str]:
        """Return what each scenario has to reach, in words. Most kinds have no scenarios."""
        return {}


@dataclasses.dataclass(frozen=True, slots=True)
class Fuzz(Check):
    """A check of one input: `check(data: bytes, subject)` raises when the promise is broken."""

    engine = "atheris"

    check: Reference
    summary: str
    grammar: Reference | None = dataclasses.field(default=None, kw_only=True)
    """A `fuzzfarm.Grammar`: what inputs look like. It has the next three in one."""
    mutate: Reference | None = None
    """`mutate(data, max_size, random.Random) -> bytes`, mixed with libFuzzer's own."""
    strategy: Reference | None = None
    """`strategy()` gives a Hypothesis strategy of the same inputs, as bytes."""
    tokens: Reference | None = None
    """`tokens(data) -> list[bytes]`: pieces that a minimizer removes whole; they join to data."""
    dictionary: str | None = "dictionary.txt"
    """libFuzzer dictionary, below the target's corpus folder; need not exist."""
    max_size_bytes: int = dataclasses.field(default=4096, kw_only=True)
    rarely_blurred: bool = dataclasses.field(default=False, kw_only=True)
    """Whether libFuzzer changes bytes in an eighth of a grammar's inputs instead of half: for a
    slow check whose bugs lie behind the parser."""

    def inputs(self, subject: Subject) -> Inputs:
        """Return the subject's own description of the inputs, or else that of the check."""
        own = Inputs(
            "", self.mutate, self.strategy, self.tokens, self.seeds, self.dictionary, self.grammar
        )
        return (subject.inputs or own).parts()


@dataclasses.dataclass(frozen=True, slots=True)
class Suite(Check):
    """A check that runs each of its scenarios once, at a size: for what needs real load and time.

    It runs only when its name is written out. Its inputs are a scenario and the scale, such as
    `storm 0.1`.
    """

    engine = "scenarios"
    needs_full_name = True

    check: Reference
    """`check(data: bytes, subject) -> str` raises when the promise is broken, and returns figures
    for a person in a line."""
    scenarios: tuple[str, ...] | Reference
    """Their names, or `scenarios(subject) -> tuple[str, ...]`, which finds them."""
    summary: str
    thresholds: Mapping[str, str] = dataclasses.field(
        default_factory=lambda: MappingProxyType({}), kw_only=True
    )
    """Scenario → what it has to reach, in words: told beside what it reached."""
    retries: int = dataclasses.field(default=1, kw_only=True)
    """How often a scenario that failed is tried again: it counts only if it fails again, as a busy
    machine may break it once. 0: the first failure counts."""
    timeout_s: float = dataclasses.field(default=600.0, kw_only=True)
    memory_mib: int = dataclasses.field(default=4096, kw_only=True)

    def reproduction_attempts(self, usual: int) -> int:
        """Return `retries`, because a scenario may take minutes."""
        del usual
        return self.retries

    def goals(self) -> Mapping[str, str]:
        """Return `thresholds`."""
        return self.thresholds


@dataclasses.dataclass(frozen=True, slots=True)
class Wire(Check):
    """A check of dialogs with a server, which boofuzz makes of a graph of requests.

    Its inputs are messages as JSON lines: `fuzzfarm.targets.toolkit.wire.dialogs`.
    """

    engine = "wire"
    engine_requires = (BOOFUZZ, EXTRA)

    graph: Reference
    """`graph(session)` connects requests of boofuzz to a session, as its users do anyway. Only the
    process that has boofuzz imports the module."""
    check: Reference
    """`check(data: bytes, subject)` plays one dialog, and raises when the server is dead, hangs, or
    does not answer as it should."""
    summary: str
    max_size_bytes: int = dataclasses.field(default=1 << 17, kw_only=True)
    timeout_s: float = dataclasses.field(default=20.0, kw_only=True)


@dataclasses.dataclass(frozen=True, slots=True)
class _HypothesisCheck(Check):
    """A kind whose inputs are Hypothesis test cases, stored as choices."""

    engine = "choices"
    _pieces: ClassVar[Reference] = "fuzzfarm.targets.toolkit.hypothesis_tests:pieces"

    def inputs(self, subject: Subject) -> Inputs:
        """Return a description of inputs whose pieces are single choices."""
        del subject
        return Inputs("", tokens=self._pieces, seeds=self.seeds, dictionary=None)


@dataclasses.dataclass(frozen=True, slots=True)
class Property(_HypothesisCheck):
    """A check of values: `check(value, subject)` holds for all that a Hypothesis strategy makes.

    Its inputs are choices, as Hypothesis stores them in its database.
    """

    strategy: Reference
    """`strategy()` gives the Hypothesis strategy of the values."""
    check: Reference
    summary: str


@dataclasses.dataclass(frozen=True, slots=True)
class Machine(_HypothesisCheck):
    """A check of sequences of steps: a Hypothesis `RuleBasedStateMachine` over a subject.

    Its inputs are choices, as those of a `Property`.
    """

    machine: Reference
    """`machine(subject)` gives a `RuleBasedStateMachine` class: a model beside the subject."""
    summary: str
    steps: int = 50
    """Number of rules that run in one test case, at most."""
    timeout_s: float = dataclasses.field(default=10.0, kw_only=True)


@dataclasses.dataclass(frozen=True, slots=True)
class Tests(_HypothesisCheck):
    """Every Hypothesis test of a suite that pytest collects; the subject is a `TestSuite`.

    Its inputs are choices, behind the name of the test that draws them.
    """

    engine = "pytest"
    _pieces = "fuzzfarm.targets.pytest.stored:pieces"

    summary: str
    memory_mib: int = dataclasses.field(default=4096, kw_only=True)


@dataclasses.dataclass(frozen=True, slots=True)
class Spelled:
    """A subject as it is written: `reference`, `reference+FAULT`, or `tcp://ARGUMENT`."""

    name: str
    fault: str = ""
    argument: str = ""


def spelled(text: str) -> Spelled:
    """The parts of a subject's spelling, whatever they mean."""
    name, scheme, argument = text.partition("://")
    if scheme:
        return Spelled(name, argument=argument)
    name, _, fault = text.partition("+")
    return Spelled(name, fault)


def for_check(subject: Subject, name: str, check: Check) -> Subject:
    """The subject of this name, with what it requires for a check among its requirements."""
    more = check.requires.get(name)
    return dataclasses.replace(subject, requires=(*subject.requires, *more)) if more else subject


@dataclasses.dataclass(frozen=True, slots=True)
class Target:
    """One system that we test: what must hold (`checks`), of what (`subjects`, default first)."""

    subjects: Mapping[str, Subject]
    checks: Mapping[str, Check]
    faults: Mapping[str, Fault] = dataclasses.field(default_factory=lambda: MappingProxyType({}))
    """Planted bugs of the first subject, the reference: a check that misses one is blind."""
    on_purpose: bool = False
    """Whether it fails by design (the canary): it runs only when named in full, never through a
    glob."""
    permissions: Permissions | None = None
    """What the sandbox has to allow for its checks. A user's target that leaves this out may use
    the network and the system's temporary and cache folders."""

    def subject(self, spelling: str) -> Subject:
        """The subject that is spelled like this. Of one that is made of an object of yours, the
        package that has the object is instrumented."""
        made = spelled(spelling)
        found = self.subjects[made.name]
        if found.argument != OBJECT or not made.argument or found.instrument:
            return found
        package = made.argument.partition(":")[0].partition(".")[0]
        return dataclasses.replace(found, instrument=(package,))
