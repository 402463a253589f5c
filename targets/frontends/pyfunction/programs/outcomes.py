"""The visible outcome of a program's last step, and the ways in which two versions differ."""

from __future__ import annotations

import contextlib
import inspect
import os
import re
import sys
import tempfile
import traceback
import warnings
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.frontends.pyfunction.oracles import values
from fuzzfarm.targets.frontends.pyfunction.oracles.snapshots import exact_snapshot
from fuzzfarm.targets.frontends.pyfunction.programs import callbacks, user_code
from fuzzfarm.targets.frontends.pyfunction.programs.program import APPLY, COPY, Program, Step
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner
from fuzzfarm.targets.frontends.pyfunction.programs.values import scratch_folder

Emitted = dict[str, tuple[int, str]]
"""For the name of each category, the index of the step and the message of its first warning."""
RETURNED = "returned"
REJECTED = "rejected"
FAILED = "failed"
STOPPED = "stopped"
UNFIT = "unfit"
"""The ways in which a program ends. The last means that a version lacks what the program uses."""
CRASH = "crash"
HANG = "hang"
SLOWER = "slower"
REJECTS = "rejects"
RESULT = "result"
STATE = "state"
ACCEPTS = "accepts"
EXCEPTION = "exception"
FIXED = "fixed"
WARNS: Final = "warns"
DIRECTIONS: Final = (CRASH, HANG, SLOWER, REJECTS, RESULT, STATE, WARNS, ACCEPTS, EXCEPTION, FIXED)
"""The kinds of difference, the most urgent ones first."""
REWORDED: Final = "reworded"
SLOW_S = 0.02
SLOW_FACTOR = 10
"""The CPU time and the factor from which on a call is much slower."""
_NAME = f"getattr({values.HOLE}, '__name__', None)"
_DOC = f"{values.HOLE}.__doc__"
_IMMUTABLE: Final = frozenset((type(None), bool, int, float, str, bytes))
_SIGNATURE: Final = re.compile(r"\(\) (got|missing|takes) |takes no arguments")
_VARIABLE: Final = re.compile(r"""b?(['"`]).*\1|[(\[{<].*[)\]}>]|\d+""")
_SUBSCRIPT: Final = re.compile(r"\[.*\]")


class ProgramOutcome(NamedTuple):
    """The end of a program in one version."""

    status: str
    step: int = 0
    """The index of the last step that has begun."""
    errors: Sequence[str] = ()
    """The names of the error's class and of its base classes."""
    message: str = ""
    result: Any = None
    arguments: Sequence[tuple[int | str, Any]] = ()
    """The state of each argument after the call, unless it is immutable, and of callbacks."""
    cpu_s: float = 0.0
    warnings: Mapping[str, tuple[int, str]] = {}
    """The warnings of a program that has returned; see `Emitted`."""
    metadata: Mapping[str, Any] = {}
    """Snapshots of the name, docstring and signature of a callable result, by their expressions."""
    lazy: Mapping[str, str] = {}
    """The way in which each lazy result was completed, if the program is being confirmed."""

    @property
    def raised(self) -> str:
        """The error as Python prints it."""
        return f"{self.errors[0]}: {self.message}".removesuffix(": ")

    def shared_with(self, again: ProgramOutcome) -> ProgramOutcome:
        """Return the outcome without the parts in which another run differs, such as times."""
        if (self.status, self.step) != (again.status, again.step):
            return ProgramOutcome(UNFIT)
        pairs = zip(self.arguments, again.arguments, strict=False)
        state = [(slot, values.shared(first, other)) for (slot, first), (_, other) in pairs]
        result = values.shared(self.result, again.result)
        cpu_s = min(self.cpu_s, again.cpu_s)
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
        self._runner = runner
        self._own = tuple(f"{name}." for name in (*own, user_code.MODULE))
        self._warnings: Emitted = {}
        module = sys.modules.get(own[0].partition(".")[0])
        file = next(iter(getattr(module, "__path__", ())), getattr(module, "__file__", None))
        folders = {
            str(scratch_folder(os.getpid())): "<files>",
            os.path.dirname(str(file)): "<source>",  # noqa: PTH120 - it may be no path
            os.getcwd(): "<cwd>",  # noqa: PTH109
            **dict.fromkeys(sources, "<source>"),
            tempfile.gettempdir(): "<tmp>",
        }
        paths = [pair for pair in folders.items() if pair[0].count("/") > 1]
        self._paths = sorted(paths, key=lambda pair: -len(pair[0]))

    def watching(self) -> contextlib.AbstractContextManager[None]:
        """Return the context in which a program must run for its outcome to have its warnings."""
        self._warnings = {}
        return collected_warnings(self._warnings, lambda: len(self._runner.results))

    def outcome(self, error: BaseException | None, cpu_s: float) -> ProgramOutcome:
        """Return the outcome of the latest program, which has raised `error` or nothing."""
        runner = self._runner
        cause = error or runner.error
        index = min(len(runner.results), len(runner.steps) - 1)
        if not isinstance(error, Exception | SystemExit | None):
            return ProgramOutcome(STOPPED, index, cpu_s=cpu_s)
        if cause is None:
            return (
                self._returned(index, cpu_s)
                if runner.has_finished
                else ProgramOutcome(UNFIT, index)
            )
        message = self._copy(message_of(cause))
        if self._has_other_parameters(runner.steps[index], cause, message):
            return ProgramOutcome(UNFIT, index)
        if isinstance(cause, ModuleNotFoundError) and self._has_text(cause.name):
            return ProgramOutcome(UNFIT, index)  # the versions do not have the same search path
        names = [kind.__name__ for kind in type(cause).__mro__]
        if isinstance(cause.__context__, RecursionError):
            names.append("RecursionError")
        return ProgramOutcome(FAILED if error else REJECTED, index, names, message, cpu_s=cpu_s)

    def _returned(self, index: int, cpu_s: float) -> ProgramOutcome:
        runner = self._runner
        metadata = {}
        result = runner.results[-1]
        watched = [(slot, thing) for slot, thing in runner.given if type(thing) not in _IMMUTABLE]
        calls = []
        if runner.builder.user_code is not None:
            # These come first, because looking at the result may call a callback again.
            calls = [(slot, self._copy(noted)) for slot, noted in runner.builder.user_code.calls()]
            metadata = {view: self._copy(part) for view, part in _metadata(result).items()}
        # A hash is a matter of the implementation.
        snapshot = ... if runner.steps[index].attribute == "__hash__" else self._copy(result)
        state = [*((slot, self._copy(thing)) for slot, thing in watched), *calls]
        return ProgramOutcome(
            RETURNED, index, (), "", snapshot, state, cpu_s, self._warnings, metadata
        )

    def _has_text(self, text: str | None) -> bool:
        values_given = (value for _, value in Program(self._runner.steps).values())
        return text is not None and text in values_given

    def _has_other_parameters(self, step: Step, error: BaseException, message: str) -> bool:
        """Return whether an error means that this version declares the callable differently."""
        if step.kind in (APPLY, COPY):  # no comparison of the public interfaces covers these
            return False
        if not (isinstance(error, TypeError) and _SIGNATURE.search(message)):
            return False
        is_passed_on = any(f"argument {name!r}" in message for name in step.keywords)
        return is_passed_on or not any(self._runner.own_frames(error))

    def _copy(self, value: Any) -> Any:
        try:
            return exact_snapshot(value, self._own, self._paths)
        except Exception:  # an object may be in any state
            return ...


def message_of(error: BaseException) -> str:
    """Return the beginning of an error's message."""
    try:
        return str(error).strip().partition("\n")[0][:300]
    except Exception:  # the package's `__str__` may raise
        return ""


def _metadata(result: Any) -> dict[str, Any]:
    found: dict[str, Any] = {}
    if callable(result):
        with contextlib.suppress(Exception):  # a callable need not have a signature
            found[_NAME] = getattr(result, "__name__", None)
            found[_DOC] = result.__doc__
            found[f"inspect.iscoroutinefunction({values.HOLE})"] = inspect.iscoroutinefunction(
                result
            )
            found[f"str(inspect.signature({values.HOLE}))"] = str(inspect.signature(result))
    return found


def compared(
    before: ProgramOutcome, after: ProgramOutcome, varying: Container[str] = ()
) -> Difference | None:
    """Return the difference between the outcomes of one program on the base and now, if any.

    `varying` has the paths of the parts that are not compared.
    """
    if before.status in (UNFIT, STOPPED) or after.status == UNFIT or _hit_limit(before):
        return None
    is_slow = after.cpu_s >= max(SLOW_S, SLOW_FACTOR * before.cpu_s)
    if after.status == STOPPED:
        return Difference(HANG, "") if is_slow else None
    # The step at which one version has stopped has returned in the other.
    if after.step < before.step:
        before = ProgramOutcome(RETURNED)
    elif before.step < after.step:
        after = ProgramOutcome(RETURNED)
    if before.status == after.status == RETURNED:
        found = _of_values(before, after, varying)
        if found is None or found.is_cosmetic:
            found = _of_metadata(before, after) or _of_warnings(before, after) or found
    else:
        found = _of_errors(before, after)
    if is_slow and (found is None or found.direction == REWORDED):
        return Difference(SLOWER, "")
    return found


def _of_metadata(before: ProgramOutcome, after: ProgramOutcome) -> Difference | None:
    """Compare a decorated function. The name of a wrapper that shows its own is no interface."""
    old = before.metadata
    new = after.metadata
    if str(old.get(_NAME)) not in callbacks.SOURCES and old.get(_DOC) != callbacks.DOCSTRING:
        return None
    mismatch = next(values.mismatches((values.VIEWS, old), (values.VIEWS, new)), None)
    if mismatch is None:
        return None
    return Difference(RESULT, mismatch.path, None, mismatch)


def _of_warnings(before: ProgramOutcome, after: ProgramOutcome) -> Difference | None:
    for category in after.warnings:
        if category not in before.warnings:
            return Difference(WARNS, category)
    return None


def _hit_limit(outcome: ProgramOutcome) -> bool:
    return not {"RecursionError", "MemoryError"}.isdisjoint(outcome.errors)


def _of_errors(before: ProgramOutcome, after: ProgramOutcome) -> Difference | None:
    if not before.errors:
        return Difference(CRASH if after.status == FAILED else REJECTS, _template(after))
    if not after.errors:
        return Difference(FIXED if before.status == FAILED else ACCEPTS, _template(before))
    if before.raised == after.raised:
        return None
    if before.errors[0] == after.errors[0] or before.status == after.status == FAILED:
        return Difference(REWORDED, "")
    message = f"{after.errors[0]} instead of {before.errors[0]}"
    if after.status == FAILED:
        return Difference(CRASH, message)
    if before.status == FAILED:
        return Difference(FIXED, message)
    return Difference(EXCEPTION, message)


def _template(outcome: ProgramOutcome) -> str:
    """Return the class of an error, and the words of its message that come before any data."""
    words = re.split(r"[:,;]| {2}", _VARIABLE.sub(":", outcome.message), maxsplit=1)[0].split()
    return f"{outcome.errors[0]}: {' '.join(words[:4])}" if len(words) > 1 else outcome.errors[0]


def _of_values(
    before: ProgramOutcome, after: ProgramOutcome, varying: Container[str]
) -> Difference | None:
    earlier = dict(before.arguments)
    pairs = [(slot, earlier[slot], state) for slot, state in after.arguments if slot in earlier]
    cosmetic = None
    for slot, old, new in ((None, before.result, after.result), *pairs):
        for found in values.mismatches(old, new):
            if found.path in varying:
                continue
            part = _SUBSCRIPT.sub("[…]", found.path)
            difference = Difference(RESULT if slot is None else STATE, part, slot, found)
            if not _is_cosmetic(found):
                return difference
            cosmetic = cosmetic or difference
    return cosmetic


def _is_cosmetic(found: values.Mismatch) -> bool:
    return found.path.startswith(("repr(", "type("))


@contextlib.contextmanager
def collected_warnings(emitted: Emitted, current_step: Callable[[], int]) -> Iterator[None]:
    """Add the warnings of a block to `emitted`, instead of printing or raising them."""

    def note(message: Warning | str, category: type[Warning], *_: object, **__: object) -> None:
        if category.__name__ in emitted:
            return
        text = str(message).strip().partition("\n")[0]
        if not _is_noise(category, text):
            emitted[category.__name__] = current_step(), text

    with warnings.catch_warnings(action="always"):
        warnings.showwarning = note
        yield


def _is_noise(category: type[Warning], text: str) -> bool:
    """Return whether an import or the garbage collector decides when a warning appears."""
    if issubclass(category, ResourceWarning) or text.endswith("was never awaited"):
        return True
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_code.co_name in ("__del__", "_find_and_load"):
            return True
    return False
