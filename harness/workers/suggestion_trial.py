"""Loads a suggested job as a worker would, which takes its samples, and judges how that went."""

from __future__ import annotations

import inspect
import itertools
import sys
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.workers import confinement
from fuzzfarm.harness.workers.loading import Loaded, load_job
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.harness.workers.protocol.trial_results import (
    Ending,
    TrialResult,
)
from fuzzfarm.targets.frontends.pyfunction.suggesting import confirming
from fuzzfarm.targets.kit import binding
from fuzzfarm.targets.kit.broken_sample import BrokenSubject
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.sampling import MisfitError
from fuzzfarm.targets.support import errors
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import calls, contracts
from fuzzfarm.targets.toolkit.calls import Call, ProcessEndedError
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.results import RejectionError

_ERROR_CHARACTERS: Final = 90
_BLOCKED: Final = TrialResult(Ending.FAILS, "it needs a server or a file that the sandbox blocks")


def packages_down_to(module: str) -> Iterator[str]:
    """Yield the names of the modules that an import runs, beginning with the outermost."""
    return itertools.accumulate(filter(None, module.split(".")), "{}.{}".format)


def result_of(spec: Spec, settings: Mapping[str, Any]) -> TrialResult:
    """Load a job in this process, and return the result. `settings` are those of its subject."""
    made: list[Call] = []
    try:
        with calls.announcing(made.append):
            loaded = load_job(spec, instrumented=False)
        if problem := "; ".join(loaded.failed_imports().values()):
            return TrialResult(Ending.FAILS, problem)
    except (Exception, SystemExit) as error:  # the code under test can raise anything
        return _of_error(error, settings, has_called_methods=_has_methods(made))
    if not loaded.subject.of_target:
        return TrialResult(Ending.RUNS)
    if not isinstance(loaded.adapter, BrokenSubject):
        return _of_fit(loaded, settings, made[-1])
    broken = loaded.adapter.error
    result = _of_failure(broken.failure, broken.shape)
    # A constructor that fails with its defaults usually lacks a part of its application.
    is_unmade = not _has_methods(made) and _class_of(Code(settings)) is not None
    if result.ending is Ending.BUG and is_unmade and not isinstance(broken.failure, NameError):
        reason = f"its constructor raises {_brief(broken.failure)}"
        return TrialResult(Ending.MISFIT, reason)
    return result


def _has_methods(made: Sequence[Call]) -> bool:
    """Return whether the samples have got past the first operation, which makes the instance."""
    return any(call.operation != made[0].operation for call in made)


def _of_fit(loaded: Loaded, settings: Mapping[str, Any], last_sample: Call) -> TrialResult:
    shape = contracts.learned().shape
    try:
        is_confirmed = confirming.is_confirmed(
            loaded.subject.of_target,
            confirming.Fit(Code(settings), loaded.adapter, last_sample),
            has_guessed_methods=bool(contracts.method_names(settings)),
        )
    except RejectionError:
        is_confirmed = False
    except Exception as error:  # the code under test can raise anything
        return _of_failure(error, shape)
    return TrialResult(Ending.RUNS if is_confirmed else Ending.UNRELATED, shape=shape)


def _of_failure(failure: Exception, shape: str) -> TrialResult:
    """Return the result for a sample that a run would report as a crash."""
    if confinement.blocked_attempt(failure):
        return _BLOCKED
    # None of these shows that the code is meant for the sample.
    is_bug = not isinstance(failure, Violation | ProcessEndedError | NotImplementedError)
    reason = f"a trial call fails with {_brief(failure)}"
    return TrialResult(Ending.BUG if is_bug else Ending.FAILS, reason, shape)


def _of_error(
    error: BaseException, settings: Mapping[str, Any], *, has_called_methods: bool
) -> TrialResult:
    """Return the result for a job that a run would reject."""
    module = settings.get("module", "")
    if missing := next((it for it in packages_down_to(module) if it not in sys.modules), ""):
        cause = error
        while isinstance(cause, FarmError) and cause.__cause__:
            cause = cause.__cause__
        reason = f"its import raises {_brief(cause)}"
        if confinement.blocked_attempt(cause):
            reason = "its import needs a server or a file that the sandbox blocks"
        return TrialResult(Ending.UNIMPORTABLE, reason, module=missing)
    if confinement.blocks():
        return _BLOCKED
    if not isinstance(error.__context__, MisfitError):
        return TrialResult(Ending.FAILS, str(error).partition("\n")[0])
    owner = None if has_called_methods else _class_of(Code(settings))
    if owner and (names := binding.match(owner, ()).unknown):
        return TrialResult(Ending.MISFIT, f"its constructor needs arguments ({', '.join(names)})")
    reason = str(error.__context__).partition("\n")[0]
    return TrialResult(Ending.MISFIT, reason or "it fits none of the target's signatures")


def _class_of(code: Code) -> type | None:
    """Return the class of which the samples need an instance, if there is one."""
    owner = code.owner or code.function
    return owner if inspect.isclass(owner) else None


def _brief(error: BaseException) -> str:
    return textwrap.shorten(errors.summary(error), _ERROR_CHARACTERS, placeholder=" …")
