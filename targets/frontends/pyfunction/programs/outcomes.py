"""The visible outcome of a program's last step, and the ways in which two versions differ."""

from __future__ import annotations

import os
import re
import sys
import tempfile
from collections.abc import Container, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.oracles.snapshots import exact_snapshot
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.programs.values import scratch_folder

RETURNED, REJECTED, FAILED, STOPPED, UNFIT = "returned", "rejected", "failed", "stopped", "unfit"
"""The ways in which a program ends. The last means that a version lacks what the program uses."""
CRASH, HANG, SLOWER, REJECTS, RESULT = "crash", "hang", "slower", "rejects", "result"
STATE, ACCEPTS, EXCEPTION, FIXED = "state", "accepts", "exception", "fixed"
DIRECTIONS: Final = (CRASH, HANG, SLOWER, REJECTS, RESULT, STATE, ACCEPTS, EXCEPTION, FIXED)
"""The kinds of difference, the most urgent ones first."""
REWORDED: Final = "reworded"
SLOW_S, SLOW_FACTOR = 0.02, 10
"""The CPU time and the factor from which on a call is much slower."""
_IMMUTABLE: Final = frozenset((type(None), bool, int, float, str, bytes))
_SIGNATURE: Final = re.compile(r"\(\) (got|missing|takes) |takes no arguments")
_VARIABLE: Final = re.compile(r"""b?(['"`]).*\1|[(\[{<].*[)\]}>]|\d+""")
_SUBSCRIPT: Final = re.compile(r"\[.*\]")


class Outcome(NamedTuple):
    """The end of a program in one version."""

    status: str
    step: int = 0
    """The index of the last step that has begun."""
    errors: Sequence[str] = ()
    """The names of the error's class and of its base classes."""
    message: str = ""
    result: Any = None
    arguments: Sequence[tuple[int | str, Any]] = ()
    """The state of each argument after the call, unless it is immutable."""
    cpu_s: float = 0.0

    @property
    def raised(self) -> str:
        """The error as Python prints it."""
        return f"{self.errors[0]}: {self.message}".removesuffix(": ")

    def shared_with(self, again: Outcome) -> Outcome:
        """Return the outcome without the parts in which another run differs, such as times."""
        if (self.status, self.step) != (again.status, again.step):
            return Outcome(UNFIT)
        pairs = zip(self.arguments, again.arguments, strict=False)
        state = [(slot, values.shared(it, other)) for (slot, it), (_, other) in pairs]
        result, cpu_s = values.shared(self.result, again.result), min(self.cpu_s, again.cpu_s)
        return self._replace(result=result, arguments=state, cpu_s=cpu_s)


class Difference(NamedTuple):
    """The way in which the last step of a program differs from the base."""

    direction: str
    message: str
    """The error or the part of the value, without anything that depends on the input."""
    slot: int | str | None = None
    """The argument that is left in another state."""
    mismatch: values.Mismatch | None = None

    @property
    def is_cosmetic(self) -> bool:
        """Whether only the name of a class or its `repr` has changed."""
        return self.mismatch is not None and _is_cosmetic(self.mismatch)


class Observer:
    """A source of the outcomes of a runner's programs."""

    def __init__(self, runner: Runner, own: Sequence[str], sources: Sequence[str] = ()) -> None:
        """The modules `own` must have been imported. `sources` are the other version's folders."""
        self._runner, self._own = runner, tuple(f"{name}." for name in own)
        module = sys.modules.get(own[0].partition(".")[0])
        file = next(iter(getattr(module, "__path__", ())), getattr(module, "__file__", None))
        folders = {
            str(scratch_folder(os.getpid())): "<files>",
            os.path.dirname(str(file)): "<source>",  # noqa: PTH120 - it may be no path
            os.getcwd(): "<cwd>",  # noqa: PTH109
            **dict.fromkeys(sources, "<source>"),
            tempfile.gettempdir(): "<tmp>",
        }
        paths = [it for it in folders.items() if it[0].count("/") > 1]
        self._paths = sorted(paths, key=lambda it: -len(it[0]))

    def outcome(self, error: BaseException | None, cpu_s: float) -> Outcome:
        """Return the outcome of the latest program, which has raised `error` or nothing."""
        runner, cause = self._runner, error or self._runner.error
        index = min(len(runner.results), len(runner.steps) - 1)
        if not isinstance(error, Exception | SystemExit | None):
            return Outcome(STOPPED, index, cpu_s=cpu_s)
        if cause is None and not runner.has_finished:
            return Outcome(UNFIT, index)
        step = runner.steps[index]
        given = [(slot, it) for slot, it in runner.given if type(it) not in _IMMUTABLE]
        if cause is None:
            # A hash is a matter of the implementation.
            result = ... if step.attribute == "__hash__" else self._copy(runner.results[-1])
            state = [(slot, self._copy(it)) for slot, it in given]
            return Outcome(RETURNED, index, (), "", result, state, cpu_s)
        names = [it.__name__ for it in type(cause).__mro__]
        message = self._copy(_message_of(cause))
        if isinstance(cause, TypeError) and _SIGNATURE.search(message):
            is_passed_on = any(f"argument {it!r}" in message for it in step.keywords)
            if is_passed_on or not any(runner.own_frames(cause)):
                return Outcome(UNFIT, index)
        names += ["RecursionError"] * isinstance(cause.__context__, RecursionError)
        return Outcome(FAILED if error else REJECTED, index, names, message, cpu_s=cpu_s)

    def _copy(self, value: Any) -> Any:
        try:
            return exact_snapshot(value, self._own, self._paths)
        except Exception:  # an object may be in any state
            return ...


def _message_of(error: BaseException) -> str:
    try:
        return str(error).strip().partition("\n")[0][:300]
    except Exception:  # the package's `__str__` may raise
        return ""


def compared(before: Outcome, after: Outcome, varying: Container[str] = ()) -> Difference | None:
    """Return the difference between the outcomes of one program on the base and now, if any.

    `varying` has the paths of the parts that are not compared.
    """
    if before.status in (UNFIT, STOPPED) or after.status == UNFIT or _hit_limit(before):
        return None
    is_slow = after.cpu_s >= max(SLOW_S, SLOW_FACTOR * before.cpu_s)
    if after.status == STOPPED:
        return Difference(HANG, "") if is_slow else None
    # The step at which one version has stopped has returned in the other.
    if before.step != after.step:
        is_sooner = after.step < before.step
        before, after = (Outcome(RETURNED), after) if is_sooner else (before, Outcome(RETURNED))
    found = (
        _of_values(before, after, varying) if before.status == after.status == RETURNED else None
    )
    found = found or _of_errors(before, after)
    is_listed = found is not None and found.direction != REWORDED
    return Difference(SLOWER, "") if is_slow and not is_listed else found


def _hit_limit(outcome: Outcome) -> bool:
    return not {"RecursionError", "MemoryError"}.isdisjoint(outcome.errors)


def _of_errors(before: Outcome, after: Outcome) -> Difference | None:
    if before.errors and after.errors:
        if before.errors[0] == after.errors[0] or before.status == after.status == FAILED:
            return Difference(REWORDED, "") if before.raised != after.raised else None
        direction = {FAILED: CRASH}.get(after.status) or {FAILED: FIXED}.get(before.status)
        return Difference(
            direction or EXCEPTION, f"{after.errors[0]} instead of {before.errors[0]}"
        )
    if after.errors:
        return Difference(CRASH if after.status == FAILED else REJECTS, _template(after))
    if before.errors:
        return Difference(FIXED if before.status == FAILED else ACCEPTS, _template(before))
    return None


def _template(outcome: Outcome) -> str:
    """Return the class of an error, and the words of its message that come before any data."""
    words = re.split(r"[:,;]| {2}", _VARIABLE.sub(":", outcome.message), maxsplit=1)[0].split()
    return f"{outcome.errors[0]}: {' '.join(words[:4])}" if len(words) > 1 else outcome.errors[0]


def _of_values(before: Outcome, after: Outcome, varying: Container[str]) -> Difference | None:
    earlier = dict(before.arguments)
    pairs = [(slot, earlier[slot], it) for slot, it in after.arguments if slot in earlier]
    cosmetic = None
    for slot, old, new in ((None, before.result, after.result), *pairs):
        for found in (it for it in values.mismatches(old, new) if it.path not in varying):
            part = _SUBSCRIPT.sub("[…]", found.path)
            difference = Difference(RESULT if slot is None else STATE, part, slot, found)
            if not _is_cosmetic(found):
                return difference
            cosmetic = cosmetic or difference
    return cosmetic


def _is_cosmetic(found: values.Mismatch) -> bool:
    return found.path.startswith(("repr(", "type("))
