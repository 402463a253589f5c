"""Loads what a spec names: the check, the subject and the mutator, instrumented or not."""

from __future__ import annotations

import dataclasses
import importlib
import inspect
import os
import random
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, cast

from fuzzfarm.harness.failures import ownership
from fuzzfarm.harness.instrumentation import code_cache, import_hook
from fuzzfarm.harness.instrumentation.import_hook import Rewrite
from fuzzfarm.harness.instrumentation.patch_cache import CALLS, Hooks
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.workers import forks, uncaught_errors
from fuzzfarm.targets.support import old_names
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import awaiting, faults, resource
from fuzzfarm.targets.toolkit.kinds import (
    Check,
    Inputs,
    OfBytes,
    Subject,
    Target,
    Tests,
    inputs_of,
    spelled,
)
from fuzzfarm.targets.toolkit.references import load

if TYPE_CHECKING:
    from fuzzfarm.harness.engines.choices.cases import Tells
    from fuzzfarm.targets.pytest.suite import TestSuite

PYTEST = "fuzzfarm.targets.pytest"
"""The target of people's own suites."""
Mutate = Callable[[bytes, int, random.Random], bytes]


@dataclasses.dataclass(frozen=True, slots=True)
class Loaded:
    """Objects that a worker calls."""

    check: Check
    subject: Subject
    inputs: Inputs
    run: Callable[[bytes, Any], object]
    adapter: Any
    mutate: Mutate | None
    case: Tells | None = None
    """The check as a Hypothesis test, if it is one."""
    suite: TestSuite | None = None
    """All tests of a suite, if the check is one."""

    @property
    def own(self) -> tuple[str, ...]:
        """Module prefixes whose frames name a crash."""
        return self.subject.instrument


def load_job(
    spec: Spec,
    *,
    instrumented: bool,
    rewrite: Rewrite | None = None,
    hooks: Hooks = CALLS,
    on_project: Callable[[TestSuite], None] | None = None,
) -> Loaded:
    """Import in the right order: instrumentation, subject, check. `rewrite` changes the source of
    what is instrumented; `hooks`: what it tells. `on_project` is called with a suite once its root
    is known, before any of the project's code is imported.

    FarmError when the check or the adapter cannot be loaded; MissingError when a package is absent.
    """
    old_names.serve()
    forks.install()
    resource.steady = spec.steady
    sys.path.extend(path for path in spec.sys_path if path not in sys.path)
    store = code_cache.folder()
    if store is not None and spec.package != PYTEST:  # a suite has its own, which pytest reads
        os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", str(store / "hypothesis"))
    package = importlib.import_module(spec.package)
    target: Target = package.TARGET
    chosen = spelled(spec.subject)
    check, subject = target.checks[spec.check], target.subject(spec.subject)
    faults.plant(chosen.fault)
    if instrumented:
        import_hook.install(subject.instrument, rewrite, hooks)
    name = spec.package.rpartition(".")[2]
    adapter = _adapter(subject, chosen.argument, f"subject {spec.subject} of {name}")
    inputs = inputs_of(check, subject)
    where = f"check {spec.check} of {name}"
    if isinstance(check, Tests):
        loaded = Loaded(check, subject, inputs, _never, adapter, None)
        loaded = _suite_of(loaded, instrumented, rewrite, hooks, on_project)
    elif isinstance(check, OfBytes):
        run = cast("Callable[[bytes, Any], object]", load(check.check, where))
        _must_take_two(run, f"{where}: {check.check}")
        run = awaiting.checking(run, f"{where}: {check.check}")
        mutate = cast("Mutate", load(inputs.mutate)) if inputs.mutate else None
        loaded = Loaded(check, subject, inputs, run, adapter, mutate)
    else:
        from fuzzfarm.harness.engines.choices.cases import case_of

        case = case_of(check, adapter, where)
        loaded = Loaded(check, subject, inputs, case.run, adapter, None, case)
    if loaded.suite is None and not spec.package.startswith("fuzzfarm."):
        uncaught_errors.listen()  # again, since it may be a user's check that imports asyncio
    forks.remember_handlers()
    return loaded


def _adapter(subject: Subject, argument: str, where: str) -> Any:
    """Return what the subject's adapter makes. Raise FarmError if it fails."""
    make = cast("Callable[..., Any]", load(subject.adapter, where))
    try:
        adapter = awaiting.made(make(argument) if subject.argument else make())
    except FarmError:
        raise
    except ModuleNotFoundError as error:
        raise MissingError(
            f"{where} needs module {error.name}, which is not installed: "
            f"pip install {subject.package or error.name}"
        ) from error
    except Exception as error:  # whatever the adapter raises, the user needs one line, not a trace
        raise FarmError(
            f"{where} cannot be made: {type(error).__name__}: {error}; see {subject.adapter}"
        ) from error
    uncaught_errors.listen()
    return adapter


def _suite_of(
    loaded: Loaded,
    instrumented: bool,
    rewrite: Rewrite | None,
    hooks: Hooks,
    on_project: Callable[[TestSuite], None] | None,
) -> Loaded:
    """The suite, collected; what it imports of its project is instrumented."""
    from fuzzfarm.harness.engines.choices.suite_cases import OfSuite

    suite: TestSuite = loaded.adapter

    def ready() -> None:
        ownership.current = ownership.Project(str(suite.root), suite.installed())
        if on_project is not None:
            on_project(suite)
        if instrumented:
            import_hook.install_project(suite.installed(), suite.is_own, rewrite, hooks)

    suite.configure(ready)
    suite.collect()
    case = OfSuite(suite)
    return dataclasses.replace(loaded, run=case.run, case=case, suite=suite)


def _must_take_two(run: Callable[..., object], where: str) -> None:
    """FarmError when a check cannot be called as checks are."""
    try:
        signature = inspect.signature(run)
    except (TypeError, ValueError):  # code in C may not say
        return
    try:
        signature.bind(b"", None)
    except TypeError as error:
        raise FarmError(f"{where} takes {signature}, and is given (data, subject)") from error


def _never(_data: bytes, _subject: Any) -> None:
    """The stand-in for a suite's run before the suite was collected."""
    raise RuntimeError("the suite was not collected")
