"""Loads the check, subject and mutator of a job specification, with or without instrumentation."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import random
import sys
import traceback
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, cast

from fuzzfarm.harness.failures.check_errors import own_error
from fuzzfarm.harness.workers import confinement, forks, limits, servers, uncaught_errors
from fuzzfarm.harness.workers.instrumentation import code_cache, import_hook
from fuzzfarm.harness.workers.instrumentation.patch_cache import CALLS, Hooks
from fuzzfarm.harness.workers.instrumentation.variants import Rewrite
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.channel import Channel, send_environment
from fuzzfarm.harness.workers.protocol.messages import Limits
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.harness.workers.protocol.subjects import check_and_subject, target_of
from fuzzfarm.targets.support import farm_packages, user_cache
from fuzzfarm.targets.support.errors import BrokenCheckError, FarmError, MissingError
from fuzzfarm.targets.support.secrets import subject_environment
from fuzzfarm.targets.toolkit import awaiting, claims, contracts, faults, resource
from fuzzfarm.targets.toolkit.callbacks import Callback
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.injection import KINDS
from fuzzfarm.targets.toolkit.kinds import Check, Inputs, Running, Subject, spelled
from fuzzfarm.targets.toolkit.references import load, require_metadata

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.injection.watch import Detectors
    from fuzzfarm.targets.frontends.pytest.suite import TestSuite

PYTEST = "fuzzfarm.targets.frontends.pytest"
"""The package of the target that runs users' own pytest suites."""
BYTES_LOADER = "fuzzfarm.harness.engines.bytes_loader:load_function"
"""The loader of checks that are functions of bytes."""
Mutate = Callable[[bytes, int, random.Random], bytes]


class Describer(Protocol):
    """The interface of an object that runs stored Hypothesis test cases, such as `Case`."""

    def run(self, stored: bytes, subject: object, /) -> None:
        """Run one test case, and let the test's exceptions propagate."""

    def describe(self, stored: bytes, emit: Callable[[object], None]) -> None:
        """Run one test case, and pass the callback a line for each thing that the test does."""


@dataclasses.dataclass(frozen=True, slots=True)
class Loaded:
    """The loaded objects of a job, which a worker calls."""

    check: Check
    subject: Subject
    inputs: Inputs
    run: Callable[[bytes, Any], object]
    adapter: Any
    mutate: Mutate | None
    case: Describer | None = None
    """The check as a Hypothesis test, if it is one."""
    suite: TestSuite | None = None
    """All tests of a suite, if the check is one."""
    has_reached: Callable[[], bool | None] = lambda: None
    """A function that returns whether a harness has called its package, if that is known."""
    detectors: Detectors | None = None
    """The injection detectors. A `case` applies them itself, and otherwise `run` does."""
    values_of: Callable[[bytes], tuple[Any, ...]] | None = None
    """A function that returns the values in an input for the detectors, unless it is one value."""
    has_words: Callable[[bytes], bool] = lambda _: True
    """A function that returns whether an input's words are its content, and not its encoding."""
    keep_only: Callable[[str], None] = lambda _: None
    """A function that reduces a suite to one of `Spec.test_files`."""
    failed_imports: Callable[[], Mapping[str, str]] = dict
    """A function that returns the cause and the fix for a package that mostly fails to import."""
    inspect_all: Callable[[], Mapping[str, str]] = dict
    """A function that inspects each callable as a run does, and returns the errors by name."""
    unguided: str = ""
    """Hypothesis's version with the cause and the fix, if the engine cannot guide it."""
    explainer: str | None = None
    """See `Target.explainer`."""
    _declaring: dict[tuple[str, ...], Any] = dataclasses.field(default_factory=dict)

    def declaring(self, declarations: tuple[str, ...]) -> Any:
        """Return the adapter of the user's code with further features. Raise like the adapter."""
        if not declarations or self.subject.described is None:
            return self.adapter
        if declarations not in self._declaring:
            settings = contracts.with_declarations(self.subject.described.settings, declarations)
            learned = contracts.learned()
            try:
                self._declaring[declarations] = load(self.subject.adapter)(settings)
            finally:  # the shape and the traits for these features are owed for no other input
                contracts.announce(learned)
        return self._declaring[declarations]

    def opened(self, data: bytes) -> tuple[bytes, Any]:
        """Return the input and the adapter that the check gets. Those of a `Claim` are others."""
        if not self.subject.of_target:
            return data, self.adapter
        data, declarations = claims.decode(data)
        # A check reports a broken sample with the plain adapter, whatever its input is.
        with contextlib.suppress(BrokenSampleError):
            return data, self.declaring(declarations)
        return data, self.adapter

    @property
    def own(self) -> tuple[str, ...]:
        """The prefixes of the subject's modules, whose stack frames identify a crash."""
        return self.subject.instrument

    def wind_down(self, exit_now: Callable[[], object]) -> None:
        """Call `exit_now` once the subject has cleaned up; see `Running.wind_down`."""
        if isinstance(self.adapter, Running):
            self.adapter.wind_down(exit_now)
        else:
            exit_now()

    def shut_down(self) -> None:
        """Let the subject clean up after its last input, in a process that has more to do."""
        with contextlib.suppress(Exception):  # the results of the inputs stand, whatever it raises
            self.wind_down(lambda: None)


class LoadRequest(NamedTuple):
    """The arguments of `load_job` that an engine's loader needs, and a name for its errors."""

    where: str
    instrumented: bool
    rewrite: Rewrite | None
    hooks: Hooks
    test_files: tuple[str, ...] = ()
    """See `Spec.test_files`."""


Loader = Callable[[Loaded, LoadRequest], Loaded]
"""A function of an engine that adds the check to a subject that is already loaded."""


def load_job(
    spec: Spec,
    *,
    instrumented: bool,
    rewrite: Rewrite | None = None,
    hooks: Hooks = CALLS,
) -> Loaded:
    """Install the instrumentation, import the subject and then load the check.

    `rewrite` transforms the source of instrumented modules, and `hooks` selects how instrumented
    code reports coverage.

    Raise FarmError if the check or the adapter cannot be loaded, and MissingError if a package is
    not installed.
    """
    confinement.require_isolation()
    forks.install()
    resource.deterministic = spec.deterministic
    limits.configure(spec.memory_limit)
    sys.path.extend(path for path in spec.sys_path if path not in sys.path)
    # A suite uses the directory that pytest reads.
    if spec.package != PYTEST and (store := code_cache.folder()) is not None:
        os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", str(store / user_cache.HYPOTHESIS))

    # The import path, the injected bug and the import hook must precede the subject's import.
    chosen = spelled(spec.subject)
    check, subject = check_and_subject(spec)
    _choose_versions(spec, subject)
    if subject.described is not None:
        sys.path[:0] = [path for path in subject.described.folders if path not in sys.path]
    sys.path[:0] = spec.builds
    faults.plant(chosen.fault)
    on_demand = instrumented and subject.described is not None and subject.described.on_demand
    if instrumented and not on_demand:
        siblings = CommonSettings.of_subject(subject).siblings
        import_hook.install((*subject.instrument, *siblings), rewrite, hooks)
    name = spec.package.rpartition(".")[2]
    watch = subject_environment.begin(spec.started_in, send_environment, last_input.running)
    if spec.boundary:
        from fuzzfarm.harness.workers import file_reads  # built-in targets start without it

        file_reads.follow(spec)

    explainer = target_of(spec).explainer
    # This is the first step that runs the code under test.
    try:
        adapter = _adapter(subject, chosen.argument, f"subject {spec.subject} of {name}")
    except BrokenSampleError as broken:
        from fuzzfarm.targets.kit import broken_sample

        adapter = broken_sample.BrokenSubject(broken, explainer)
        check = broken_sample.in_place_of(check)
        explainer = broken_sample.EXPLAINER
    servers.close_programs()
    if isinstance(adapter, Callback):
        check = _with_flags(check, adapter)
    inputs = check.inputs(subject)
    loader: Loader = load(spec.loader or BYTES_LOADER)
    request = LoadRequest(
        f"check {spec.check} of {name}", instrumented, rewrite, hooks, spec.test_files
    )
    watching = detectors_for(spec, check, subject)
    loaded = Loaded(
        check, subject, inputs, _never, adapter, None, detectors=watching, explainer=explainer
    )
    loaded = loader(loaded, request)
    if subject.described is not None:
        watch.look_next_to(loaded.own)
    if on_demand:
        loaded = _instrumenting_on_demand(loaded, hooks)
    if loaded.suite is None and not spec.package.startswith("fuzzfarm."):
        uncaught_errors.listen()  # again, because a user's check may have imported asyncio
    forks.remember_handlers()
    if watching is None or loaded.case is not None:
        return loaded
    return dataclasses.replace(loaded, run=watching.around(loaded.run, loaded.values_of))


def _choose_versions(spec: Spec, subject: Subject) -> None:
    """Give a built-in target the farm's packages in place of unsuitable ones of the project."""
    if not spec.package.startswith("fuzzfarm.") or spec.tests_project:
        return
    if not subject.argument and not spec.builds:
        farm_packages.prefer_own_versions(subject.package)
    # A user's harness or function may use Hypothesis itself.
    if subject.described is None or not subject.described.source:
        farm_packages.prefer_own_hypothesis()


def send_limits(loaded: Loaded, channel: Channel) -> None:
    """Send a harness's limits to the supervisor, which knows only those in its source text."""
    if isinstance(loaded.adapter, Callback):
        channel.send(Limits(loaded.check.timeout_s, loaded.check.memory_mib))


def _with_flags(check: Check, harness: Callback) -> Check:
    """Return the check with the limits that a harness has computed, and report unused flags."""
    from fuzzfarm.harness.workers.instrumentation import omissions
    from fuzzfarm.targets.toolkit.binaries import companions

    reason = "fuzzfarm cannot take this from atheris.Setup; give it to `fuzz run` instead"
    omissions.report("argument", harness.unused, reason)
    return dataclasses.replace(check, **companions.limits_of(harness.flags))


def _instrumenting_on_demand(loaded: Loaded, hooks: Hooks) -> Loaded:
    """Return the job with a check that instruments the modules that it executes."""
    from fuzzfarm.harness.workers.instrumentation.on_demand import ModuleObserver

    observer = ModuleObserver(loaded.own, hooks, loaded.adapter)
    run = observer.wrap(loaded.run)
    return dataclasses.replace(loaded, run=run, has_reached=observer.has_reached)


def _adapter(subject: Subject, argument: str, where: str) -> Any:
    """Call the subject's adapter and return its result. Raise FarmError if it fails."""
    if failure := CommonSettings.of_subject(subject).build_failure:
        raise MissingError(failure)
    make = cast("Callable[..., Any]", load(subject.adapter, where))
    given = argument if subject.described is None else subject.described.settings

    def adapt() -> Any:
        return awaiting.made(make(given) if subject.argument or subject.shipped else make())

    try:
        with _guard_of_samples(subject, adapt):
            adapter = adapt()
    except (FarmError, BrokenSampleError):
        raise
    except ModuleNotFoundError as error:
        require_metadata(error, where)
        from fuzzfarm.targets.support import install_advice

        command = install_advice.for_project([subject.package or str(error.name)])
        raise MissingError(
            f"{where} needs module {error.name}, which is not installed: {command}"
        ) from error
    except Exception as error:  # the user needs one line, not a traceback
        if subject.of_target and (found := own_error(error)):
            traceback.print_exc()
            raise BrokenCheckError(f"{found.name}: {found.detail}") from error
        see = "" if subject.of_target else f"; see {subject.adapter}"
        raise FarmError(
            f"{where} could not be created: {type(error).__name__}: {error}{see}"
        ) from error
    uncaught_errors.listen()
    return adapter


def _guard_of_samples(
    subject: Subject, adapt: Callable[[], object]
) -> contextlib.AbstractContextManager[None]:
    """Return the context in which the samples of the user's Python code cannot end this process."""
    if not subject.of_target or subject.described is None:
        return contextlib.nullcontext()
    from fuzzfarm.harness.workers import fatal_samples  # other subjects start without these
    from fuzzfarm.targets.toolkit.program.settings import in_record

    if in_record(subject.described.settings) is not None:
        return contextlib.nullcontext()
    return fatal_samples.guarded(subject.described.settings, adapt)


def _never(_data: bytes, _subject: Any) -> None:
    """Stand in for the check until the engine's loader has loaded it."""
    raise RuntimeError("the check was not loaded")


def detectors_for(spec: Spec, check: Check, subject: Subject) -> Detectors | None:
    """Return the detectors of a check, or None if it has none."""
    is_implied = check.detect is None and not check.roots and subject.described is None
    if is_implied and (not check.detects_by_default or spec.package.startswith("fuzzfarm.")):
        return None
    if not (kinds := KINDS if check.detect is None else check.detect):
        return None
    from fuzzfarm.harness.workers.injection.paths import Paths
    from fuzzfarm.harness.workers.injection.watch import Detectors, DetectorSettings
    from fuzzfarm.targets.support.user_code import located

    paths = Paths((str(located(root)) for root in check.roots), confinement.original)
    settings = DetectorSettings(kinds, paths, subject.instrument, is_implied, check.max_size_bytes)
    return Detectors(settings, uncaught_errors.noted)
