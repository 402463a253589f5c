"""The source code with which a script makes two calls race, without importing fuzzfarm."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.kit.races.interleavings import Spot
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.scripts import indented

IMPORT: Final = "from concurrent import futures"
PATIENCE_S: Final = 5
STUCK: Final = "deadlock"
SECOND_RESULT: Final = "other[0].result()"

_OPCODES: Final = "(lambda: sys._getframe())().f_trace_opcodes = True  # for Python 3.12"
_OUTCOME: Final = """\
def outcome(call, *errors):
    try:
        return call()
    except errors as error:  # the call also raises these without a race
        return type(error).__name__"""
_AWAITED_OUTCOME: Final = """\
async def outcome(call, *errors):
    try:
        return await call
    except errors as error:  # the call also raises these without a race
        return type(error).__name__"""
_RACE: Final = '''\
def race(first, second, step):
    """Pause the first call at this step, and run the second until it ends or blocks."""
    results, errors, steps = ["{stuck}", "{stuck}"], [], itertools.count()

    def pause(frame, event, _):
        package = frame.f_globals.get("__name__", "").partition(".")[0]
        if frame.f_globals is globals() or package in ("threading", "importlib"):
            return None
        frame.f_trace, frame.f_trace_opcodes = pause, package not in sys.stdlib_module_names
        name = dis.opname[frame.f_code.co_code[frame.f_lasti]] if event == "opcode" else event
        if name.startswith(("line", "CALL", "BINARY", "STORE", "DELETE")) and next(steps) == step:
            other.start()
            other.join(0.03)
        return pause

    def run(index, call, tracer):
        sys.settrace(tracer)
        try:
            results[index] = call()
        except BaseException as error:  # the test's own thread raises it again
            errors.append(error)
        sys.settrace(None)

    {opcodes}
    one = threading.Thread(target=run, args=(0, first, pause), daemon=True)
    other = threading.Thread(target=run, args=(1, second, None), daemon=True)
    for thread in (one, other):
        if thread.ident is None:
            thread.start()
        thread.join({patience})
    if errors:
        raise errors[0]
    race.steps = next(steps)
    return results'''


def for_threads() -> tuple[str, ...]:
    """Return the helpers of a test that switches in all code, wherever a race may move."""
    return _OUTCOME, _RACE.format(stuck=STUCK, patience=PATIENCE_S, opcodes=_OPCODES)


def for_tasks() -> tuple[str, ...]:
    """Return the helpers of a test that gathers two tasks."""
    return (_AWAITED_OUTCOME,)


def switching(spot: Spot, second: str) -> list[str]:
    """Return the statements after which the next call is interrupted by the function `second`."""
    place = f"({literal(spot.function)}, {spot.line})"
    position = "frame.f_lineno"
    opcodes = []
    if spot.offset is not None:  # the switch is within a line
        place = f"({literal(spot.function)}, {spot.offset})"
        position = "frame.f_lasti"
        opcodes = ["frame.f_trace, frame.f_trace_opcodes = switch, True"]
    actions = [
        "sys.settrace(None)",
        f"other.append(futures.ThreadPoolExecutor().submit({second}))",
        "futures.wait(other, timeout=0.1)",
    ]
    body = [
        *opcodes,
        f"if (frame.f_code.co_name, {position}) == {place}:",
        *indented(actions),
        "return switch",
    ]
    return [
        "other = []",
        "\n".join(["def switch(frame, event, _):", *indented(body)]),
        *([_OPCODES] if opcodes else []),
        "sys.settrace(switch)",
    ]
