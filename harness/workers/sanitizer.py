"""Controls AddressSanitizer's runtime in a child that was started with it preloaded.

`jobs.sanitizer_runtime` chooses the environment variables of such a child.
"""

from __future__ import annotations

import ctypes
import faulthandler
import functools
import json
import operator
import os
from collections.abc import Callable
from typing import Any, Final

ORIGINAL: Final = "FUZZ_UNSANITIZED_VARIABLES"
"""The variable with the user's own values of the variables that the runtime needs, as JSON."""

variables: Final[dict[str, str]] = {}
"""The variables that started this process with the runtime, or nothing if it has none."""
_report_fd = 2
_callbacks: Final[list[object]] = []
"""The functions that the runtime may call, which must not be freed."""


def begin() -> None:
    """Restore the user's variables, so that the processes that this one starts have no runtime."""
    variables[ORIGINAL] = os.environ.pop(ORIGINAL)
    for name, value in json.loads(variables[ORIGINAL]).items():
        variables[name] = os.environ.pop(name, "")
        if value is not None:
            os.environ[name] = value


def write_faults_to(fd: int) -> None:
    """Write the report of a fatal error in this process to a descriptor. A fork must call it again.

    It is the sanitizer's report if there is one, and the Python stack in either case.
    """
    global _report_fd  # noqa: PLW0603 - a process has only one runtime
    if not variables:
        faulthandler.enable(fd, all_threads=False)
        return
    _report_fd = fd
    steps = (
        functools.partial(faulthandler.dump_traceback, fd, all_threads=False),
        # The report's stack of an allocation ends at the interpreter's first frame.
        _function("__sanitizer_print_stack_trace"),
    )
    # This callback runs no bytecode, so no signal handler can interrupt it.
    _callbacks.append(ctypes.CFUNCTYPE(None)(functools.partial(list, map(operator.call, steps))))
    reclaim_reports()


def reclaim_reports() -> None:
    """Repeat `write_faults_to`, because libFuzzer redirects the reports when it starts."""
    if _callbacks:
        _function("__sanitizer_set_report_fd")(ctypes.c_void_p(_report_fd))
        _function("__sanitizer_set_death_callback")(_callbacks[-1])


def detach() -> None:
    """Send the reports of a process that the code under test has forked to its stderr."""
    if variables:
        _function("__sanitizer_set_report_fd")(ctypes.c_void_p(2))
        _function("__sanitizer_set_death_callback")(None)


def heap_meter() -> Callable[[], int] | None:
    """Return a function that gives the allocated bytes, or None if there is no runtime.

    The size of the process is no measure then, because the runtime holds freed memory back.
    """
    if not variables:
        return None
    allocated = _function("__sanitizer_get_current_allocated_bytes")
    allocated.restype = ctypes.c_size_t
    meter: Callable[[], int] = allocated
    return meter


def _function(name: str) -> Any:
    return ctypes.PyDLL(None)[name]
