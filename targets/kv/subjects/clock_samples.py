"""Shows whether the user's store reads a clock that cannot be replaced, such as SQLite's `now`."""

from __future__ import annotations

import contextlib
import dataclasses
import math
import time
from typing import Final

from fuzzfarm.targets.kit.timeline import BEGIN_S, Timeline
from fuzzfarm.targets.kv.checks.operation_table import TABLE, Parameter
from fuzzfarm.targets.kv.interface import REJECTED
from fuzzfarm.targets.kv.subjects.shape import Calls, Shape
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import remarks

_REAL_WAIT_S: Final = 1.2
"""The real time after which a key with a time to live of one second has expired."""
_LONG_S: Final = 3600
_DAY_S: Final = 86_400
_KEY: Final = "sample"
_ARGUMENTS: Final = {
    Parameter.KEY: _KEY,
    Parameter.VALUE: "new",
    Parameter.TTL: None,
    Parameter.SECONDS: 1,
    Parameter.BY: 1,
    Parameter.KEYS: [_KEY],
}


def require_virtual_time(calls: Calls) -> None:
    """Raise FarmError if keys expire by a real clock, such as a server's."""
    if not calls.shape.sets_deadlines:
        return
    try:
        calls.set_briefly(_KEY, "value")
        calls.timeline.wait(100)
        is_real = calls.get(_KEY) is not None
        if is_real:
            time.sleep(_REAL_WAIT_S)
            is_real = calls.get(_KEY) is None
        calls.delete(_KEY)
    except Exception:  # this is a crash, which the machine will find
        return
    if is_real:
        raise _refusal(calls.shape)


def without_real_clock(shape: Shape, *, has_threads: bool) -> Shape:
    """Return the shape without the operations that compare a virtual deadline with the real time.

    Virtual time begins in the past. Such an operation has another result if it begins today.
    """
    with Timeline(is_asynchronous=True, has_threads=has_threads) as timeline:
        usual = _results(shape, timeline)
    # Whole days keep the phase of a store that rounds its deadlines.
    today_s = BEGIN_S + _DAY_S * math.ceil((time.time() - BEGIN_S) / _DAY_S)
    with Timeline(begin_s=today_s, is_asynchronous=True, has_threads=has_threads) as timeline:
        today = _results(shape, timeline)
    real = [operation for operation in today if usual.get(operation) != today[operation]]
    if "get" in real:
        raise _refusal(shape)
    if real:
        names = ", ".join(sorted(shape.methods[operation] for operation in real))
        remarks.leave_out(f"{names} (the clock cannot be replaced there)")
    methods = {key: name for key, name in shape.methods.items() if key not in real}
    return dataclasses.replace(shape, methods=methods)


def _results(shape: Shape, timeline: Timeline) -> dict[str, tuple[bool, object]]:
    """Return whether each operation finds a live key, and the value that it leaves."""
    results = {}
    for operation, row in TABLE.items():
        if operation not in shape.methods or row.ignores_deadlines:
            continue
        with contextlib.suppress(Exception), contextlib.ExitStack() as cleanup:
            calls = shape.calls(timeline)  # an error is a crash, which the machine will find
            cleanup.callback(calls.instance.close)
            cleanup.callback(calls.delete, _KEY)
            if operation == "incr":  # its own sample may have failed because of the clock
                calls = calls.changed(counter_type=shape.counter_type or int)
            calls.set_briefly(_KEY, "5", _LONG_S)
            result = calls.ask(operation, *row.with_arguments(_ARGUMENTS).arguments)
            timeline.wait(3)
            finds_key = result not in (None, False, REJECTED, [], [None])
            results[operation] = (finds_key, calls.get(_KEY))
    return results


def _refusal(shape: Shape) -> FarmError:
    return FarmError(
        f"the keys of {shape.code.name} expire by a clock that cannot be replaced, such as that of "
        "a server or a database: take the time from Python, or test the store with "
        "fuzzfarm.targets.kv.subjects.python_client"
    )
