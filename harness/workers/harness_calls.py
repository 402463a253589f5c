"""Records which Python functions a harness calls while an input is replayed.

The profiler is written in C. A tracer in Python would appear in the stack of a RecursionError.
"""

from __future__ import annotations

import _lsprof
import signal
import sys
import threading
from collections.abc import Callable, Iterator
from types import CodeType, ModuleType
from typing import Final

from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.toolkit import caveats, large_growth
from fuzzfarm.targets.toolkit.callbacks import Callback

LIMIT_S: Final = 0.2
"""The CPU seconds after which recording stops, so that its cost cannot cause a hang."""


def recorded(
    execute: Callable[[bytes], BaseException | None], data: bytes, adapter: object, spec: Spec
) -> BaseException | None:
    """Execute an input, and add a caveat with its calls if it passes and all of them are known."""
    # A probe needs the profiling hook itself, and a measurement of growth needs the timer.
    is_taken = spec.probe or "cProfile" in sys.modules or data.startswith(large_growth.LARGE)
    if not isinstance(adapter, Callback) or is_taken or threading.active_count() > 1:
        return execute(data)
    profiler, is_complete = _lsprof.Profiler(subcalls=False, builtins=False), True

    def give_up(*_: object) -> None:
        nonlocal is_complete
        is_complete = False
        profiler.disable()

    signal.signal(signal.SIGPROF, give_up)
    signal.setitimer(signal.ITIMER_PROF, LIMIT_S)
    profiler.enable()
    error = execute(data)
    profiler.disable()
    signal.setitimer(signal.ITIMER_PROF, 0)
    if error is None and is_complete:
        codes = [entry.code for entry in profiler.getstats() if isinstance(entry.code, CodeType)]
        calls = set(_names_of(codes))
        if "threading:Thread.start" not in calls:  # the calls of other threads are not seen
            caveats.add(caveats.Kind.CALLED_ONLY, " ".join(sorted(calls)))
    return error


def _names_of(codes: list[CodeType]) -> Iterator[str]:
    """Yield `MODULE:FUNCTION` for the code that belongs to a module."""
    files = {code.co_filename for code in codes}
    for name, module in [*sys.modules.items()]:
        if issubclass(type(module), ModuleType):
            # An ordinary look-up would make a lazy module load itself.
            file = object.__getattribute__(module, "__dict__").get("__file__")
            if file in files:
                own = (code for code in codes if code.co_filename == file)
                yield from (f"{name}:{code.co_qualname}" for code in own)
