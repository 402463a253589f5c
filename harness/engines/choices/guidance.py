"""Recognizes errors from changed private names of Hypothesis, and ends guidance after one.

This module imports no private name of Hypothesis, so it works with every release.
"""

from __future__ import annotations

import os
import pathlib
import re
import traceback
from typing import Final, NoReturn

from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.libraries import mismatches
from fuzzfarm.targets.support.stored_choices import bound_of
from fuzzfarm.targets.support.unpatched import unpatched

OLDEST: Final = (6, 140)
"""The oldest release of Hypothesis that the engine guides."""
_MARKER: Final = "unguided.txt"
"""The file, in a worker's folder, with the error that has ended guidance in the middle of a run."""
_PACKAGE: Final = "fuzzfarm.harness.engines.choices"
_ADAPTER: Final = "fuzzfarm.targets.support.libraries.hypothesis_internals"
_CALLED_BY_HYPOTHESIS: Final = (f"{_PACKAGE}.provider", f"{_ADAPTER}.guided")
"""The modules below whose frames no code under test runs."""
_CALLING_HYPOTHESIS: Final = (f"{_PACKAGE}.cases", f"{_PACKAGE}.outline", f"{_ADAPTER}.inspection")
_READING_CHOICES: Final = (f"{_PACKAGE}.trees", f"{_PACKAGE}.values")
"""The modules that read Hypothesis's records of spans and constraints between test cases."""
_SYMPTOMS: Final = (AttributeError, TypeError, LookupError, ImportError, NotImplementedError)
_OUR_METHOD: Final = re.compile(
    r"(GuidedProvider|ChoiceRecorder|RuleLog|Outliner|_Seeding)\.\w+\(\) "
)


def version() -> str:
    """Return the version of the installed Hypothesis."""
    import hypothesis

    return str(hypothesis.__version__)


def is_old() -> bool:
    """Return whether the installed Hypothesis is older than `OLDEST`."""
    return tuple(map(int, re.findall(r"\d+", version())[:2])) < OLDEST


def reason_of(error: BaseException) -> str:
    """Return the cause and the fix for an error from a changed private name."""
    return mismatches.reason_of(error, "Hypothesis")


def is_mismatch(error: BaseException) -> bool:
    """Return whether an error of a test case arose between the engine and Hypothesis.

    Such an error says nothing about the code under test, even if that code is further up the stack.
    """
    if not isinstance(error, _SYMPTOMS):
        return False
    modules = _modules(error)
    if modules and modules[-1] in _CALLING_HYPOTHESIS:
        return True
    for module in reversed(modules):
        if module in _CALLED_BY_HYPOTHESIS:
            return True
        if not _is_hypothesis(module):
            break
    is_ours = type(getattr(error, "obj", None)).__module__.startswith((_PACKAGE, _ADAPTER))
    return any(map(_is_hypothesis, modules[-1:])) and (
        is_ours or bool(_OUR_METHOD.match(str(error)))
    )


def involves_hypothesis(error: BaseException) -> bool:
    """Return whether an error of the engine's own code may come from a changed private name."""
    owner = getattr(error, "obj", None)
    modules = [*_modules(error)[-1:], type(owner).__module__, str(getattr(owner, "__name__", ""))]
    has_misread = isinstance(error, _SYMPTOMS) and modules[0] in _READING_CHOICES
    return has_misread or is_mismatch(error) or any(map(_is_hypothesis, modules))


def _modules(error: BaseException) -> list[str]:
    frames = traceback.walk_tb(error.__traceback__)
    return [str(frame.f_globals.get("__name__")) for frame, _ in frames]


def _is_hypothesis(module: str) -> bool:
    return module.partition(".")[0] == "hypothesis"


worker_folder: pathlib.Path | None = None
"""The folder of the guided worker that this process is, or None in any other process."""


@unpatched
def give_up(error: BaseException) -> NoReturn:
    """End guidance after an error from a changed private name.

    A worker exits, to be replaced by an unguided one. Any other process raises MissingError, so
    that its input neither passes nor fails.
    """
    reason = reason_of(error)
    if worker_folder is None:
        raise MissingError(f"Hypothesis {version()} cannot replay the input: {reason}") from error
    traceback.print_exception(error)  # for the worker's log
    (worker_folder / _MARKER).write_text(reason, encoding="utf-8", errors="replace")
    last_input.forget(worker_folder)
    os._exit(last_input.REPLACED)


def earlier_problem(folder: pathlib.Path) -> str:
    """Return why an earlier worker of this job gave up guidance; empty if none did.

    A job's workers that are not forked have sibling folders.
    """
    markers = folder.parent.glob(f"*/{_MARKER}")
    return next((marker.read_text(encoding="utf-8") for marker in markers), "")


def require_choices(stored: bytes) -> None:
    """Raise MissingError if a test case needs the version of Hypothesis that generated it."""
    if bound := bound_of(stored):
        raise MissingError(
            f"this test case was stored by Hypothesis {bound.version} without guidance, and "
            "cannot be replayed with guidance; use the installation that found it"
        )
