"""The classes that declare a target: its subjects and its kinds of checks.

A subject is an implementation under test, and a check tests one property of a subject. Both name
their code with lazy references, which are `"module:object"` strings. Nothing here imports a subject
or an engine. Listing targets is therefore fast, a missing package breaks nothing, and
instrumentation is always set up before the subject is first imported.
"""

from __future__ import annotations

import abc
import dataclasses
from collections.abc import Callable, Mapping
from types import MappingProxyType, ModuleType
from typing import TYPE_CHECKING, Any, ClassVar, Final

from fuzzfarm.targets.support.user_code import split_options, with_options
from fuzzfarm.targets.toolkit.injection import unknown_kind
from fuzzfarm.targets.toolkit.permissions import ISOLATE, Permissions
from fuzzfarm.targets.toolkit.references import load

BOOFUZZ: Final = "boofuzz>=0.4.2,<0.5"
"""The requirement that every `Wire` check has in addition to those of its subject."""
Reference = str
"""A `"package.module:object"` string. The module is imported only when the object is needed."""


@dataclasses.dataclass(frozen=True, slots=True)
class Inputs:
    """The seeds, dictionary and grammar of one subject, which replace those of a `Fuzz` check.

    Use it when the subjects of a target read different formats. Each `name` has a separate corpus.
    The other fields have the same meaning as in `Fuzz`.
    """

    name: str
    mutate: Reference | None = None
    strategy: Reference | None = None
    tokens: Reference | None = None
    seeds: str = "seeds"
    dictionary: str | None = "dictionary.txt"
    grammar: Reference | None = None
    """A reference to a `Grammar`, which supplies the defaults for `mutate`, `strategy` and
    `tokens`.
    """
    collect: Reference | None = None
    """A reference to a function `collect(subject)` that yields seeds as bytes, in place of `seeds`.

    It runs in the supervisor, so it must not import the code under test.
    """
    encode: Reference | None = None
    """A reference to a function `encode(subject, texts)` that turns plain bytes into inputs."""

    def parts(self) -> Inputs:
        """Return a copy in which the grammar fills in any unset `mutate`, `strategy` or
        `tokens`."""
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
    """A bug that is injected into the target's reference subject to test that a check finds it.

    `fuzz run --fault NAME` switches one bug on, and `fuzz faults` tries all of them.
    """

    summary: str
    checks: tuple[str, ...] | None = None
    """The names of the checks that must find the bug. None means that any check may find it."""


def faults_of(**checks: Mapping[str, str]) -> dict[str, Fault]:
    """Return faults by name. Each keyword is a check, mapped to `{fault name: summary}`."""
    return {name: Fault(text, (check,)) for check in checks for name, text in checks[check].items()}


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Described:
    """The facts about code that the user named by a path or by a function's name."""

    project: str
    """The name that goes into crash IDs if the code belongs to no distribution.

    It must not depend on where the code is checked out, or on the options of the run.
    """
    settings: Mapping[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """JSON data, which the adapter receives instead of the argument. Its paths are absolute."""
    limits: Mapping[str, Any] = dataclasses.field(default_factory=dict, hash=False)
    """New values for fields of the check, such as `max_size_bytes`."""
    folders: tuple[str, ...] = ()
    """The folders, in addition to `sys.path`, from which the code is imported."""
    files: tuple[str, ...] = ()
    """The files, in addition to the instrumented modules, that determine the code's behaviour."""
    identity: str = ""
    """The text from which the name of the corpus is derived. It changes when the code moves."""
    source: str = ""
    """The harness or binary, or the file or package that holds `definition`."""
    definition: str = ""
    """The name of the function or class, if the subject is not a whole file."""
    regressions: str = ""
    """The folder for kept inputs, if the code's own test runner reads them from a fixed one."""
    other_release: str = ""
    """A version to compare with: `PACKAGE==VERSION`, or a Git revision. The adapter finds its
    interpreter and its folders in the settings `other-python`, `other-first` and `other-last`.
    """
    runs_in_parallel: bool = True
    """Whether several workers can run the code at once, which a fixed port would prevent."""
    on_demand: bool = False
    """Whether each module is instrumented when it first executes, in any package."""
    reserves_memory: bool = False
    """Whether the code may reserve far more address space than it uses, as the runtimes of Go and
    WebAssembly do. Its resident memory is limited instead.
    """


@dataclasses.dataclass(frozen=True, slots=True)
class Subject:
    """An implementation under test, and the adapter that creates it.

    `adapter` is a reference to a callable, which takes no parameters unless `argument` is set.
    Every check receives the adapter's result as its `subject` parameter. The adapter has to
    translate the implementation's documented errors into outcomes that the checks expect. Any other
    exception that escapes is a crash.
    """

    adapter: Reference
    summary: str
    package: str | None = None
    """The distribution that provides the implementation, or None if it is part of the farm."""
    instrument: tuple[str, ...] = ()
    """The modules to instrument for coverage, including their submodules.

    Their stack frames also determine the crash ID.
    """
    requires: tuple[str, ...] = ()
    """The requirements for running the subject, such as `"redis>=5"` or
    `"program:redis-server"`."""
    pins: Mapping[str, tuple[str, ...]] = dataclasses.field(
        default_factory=lambda: MappingProxyType({}), hash=False
    )
    """The extra requirements that old releases of `package` need, by version range."""
    inputs: Inputs | None = None
    """The subject's own seeds, dictionary and grammar, or None to use those of the check."""
    argument: str = ""
    """A placeholder for the adapter's argument, such as `"HOST:PORT"`.

    Users then select the subject as `name://ARGUMENT`. If this is empty, the adapter is called
    without an argument.
    """
    changes: str = ""
    """How a run modifies a system that the farm did not start, as a verb phrase such as "writes
    keys".

    If this is not empty, a run needs the user's consent.
    """
    describe: Reference | None = None
    """A reference to a function that takes the argument and returns the complete `Subject`.

    It is for subjects that are the user's own code, such as a harness file. It runs in the
    supervisor, which passes the result to its workers.
    """
    described: Described | None = None
    """The facts that `describe` has found about the user's code."""
    is_application: bool = False
    """Whether the subject is the user's web application, which is called in process."""
    of_target: str = ""
    """The name of the target, if the subject is a function or class that the user names."""
    by_name: tuple[str, ...] = ()
    """The checks that run on this subject only if a selection names them."""
    without_checks: Mapping[str, str] = dataclasses.field(default_factory=dict, hash=False)
    """The checks and the features that cannot test this subject, each with the reason."""
    unfit_checks: Reference | None = None
    """A reference to a function that returns more of those, given the user's described code."""
    reserves_memory: bool = False
    """The default of `Described.reserves_memory` for the user's code."""
    examples: Reference | None = None
    """A reference to a function `examples(check)`, which yields further seeds for a check's name.

    They go through the cases of a specification one by one. The function runs in the supervisor.
    """
    interfaces: Reference | None = None
    """A reference to the `Interface` records through which a program can be the user's code."""
    kit: Reference | None = None
    """A reference to the kit that tests the user's code, if the target is written as one."""
    shipped: str = ""
    """The `MODULE:NAME?DECLARATIONS` of code in the farm that is tested like the user's code."""


class Running:
    """The base class for an adapter's result that keeps sockets or files open between
    executions."""

    def close(self) -> None:
        """Release the sockets and files. Workers do not call this, because they simply exit."""

    def wind_down(self, exit_now: Callable[[], object]) -> None:
        """Call `exit_now` after the clean-up that the end of the process does not do by itself.

        A signal handler may call this during an execution. It may then return, and exit later.
        """
        exit_now()


DESCRIBE_SERVER: Final = "fuzzfarm.targets.discovery.server_subjects:described"
"""The `Subject.describe` of the subject `server://NAME`."""
DESCRIBE_CODE: Final = "fuzzfarm.targets.kit.describing:describe"
"""The `Subject.describe` of the subject `code://MODULE:NAME`."""
DESCRIBE_SHIPPED: Final = "fuzzfarm.targets.kit.describing:describe_shipped"
"""The function that completes a subject which has `Subject.shipped`."""
CODE: Final = "code"
"""The name of that subject, which users select as `TARGET@MODULE:NAME`."""
OBJECT: Final = "MODULE:APP"
"""The `Subject.argument` of a subject that wraps an object from one of the user's modules."""
CHOICES_BYTES: Final = 1 << 16
"""The size limit of a stored test case. Hypothesis itself limits a test case to 8 KiB of values."""


def code_subject(
    target: str,
    summary: str,
    by_name: tuple[str, ...] = (),
    inputs: Inputs | None = None,
    *,
    reserves_memory: bool = False,
    has_examples: bool = False,
) -> Subject:
    """Return the subject through which a built-in target tests the user's function or class.

    The target needs `Features` in `interface.py`, `adapt` in `subjects/code.py`, and `INTERFACES`
    in `subjects/program.py`. A check in `by_name` also runs if the user declares the feature of the
    same name. With `has_examples`, it needs `examples` in `inputs/examples.py`.
    """
    package = f"fuzzfarm.targets.{target}"
    return Subject(
        adapter=f"{package}.subjects.code:adapt",
        summary=summary,
        inputs=inputs,
        argument="MODULE:NAME",
        describe=DESCRIBE_CODE,
        of_target=target,
        by_name=by_name,
        reserves_memory=reserves_memory,
        examples=f"{package}.inputs.examples:examples" if has_examples else None,
        interfaces=f"{package}.subjects.program:INTERFACES",
    )


def kit_subject(target: str, kit: Reference, summary: str, inputs: Inputs | None = None) -> Subject:
    """Return the subject through which a `FunctionKit` or an `ObjectKit` tests the user's code."""
    return dataclasses.replace(
        code_subject(target, summary, inputs=inputs),
        adapter=f"{kit}.adapt",
        examples=f"{kit}.examples",
        interfaces=f"{kit}.interfaces",
        kit=kit,
    )


def shipped_subject(code: Subject, name: str, summary: str, **fields: Any) -> Subject:
    """Return a built-in subject that gets the same checks as the user's code, which is `code`.

    `name` is the function or class, with its declarations, as a user would write it after `@`. For
    a library, it is a short adapter, and `fields` has its `package`, `instrument` and `requires`.
    """
    return dataclasses.replace(
        code, shipped=name, summary=summary, argument="", describe=None, **fields
    )


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """The base class of all kinds of checks, with the settings that they share.

    Code outside the engines never tests which kind of check it has. It calls a method of the check
    or of its engine instead.
    """

    engine: ClassVar[str]
    """The name of the engine that runs checks of this kind, or a reference to an `Engine`."""
    needs_linux: ClassVar[bool] = False
    """Whether the engine uses features that only Linux has."""
    needs_full_name: ClassVar[bool] = False
    """Whether a run includes the check only when its name is written out."""
    detects_by_default: ClassVar[bool] = False
    """Whether the injection detectors watch a user's check that does not set `detect`."""
    is_state_machine: ClassVar[bool] = False
    """Whether an input is a sequence of steps, so that a bug may need no new branch."""
    keeps_data: ClassVar[bool] = False
    """Whether the subject is meant to store what it receives, so that growth is no leak."""
    takes_files: ClassVar[bool] = False
    """Whether the content of any file can be an input."""

    subjects: tuple[str, ...] | None = None
    """The names of the subjects that the check applies to, or None for all subjects of the
    target."""
    requires: Mapping[str, tuple[str, ...]] = dataclasses.field(
        default_factory=lambda: MappingProxyType({}), hash=False
    )
    """The extra requirements of this check by subject name, such as `"program:mariadbd"`."""
    seeds: str = "seeds"
    """The folder with the seed inputs, relative to the target's corpus folder."""
    max_size_bytes: int = CHOICES_BYTES
    timeout_s: float = 5.0
    """The CPU seconds that one execution may take before it counts as a hang."""
    memory_mib: int = 1024
    """The address space, in MiB, that a worker may allocate after it has imported the subject."""
    weight: float = 1.0
    """The check's share of the time budget, relative to the other checks of a run."""
    sensitive: bool = False
    """Whether the check tests a security boundary, such as path traversal, injection or tenant
    isolation.

    Crashes of such a check are never filed as public issues.
    """
    permissions: Permissions | None = None
    """The access that the sandbox must allow for this check, or None to use the target's."""
    detect: tuple[str, ...] | None = None
    """The injection detectors to run: any of `"shell"`, `"eval"`, `"pickle"` and `"path"`.

    None selects all of them for a `Fuzz` check of your own target, and none for other checks.
    """
    roots: tuple[str, ...] = ()
    """The folders that a path made from the input must not leave, relative to the project."""
    harvests: bool = True
    """Whether the test files and literals of the user's project are tried, if it takes files."""
    fails_by_chance: bool = False
    """Whether its failures are races, which the gate therefore seeks several times on the base."""
    for_code: Check | None = None
    """The check that takes this one's place on the user's code, if that needs other inputs."""

    if TYPE_CHECKING:  # a field here would come before the positional fields of each kind

        @property
        def summary(self) -> str:
            """One line that states the property that the check tests."""

    @property
    def engine_requires(self) -> str | None:
        """An additional requirement of the engine."""
        return None

    def __post_init__(self) -> None:
        """Raise ValueError if a limit or the weight is not positive, or a detector is unknown."""
        for name in ("detect", "roots"):
            if isinstance(text := getattr(self, name), str):
                raise ValueError(f"{name} must be a tuple: write ({text!r},)")
        if message := unknown_kind(self.detect or ()):
            raise ValueError(message)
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
        """Return a description of each scenario's threshold. Most kinds have no scenarios."""
        return {}


@dataclasses.dataclass(frozen=True, slots=True)
class Fuzz(Check):
    """A check whose inputs are bytes, generated by coverage-guided fuzzing with atheris.

    `check` is a reference to a function `check(data: bytes, subject)`, which raises an exception if
    the property does not hold. `summary` states that property in one line.
    """

    engine = "atheris"
    takes_files = True
    detects_by_default = True
    is_generated: ClassVar[bool] = False
    """Whether all new inputs come from the strategy, whose function then receives the subject."""

    check: Reference
    summary: str
    grammar: Reference | None = dataclasses.field(default=None, kw_only=True)
    """A reference to a `Grammar`, which supplies the defaults for `mutate`, `strategy` and
    `tokens`.
    """
    mutate: Reference | None = None
    """A reference to a custom mutator, `mutate(data, max_size, rng) -> bytes`.

    It is used together with libFuzzer's own mutations.
    """
    strategy: Reference | None = None
    """A reference to a function that returns a Hypothesis strategy for the same inputs, as
    bytes."""
    tokens: Reference | None = None
    """A reference to a function `tokens(data) -> list[bytes]`.

    It splits an input into pieces that concatenate to `data`, and the minimizer removes whole
    pieces.
    """
    dictionary: str | None = "dictionary.txt"
    """The libFuzzer dictionary, relative to the target's corpus folder. The file need not exist."""
    max_size_bytes: int = dataclasses.field(default=4096, kw_only=True)
    max_resized_bytes: int = dataclasses.field(default=0, kw_only=True)
    """The size up to which a part of an input is resized to a boundary, if that is more than
    `max_size_bytes`.

    Such inputs get a small share of the time, and are not stored in the corpus.
    """
    growth_share: float = dataclasses.field(default=0.0, kw_only=True)
    """The share of the time for inputs that ask the check to time a repetition of up to 1 MiB.

    A check with a share must pass such inputs to `large_growth.require_linear`.
    """
    fields: Reference | None = dataclasses.field(default=None, kw_only=True)
    """A reference to a `fields.Split` function, if an input encodes several values."""
    prepare: Reference | None = dataclasses.field(default=None, kw_only=True)
    """A reference to a function `prepare(subject)`, for work that must precede all executions."""
    is_costly: Reference | None = dataclasses.field(default=None, kw_only=True)
    """A reference to a quick function `is_costly(data)`, for inputs that are very slow.

    The search gives those at most a fifth of its time.
    """
    rarely_blurred: bool = dataclasses.field(default=False, kw_only=True)
    """Whether the grammar gets nearly all of the time, instead of about half of it.

    Set this for a slow check with a grammar whose bugs need inputs that parse. It also turns off
    the searches for sizes and lengths.
    """

    def inputs(self, subject: Subject) -> Inputs:
        """Return the subject's own description of the inputs, or else that of the check."""
        own = Inputs(
            "", self.mutate, self.strategy, self.tokens, self.seeds, self.dictionary, self.grammar
        )
        return (subject.inputs or own).parts()


@dataclasses.dataclass(frozen=True, slots=True)
class Generated(Fuzz):
    """A check whose inputs are bytes that `strategy(subject)` generates.

    The bytes are stored instead of the choices, so an input keeps its meaning when the strategy
    changes.
    """

    engine = "strategy"
    takes_files = False
    detects_by_default = False
    is_generated = True
    keeps_data = True

    planner: Reference | None = dataclasses.field(default=None, kw_only=True)
    """A reference to `planner(subject, rng)`, which returns the `planners.Planner` that replaces
    the strategy in a guided search.
    """
    review: Reference | None = dataclasses.field(default=None, kw_only=True)
    """A reference to a function `review(data) -> str` for files that may have been edited by hand.

    It returns a warning or an empty string, and raises ValueError if the check would ignore the
    file. It runs in the supervisor, so it must not import the code under test.
    """


@dataclasses.dataclass(frozen=True, slots=True)
class Programs(Fuzz):
    """A check whose inputs are programs: lists of calls into the user's code.

    `check` is a reference to a function that takes the adapter's result, and returns its `Calls`.
    """

    engine = "programs"
    takes_files = False

    max_size_bytes: int = dataclasses.field(default=1 << 18, kw_only=True)
    former: Check | None = dataclasses.field(default=None, kw_only=True)
    """The check that replays the Hypothesis test cases which earlier versions have stored."""

    def inputs(self, subject: Subject) -> Inputs:
        """Return a description without seeds, because the recorded tests take their place."""
        return Inputs(subject.inputs.name if subject.inputs else "", dictionary=None)


@dataclasses.dataclass(frozen=True, slots=True)
class GoFuzz(Check):
    """A check that Go's own fuzzer performs on a Fuzz function. Inputs are Go's corpus files."""

    engine = "go"
    takes_files = True
    needs_linux = True

    summary: str

    def inputs(self, subject: Subject) -> Inputs:
        """Return the function's own description of the inputs."""
        return subject.inputs or Inputs("", dictionary=None)


@dataclasses.dataclass(frozen=True, slots=True)
class Suite(Check):
    """A check that runs each of its named scenarios once, for tests that need real load and time.

    A run includes it only when its name is written out. Each input is a scenario name and a scale
    factor, such as `storm 0.1`.
    """

    engine = "scenarios"
    needs_full_name = True

    check: Reference
    """A reference to a function `check(data: bytes, subject) -> str`.

    It raises an exception if the scenario fails, and otherwise returns one line of measurements to
    show to the user.
    """
    scenarios: tuple[str, ...] | Reference
    """The scenario names, or a reference to a function `scenarios(subject)` that returns them."""
    summary: str
    thresholds: Mapping[str, str] = dataclasses.field(
        default_factory=lambda: MappingProxyType({}), kw_only=True
    )
    """A description of each scenario's threshold, by name. It is shown next to the measurements."""
    retries: int = dataclasses.field(default=1, kw_only=True)
    """How often a failed scenario is retried.

    A failure counts only if it happens again, because a busy machine can cause a single one. With
    0, the first failure counts.
    """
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
class QuickSuite(Suite):
    """A suite of a few seconds, which runs with the other checks of its target."""

    needs_full_name = False


@dataclasses.dataclass(frozen=True, slots=True)
class Schedules(Check):
    """A check whose inputs are fault schedules, which are played against a real cluster."""

    engine = "schedules"
    needs_linux = True

    check: Reference
    """A reference to a function `check(data: bytes, subject)` that replays one schedule."""
    summary: str
    timeout_s: float = dataclasses.field(default=600.0, kw_only=True)
    memory_mib: int = dataclasses.field(default=4096, kw_only=True)

    def inputs(self, subject: Subject) -> Inputs:
        """Return the cluster's own inputs. A fault that one must tolerate may break another."""
        return subject.inputs or Inputs("", dictionary=None)


@dataclasses.dataclass(frozen=True, slots=True)
class Wire(Check):
    """A check that sends message sequences to a server. boofuzz generates them from a graph.

    Each input is a sequence of messages, stored as JSON lines. The format is described in
    `fuzzfarm.targets.toolkit.wire.dialogs`.
    """

    engine = "wire"
    needs_linux = True

    graph: Reference
    """A reference to a function `graph(session)` that connects requests to a boofuzz session, as in
    any boofuzz script.

    Its module is imported only in the process that runs boofuzz. The built-in target `wire` needs
    no graph, and leaves this empty.
    """
    check: Reference
    """A reference to a function `check(data: bytes, subject)` that sends one message sequence.

    It raises an exception if the server crashes, hangs or replies incorrectly.
    """
    summary: str
    max_size_bytes: int = dataclasses.field(default=1 << 17, kw_only=True)
    timeout_s: float = dataclasses.field(default=20.0, kw_only=True)

    @property
    def engine_requires(self) -> str | None:
        """The requirement for boofuzz, if there is a graph."""
        return BOOFUZZ if self.graph else None

    def inputs(self, subject: Subject) -> Inputs:
        """Return the subject's own description of the inputs, or else that of the check."""
        return subject.inputs or Inputs("", seeds=self.seeds, dictionary=None)


@dataclasses.dataclass(frozen=True, slots=True)
class _HypothesisCheck(Check):
    """The base class of checks whose inputs are Hypothesis test cases.

    The corpus has them as choice sequences, in the format of Hypothesis's example database.
    """

    engine = "choices"
    _pieces: ClassVar[Reference] = "fuzzfarm.targets.toolkit.hypothesis_tests:pieces"

    def inputs(self, subject: Subject) -> Inputs:
        """Return a description of inputs whose pieces are single choices."""
        if subject.described is not None and subject.inputs is not None:
            return dataclasses.replace(
                subject.inputs, tokens=self._pieces, dictionary=None, collect=None
            )
        return Inputs("", tokens=self._pieces, seeds=self.seeds, dictionary=None)


@dataclasses.dataclass(frozen=True, slots=True)
class Property(_HypothesisCheck):
    """A check whose inputs are values from a Hypothesis strategy.

    `check` is a reference to a function `check(value, subject)`, which raises an exception if the
    property does not hold. A failing test case is stored as its value.
    """

    strategy: Reference
    """A reference to a function without parameters that returns the Hypothesis strategy."""
    check: Reference
    summary: str


@dataclasses.dataclass(frozen=True, slots=True)
class Machine(_HypothesisCheck):
    """A check that runs a Hypothesis `RuleBasedStateMachine` against a subject.

    A failing test case is stored as its steps with their values.
    """

    is_state_machine: ClassVar[bool] = True

    machine: Reference
    """A reference to a function `machine(subject)` that returns a `RuleBasedStateMachine` class.

    The machine typically compares the subject with a model.
    """
    summary: str
    steps: int = 50
    """The maximum number of rules that run in one test case."""
    player: Reference = dataclasses.field(default="", kw_only=True)
    """A reference to a `stored_calls.Player`, if the machine logs its calls of the subject."""
    timeout_s: float = dataclasses.field(default=10.0, kw_only=True)


@dataclasses.dataclass(frozen=True, slots=True)
class Tests(_HypothesisCheck):
    """A check that fuzzes every Hypothesis test that pytest collects from a `TestSuite` subject.

    Each input is the name of a test, followed by a choice sequence for that test.
    """

    engine = "pytest"
    _pieces = "fuzzfarm.targets.frontends.pytest.stored:pieces"

    summary: str
    memory_mib: int = dataclasses.field(default=4096, kw_only=True)


@dataclasses.dataclass(frozen=True, slots=True)
class Spelled:
    """A parsed subject name, such as `reference`, `reference+FAULT` or `tcp://ARGUMENT`."""

    name: str
    fault: str = ""
    argument: str = ""


def spelled(text: str) -> Spelled:
    """Split a subject name into its parts, without checking that they exist."""
    name, scheme, argument = text.partition("://")
    if scheme:
        return Spelled(name, argument=argument)
    name, _, fault = text.partition("+")
    return Spelled(name, fault)


def for_check(subject: Subject, name: str, check: Check) -> Subject:
    """Return the subject `name` with the check's extra requirements for it added to its own."""
    more = check.requires.get(name)
    return dataclasses.replace(subject, requires=(*subject.requires, *more)) if more else subject


def for_subject(check: Check, subject: Subject) -> Check:
    """Return the check with the limits that the subject's own code asks for."""
    if subject.of_target and check.for_code is not None:
        check = check.for_code
    limits = subject.described.limits if subject.described else None
    return dataclasses.replace(check, **limits) if limits else check


@dataclasses.dataclass(frozen=True, slots=True)
class Target:
    """A set of subjects (implementations under test) and the checks that run against them.

    Both are mappings by name. The first subject is the default, unless `defaults` names others.
    """

    subjects: Mapping[str, Subject]
    checks: Mapping[str, Check]
    faults: Mapping[str, Fault] = dataclasses.field(default_factory=lambda: MappingProxyType({}))
    """The bugs that can be injected into the first subject, the reference, to test the checks."""
    on_purpose: bool = False
    """Whether the target fails by design, like the canary.

    It then runs only when its name is written out, and never matches a glob.
    """
    permissions: Permissions | None = None
    """The access that the sandbox must allow for the target's checks.

    If a user's target omits this, it may use the network and the system's temporary and cache
    folders.
    """
    explainer: str | None = None
    """The reference to the `Explainer` that turns the target's failures into calls."""
    defaults: tuple[str, ...] = ()
    """The subjects that a run tests if neither its selection nor the settings name any."""

    def subject(self, spelling: str) -> Subject:
        """Return the subject for a name such as `reference`, `reference+FAULT` or `tcp://ARGUMENT`.

        If the argument is a user's `MODULE:APP` and the subject lists no modules to instrument, the
        top-level package of that module is instrumented.
        """
        made = spelled(spelling)
        found = self.subjects[made.name]
        if found.shipped:
            completed: Subject = load(DESCRIBE_SHIPPED)(found)
            return completed
        if found.describe is not None and made.argument:
            # All targets share these functions, which therefore need to know the subject.
            context = (found,) if found.describe in (DESCRIBE_SERVER, DESCRIBE_CODE) else ()
            argument = made.argument
            name, options = split_options(argument)
            if not context and ISOLATE in options:
                del options[ISOLATE]  # only the sandbox reads this option
                argument = with_options(name, options)
            described: Subject = load(found.describe)(*context, argument)
            return described
        if found.argument != OBJECT or not made.argument or found.instrument:
            return found
        package = made.argument.partition(":")[0].partition(".")[0]
        return dataclasses.replace(found, instrument=(package,))


class Declaration(abc.ABC):
    """The base class of the kits, which a module may have as its `TARGET`."""

    @abc.abstractmethod
    def target(self, module: str) -> Target:
        """Return the target that the module with this name declares."""


def target_in(module: ModuleType) -> Any:
    """Return the `TARGET` of a module, or None. A kit is turned into a `Target`."""
    found = vars(module).get("TARGET")
    return found.target(module.__name__) if isinstance(found, Declaration) else found
