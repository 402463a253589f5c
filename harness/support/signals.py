"""Handles Ctrl-C, SIGTERM and SIGHUP for every command, from its first line to its exit.

By default a signal raises KeyboardInterrupt, so that `finally` blocks remove temporary folders and
end child processes. After `hold`, a signal is only recorded, and the command shuts down gracefully.
This module runs before all others, so it imports only modules that load at once.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]  # `signal` would import enum, which takes 5 ms
import atexit
import errno
import io
import os
import select
import stat
import sys
import time

TYPE_CHECKING = False  # importing `typing` would delay the handlers
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any

INTERRUPTED = 130
"""Exit code of a command that a signal ended."""
ENDING: tuple[int, ...] = (_signal.SIGINT, _signal.SIGTERM, _signal.SIGHUP)
TICK_S = 0.02
"""Interval of the timer that runs after the first signal."""
IMPORT_S = 2.0
"""The longest delay of KeyboardInterrupt in an import, which could replace the exception."""
REPEAT_S = 0.5
"""A signal this soon after the last one is a duplicate, and must not interrupt the cleanup."""
ORDERLY_S = 3.0
"""The period after the first signal in which further signals cannot abort a graceful shutdown."""
BLOCKED_S = 3.0
"""The time after which an interrupted command discards output to a blocked stdout or stderr."""


class TimeLimitReached(KeyboardInterrupt):
    """The time limit of a command ends its preparation, with the same cleanup as a signal."""


class _State:
    """The signals that this process has received, and what is still to be done about them."""

    def __init__(self) -> None:
        self.counts: dict[int, int] = {}
        self.first_s = 0.0
        self.holding = False
        self.asked_s = -REPEAT_S
        """Time of the last signal that asked for a KeyboardInterrupt."""
        self.due = False
        """Whether that KeyboardInterrupt is still to be raised."""
        self.listener: Callable[[], object] | None = None
        self.writable_s: dict[int, float] = {}
        """The last time at which stdout and stderr could be written, by descriptor."""


_state = _State()


def run(main: Callable[[], int], *, held: bool = False) -> int:
    """Call a program's `main` with the handlers installed, and return its exit code.

    With `held`, signals wait until the command calls `release`. SIGHUP stays ignored under nohup.
    """
    _state.holding = held
    try:
        try:
            _install(always=(_signal.SIGINT, _signal.SIGTERM) if held else ())
            code = main()
        finally:
            _state.holding = True
            was_due, _state.due = _state.due, False
    except KeyboardInterrupt:
        return INTERRUPTED
    return code or (INTERRUPTED if was_due else 0)


def received() -> bool:
    """Return whether a signal has asked this process to end."""
    return bool(_state.counts)


def hold() -> None:
    """Stop raising KeyboardInterrupt for signals.

    Only a third Ctrl-C or SIGTERM, at least `ORDERLY_S` after the first signal, still raises.
    """
    _state.holding, _state.due = True, False


def notify(listener: Callable[[], object] | None) -> None:
    """Call `listener` for the first signal, and at once if that has already come."""
    _state.listener = listener
    if listener is not None and received():
        listener()


def release() -> None:
    """Raise KeyboardInterrupt for signals from now on, and at once if one came before."""
    _state.holding = False
    if received():
        _state.asked_s = time.monotonic()
        raise KeyboardInterrupt


def _install(always: tuple[int, ...]) -> None:
    """Install the handlers. A signal that the parent ignores stays ignored, except for `always`."""
    for number in ENDING:
        if number in always or _signal.getsignal(number) != _signal.SIG_IGN:
            _signal.signal(number, _receive)
    atexit.register(_ignore)
    sys.unraisablehook = _raise_again
    for name in ("stdout", "stderr"):
        _survive_hangup(name)
    # When one fuzzfarm command starts another, it blocks these signals until this point.
    _signal.pthread_sigmask(_signal.SIG_UNBLOCK, ENDING)


def _ignore() -> None:
    """Ignore signals at exit, so that a late signal cannot change the exit code.

    Python restores the default signal actions while it shuts down.
    """
    _signal.setitimer(_signal.ITIMER_REAL, 0)
    for number in (*ENDING, _signal.SIGALRM):
        _signal.signal(number, _signal.SIG_IGN)


def _receive(number: int, frame: FrameType | None) -> None:
    now_s, is_first = time.monotonic(), not received()
    count = _state.counts[number] = _state.counts.get(number, 0) + 1
    if is_first:
        _state.first_s = now_s
        _signal.signal(_signal.SIGALRM, _tick)
        _signal.setitimer(_signal.ITIMER_REAL, TICK_S, TICK_S)
        if _state.listener is not None:
            _state.listener()
    insists = number != _signal.SIGHUP and count > 2 and now_s - _state.first_s > ORDERLY_S
    wanted = insists or not _state.holding
    if wanted and not _state.due and now_s - _state.asked_s >= REPEAT_S:
        _state.asked_s, _state.due = now_s, True
    _raise_if_due(frame)


def _tick(_number: int, frame: FrameType | None) -> None:
    for descriptor in (1, 2):
        _drop_if_blocked(descriptor)
    _raise_if_due(frame)


def _raise_if_due(frame: FrameType | None) -> None:
    if not _state.due:
        return
    if time.monotonic() - _state.asked_s < IMPORT_S:
        while frame is not None:
            if frame.f_code.co_filename.startswith("<frozen importlib"):
                return
            frame = frame.f_back
    _state.due = False
    raise KeyboardInterrupt


def _raise_again(unraisable: Any) -> None:
    """Repeat a KeyboardInterrupt that a finalizer swallowed, instead of printing its traceback."""
    if unraisable.exc_type is KeyboardInterrupt and received():
        _state.due = True
    else:
        sys.__unraisablehook__(unraisable)


def _drop_if_blocked(descriptor: int) -> None:
    """Redirect a stream to the null device once it has been full for `BLOCKED_S`.

    Python retries the write that the timer interrupted, and the write then succeeds.
    """
    now_s = time.monotonic()
    if select.select([], [descriptor], [], 0)[1]:  # `poll` does not support a terminal on macOS
        _state.writable_s[descriptor] = now_s
    elif now_s - _state.writable_s.setdefault(descriptor, now_s) > BLOCKED_S:
        os.dup2(os.open(os.devnull, os.O_WRONLY), descriptor)


class _Terminal(io.FileIO):
    """A terminal that drops what is written to it after it was closed."""

    def write(self, data: Any) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if error.errno != errno.EIO:
                raise
            return len(data)


def _survive_hangup(name: str) -> None:
    """Replace `sys.stdout` or `sys.stderr` with a `_Terminal` if it is a character device.

    Writes fail as soon as the terminal is closed, which may be long before SIGHUP arrives.
    """
    stream = getattr(sys, name)
    if stream is None or stream is not getattr(sys, f"__{name}__"):
        return
    if stat.S_ISCHR(os.fstat(stream.fileno()).st_mode):
        raw = _Terminal(stream.fileno(), "w", closefd=False)
        text = io.TextIOWrapper(
            io.BufferedWriter(raw), stream.encoding, stream.errors, line_buffering=True
        )
        setattr(sys, name, text)
