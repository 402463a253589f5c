"""Makes a process that the code under test forks behave as it would under plain Python.

A fork inherits a worker's signal handlers, its pipes and files, and a stack that leads back into
the fuzzing loop. The hooks in this module remove all of these. Timers are not inherited.
"""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import faulthandler
import mmap
import os
import posix  # the functions of `os` may be those of a fake file system
import signal
import sys
import threading
from types import BuiltinFunctionType, FrameType
from typing import Any, Final, NoReturn

from fuzzfarm.harness.workers import sanitizer, uncaught_errors
from fuzzfarm.harness.workers.protocol import channel, last_input

_TAKEN: Final = (signal.SIGTERM, signal.SIGUSR1, signal.SIGVTALRM, signal.SIGPROF, signal.SIGALRM)
"""The signals that a worker handles. SIGALRM belongs to libFuzzer."""
_CALLERS: Final = (
    "fuzzfarm.harness.",
    "fuzzfarm.targets.frontends.pytest.",
    "fuzzfarm.targets.support.libraries.",
    "fuzzfarm.targets.toolkit.awaiting.",
    "fuzzfarm.targets.toolkit.event_loop.",
    "fuzzfarm.targets.toolkit.hypothesis_tests.",
    "hypothesis.core.",
    "hypothesis.stateful.",
    "_pytest.",
)
"""The modules that call the code under test. A fork exits when it returns to one of them."""
_NEVER_RETURN: Final = ("multiprocessing.", "subprocess.")
"""The modules whose forks exit by themselves."""
_MAP_FIXED: Final = 0x10

_handlers: Final[dict[int, Any]] = {}
"""The signal handlers that the code under test set while it was loaded."""
_forking: Final = threading.local()
_is_installed = False


def install() -> None:
    """Apply the hooks to every later fork that is not the farm's own."""
    global _is_installed  # noqa: PLW0603 - hooks cannot be removed, so they are added once
    if not _is_installed:
        os.register_at_fork(before=_before, after_in_parent=_unblock, after_in_child=_in_child)
        _is_installed = True


def remember_handlers() -> None:
    """Save the signal handlers of the code under test, before a worker replaces them."""
    for number in _TAKEN:
        handler = signal.getsignal(number)
        if handler is not None and not _is_ours(handler):
            _handlers[number] = handler


def _before() -> None:
    """Block signals during the fork, because a signal that arrived before `_in_child` would be
    lost.
    """
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, ())
    signal.pthread_sigmask(signal.SIG_BLOCK, _TAKEN)


def _unblock() -> None:
    mask = vars(_forking).pop("mask", None)
    if mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _in_child() -> None:
    caller = sys._getframe().f_back
    # Libraries such as gevent wrap `os.fork` in a function of the same name.
    while caller is not None and caller.f_code.co_name.startswith("fork") and caller.f_back:
        caller = caller.f_back
    module = _module_of(caller)
    try:
        if not module.startswith("fuzzfarm.") or module.startswith("fuzzfarm.targets."):
            _detach()
            if not module.startswith(_NEVER_RETURN):
                _end_at_caller(caller)
    finally:
        _unblock()


def _detach() -> None:
    """Drop the worker's signal handlers, channels, error hooks and last-input mapping in a fork."""
    for number in _TAKEN:
        handler = signal.getsignal(number)
        if _is_ours(handler) or handler == signal.SIG_DFL:
            original = _handlers.get(number, signal.SIG_DFL) if callable(handler) else handler
            signal.signal(number, original)
    faulthandler.disable()
    sanitizer.detach()
    channel.disconnect()
    uncaught_errors.stop_listening()
    _unshare_last_input()


def _is_ours(handler: object) -> bool:
    """Return whether the farm installed a handler.

    The handler of atheris is an unnamed C function.
    """
    if isinstance(handler, BuiltinFunctionType) and not handler.__name__:
        return True
    return str(getattr(handler, "__module__", "")).startswith("fuzzfarm.")


def _module_of(frame: FrameType | None) -> str:
    """Return the name of a frame's module with a dot after it, even if it runs as `__main__`."""
    names = frame.f_globals if frame else {}
    return f"{getattr(names.get('__spec__'), 'name', names.get('__name__'))}."


def _unshare_last_input() -> None:
    """Replace the mapping of the last-input file with private memory.

    Hypothesis writes to it on each draw, also in a fork, through references that we cannot reach.
    """
    remap = ctypes.CDLL(None).mmap
    remap.argtypes = (ctypes.c_void_p, ctypes.c_size_t, *[ctypes.c_int] * 3, ctypes.c_long)
    flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | _MAP_FIXED
    for memory in last_input.mappings():
        start = ctypes.addressof(ctypes.c_char.from_buffer(memory))
        remap(start, len(memory), mmap.PROT_READ | mmap.PROT_WRITE, flags, -1, 0)


def _end_at_caller(frame: FrameType | None) -> None:
    """Make this process exit when the code under test returns or raises into its caller.

    A trace function on that one frame does this for every engine, and costs the worker nothing.
    """
    while frame is not None and not _module_of(frame).startswith(_CALLERS):
        frame = frame.f_back
    if frame is None:
        return
    atexit._clear()  # these handlers would remove files that the worker still uses
    frame.f_trace = _exit
    frame.f_trace_opcodes = True
    sys.settrace(lambda *_: None)


def _exit(_frame: FrameType, event: str, details: Any) -> NoReturn:
    """End the process as the interpreter does at the end of a program."""
    error = details[1] if event == "exception" else None
    code = 0
    try:
        if isinstance(error, SystemExit) and isinstance(error.code, int | None):
            code = error.code or 0
        elif isinstance(error, SystemExit):
            code = 1
            print(error.code, file=sys.stderr)
        elif error is not None:
            code = 1
            sys.excepthook(type(error), error.with_traceback(details[2]), details[2])
        for thread in threading.enumerate():
            if not thread.daemon and thread is not threading.current_thread():
                thread.join()
        atexit._run_exitfuncs()
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
    finally:
        posix._exit(code & 0xFF)
