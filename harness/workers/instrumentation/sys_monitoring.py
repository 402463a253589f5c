"""Traces a subject's branches with `sys.monitoring` when atheris is not available.

Only the functions that were passed to `marked` and `watch` slow down. Python 3.11 has no
`sys.monitoring`, so there `sys.settrace` reports the steps between lines, which is much slower.
"""

from __future__ import annotations

import functools
import importlib.util
import inspect
import os
import pathlib
import sys
import types
from collections.abc import Callable
from typing import Any, Final

from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.libraries import atheris_internals
from fuzzfarm.targets.toolkit import remarks

VARIABLE: Final = "FUZZ_ATHERIS"
"""The environment variable whose value `off` makes the farm work as if atheris were missing."""
MONITORING: Final[Any] = getattr(sys, "monitoring", None)
MECHANISM: Final = "sys.monitoring" if MONITORING else "sys.settrace"
ENTRY: Final = -1
"""The destination that is reported when a function is entered."""
CUSTOM: Final = "__custom_coverage__"
"""The mark under which custom coverage features are reported."""

Branched = Callable[[types.CodeType, int, int], object]
"""A callback for a branch, which takes the code, the source and the destination."""
Entered = Callable[[types.CodeType, int], object]

_NAME: Final = "fuzzfarm.branches"
_FREE: Final = (3, 4, 5, 2)
"""The tool IDs to try: those that the standard library does not reserve, and then the
profiler's."""
_CALLBACK_MODULES: Final = (
    __name__,
    f"{__package__}.traced_counts",
    f"{__package__}.changed_statements",
    "fuzzfarm.harness.changes.focus",
)
_numbers: Final[dict[str, int]] = {CUSTOM: 1 << 40}
"""The first branch number of each function, by its mark. It is the same in each process."""
_branched: Branched | None = None
_tracer: Any = None
"""The function for `sys.settrace`, on Python 3.11."""


def _is_off() -> bool:
    # A harness that is loaded without atheris puts a stand-in in its place.
    return os.environ.get(VARIABLE) == "off" or hasattr(sys.modules.get("atheris"), "is_stand_in")


def finds_atheris() -> bool:
    """Return whether a usable atheris is installed and not switched off, without importing it."""
    return not _is_off() and _atheris_file() is not None and not is_atheris_old()


def is_atheris_old() -> bool:
    """Return whether atheris is older than 3.0, and thus lacks what its adapter needs."""
    file = _atheris_file()
    return bool(file and _has_old_metadata(file))


def _atheris_file() -> str | None:
    if module := sys.modules.get("atheris"):
        return getattr(module, "__file__", None)
    spec = importlib.util.find_spec("atheris")
    return None if spec is None else spec.origin


@functools.cache
def _has_old_metadata(file: str) -> bool:
    # atheris has no `__version__`, and `importlib.metadata` would delay every worker.
    return any(pathlib.Path(file).parent.parent.glob("atheris-[012].*-info"))


@functools.cache
def has_atheris() -> bool:
    """Return whether atheris can be imported, and passes the self-test of its adapter."""
    if not finds_atheris():
        return False
    try:
        import atheris  # noqa: F401 - only tests the import
    except Exception:  # on a Python that it does not know, atheris raises RuntimeError
        return False
    return not atheris_internals.problem()


def report_changed_atheris() -> None:
    """Name the reason in the run's summary if an imported atheris has failed its self-test."""
    if "atheris" in sys.modules and finds_atheris() and (problem := atheris_internals.problem()):
        remarks.remark(f"subject uses the slower {MECHANISM} instead of atheris, as {problem}")


def marked(code: types.CodeType, *, is_script: bool = False) -> types.CodeType:
    """Return the code with a unique string, its *mark*, as the last constant of each function.

    Callbacks recognize a function by its mark. Hashing a code object is slow, and `id` raises an
    audit event, which calls the sandbox. A script's own code gets a mark too.
    """
    constants = [marked(one) if type(one) is types.CodeType else one for one in code.co_consts]
    if is_script or code.co_flags & inspect.CO_OPTIMIZED:
        mark = f"__traced_{len(_numbers)}__"  # `code_words` skips names of this form
        _numbers[mark] = len(_numbers) + 1 << 40
        constants.append(mark)
    return code.replace(co_consts=tuple(constants))


def first_number(code: types.CodeType) -> int | None:
    """Return the first branch number of a function, or None if it has no mark."""
    mark = code.co_consts[-1] if code.co_consts else None
    return _numbers.get(mark) if type(mark) is str else None


def number_of(mark: str, source: int, destination: int) -> int:
    """Return the number that `follow` gives a branch."""
    if destination == ENTRY:
        return _numbers[mark]
    return _numbers[mark] + (source << 20) + destination


def watch(code: types.CodeType) -> None:
    """Enable the events of all marked functions in the code. A copy of the code needs its own call.

    Raise MissingError if other tools occupy all of `sys.monitoring`.
    """
    if MONITORING is None:
        return
    tool = reserve_tool(_NAME)
    events = MONITORING.events.PY_START | sum(_branch_events())
    waiting = [code]
    for one in waiting:
        if _is_marked(one):
            MONITORING.set_local_events(tool, one, events)
        waiting += [part for part in one.co_consts if type(part) is types.CodeType]


def listen(branched: Branched, entered: Entered) -> None:
    """Make these the callbacks for each branch that is taken and each function that is entered."""
    global _branched, _tracer  # noqa: PLW0603 - a process has only one set of callbacks
    _branched = branched
    if MONITORING is None:
        _tracer = _line_tracer(branched, entered)
        sys.settrace(_tracer)
        return
    tool = reserve_tool(_NAME)
    for event in _branch_events():
        MONITORING.register_callback(tool, event, branched)
    MONITORING.register_callback(tool, MONITORING.events.PY_START, entered)


def resume() -> None:
    """Set the trace function again. Python 3.11 removes it when a hang or an error ends in it."""
    if _tracer is not None and sys.gettrace() is not _tracer:
        sys.settrace(_tracer)


def follow(took: Callable[[int], object]) -> None:
    """Call `took` with an identifying number for each branch taken and each function entered."""
    numbers = _numbers

    def branched(code: types.CodeType, source: int, destination: int) -> None:
        took(numbers[code.co_consts[-1]] + (source << 20) + destination)

    def entered(code: types.CodeType, _source: int) -> None:
        took(numbers[code.co_consts[-1]])

    listen(branched, entered)


def reach(place: int) -> None:
    """Report a custom coverage feature as if it were a branch."""
    if _branched is not None:
        _branched(_CUSTOM_CODE, place, 0)


def outside_callbacks(frame: types.FrameType | None) -> types.FrameType | None:
    """Return the frame that a signal would have interrupted if branches were not traced."""
    while frame is not None and frame.f_globals.get("__name__") in _CALLBACK_MODULES:
        frame = frame.f_back
    return frame


_CUSTOM_CODE: Final = reach.__code__.replace(co_consts=(*reach.__code__.co_consts, CUSTOM))


def _is_marked(code: types.CodeType) -> bool:
    constants = code.co_consts
    return bool(constants) and type(constants[-1]) is str and constants[-1] in _numbers


def _line_tracer(branched: Branched, entered: Entered) -> Callable[..., Any]:
    """Return a function for `sys.settrace` that reports each step between lines as a branch."""

    def on_call(frame: types.FrameType, _event: str, _argument: object) -> Any:
        code = frame.f_code
        if not _is_marked(code):
            return None
        entered(code, 0)
        previous = 0

        def on_line(frame: types.FrameType, _event: str, _argument: object) -> None:
            nonlocal previous
            offset = frame.f_lasti
            branched(code, previous, offset)
            previous = offset

        return on_line

    return on_call


@functools.cache
def reserve_tool(name: str) -> int:
    """Reserve a tool ID of `sys.monitoring` and return it."""
    for number in _FREE:
        if MONITORING.get_tool(number) is None:
            MONITORING.use_tool_id(number, name)
            return number
    raise MissingError("other tools occupy all of sys.monitoring: disable a profiler or a debugger")


def _branch_events() -> list[int]:
    """Return the events for branches. Python 3.14 replaces the BRANCH event with two events."""
    events = MONITORING.events
    if hasattr(events, "BRANCH_LEFT"):
        return [events.BRANCH_LEFT, events.BRANCH_RIGHT]
    return [events.BRANCH]
