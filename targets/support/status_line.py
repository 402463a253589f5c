"""Shows the current phase of a command on stderr, whenever nothing else is printed.

A terminal gets one line that is redrawn, and a pipe gets a new line now and then. The display
starts before the command's imports, which is why it does not use rich.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]  # it has no stub; `signal` imports slowly
import _thread
import os
import select
import time

VARIABLE = "FUZZ_NO_PROGRESS"
TICK_S = 0.25
TERMINAL_S = 0.5
"""The silence after which a terminal shows the line."""
FIRST_S = 1.5
"""The time after which a pipe that has had no output gets the first phase that has a name."""
PIPE_S = 11.0
"""The longest silence in a pipe. The progress lines of a run's jobs come a little sooner."""
_ERASE = "\r\x1b[K"

phases: list[object] = []
"""The phases that have begun and not ended. The text of the last one is shown."""


class Display:
    """The line on one descriptor. All times are monotonic."""

    def __init__(self, descriptor: int, began_s: float, *, is_eager: bool = True) -> None:
        """Without `is_eager`, a pipe gets even its first line only after a long silence."""
        self._descriptor, self._is_eager = descriptor, is_eager
        self._is_terminal = os.isatty(descriptor) and os.environ.get("TERM") != "dumb"
        self.began_s = self._written_s = began_s
        self._is_drawn = self._is_inside_line = False
        self.is_hidden = False

    def tick(self, now_s: float) -> None:
        """Show the current phase if that is due."""
        current = phases[-1:]
        if self._is_terminal:
            wait_s = TERMINAL_S
        else:
            wait_s = FIRST_S if current and self._is_eager else PIPE_S
        if self.is_hidden or self._is_inside_line or now_s - self._written_s < wait_s:
            return
        text = str(current[0]) if current else f"working: {now_s - self.began_s:.0f} s so far"
        if self._is_terminal:
            self._write(_ERASE + text[: self._columns() - 1])
            self._is_drawn = True
        else:
            self._write(f"{text}\n")
            self._written_s, self._is_eager = now_s, False

    def give_way(self, now_s: float, text: str = "\n") -> None:
        """Erase the line, because this text is about to be printed."""
        if self._is_drawn:
            self._write(_ERASE)
        self._is_drawn = self._is_eager = False
        self._written_s, self._is_inside_line = now_s, not text.endswith("\n")

    def _columns(self) -> int:
        try:
            return os.get_terminal_size(self._descriptor).columns or 80
        except OSError:
            return 80

    def _write(self, text: str) -> None:
        """Write a text, unless that would block. Progress is not worth an error or a wait."""
        try:
            if select.select([], [self._descriptor], [], 0)[1]:
                os.write(self._descriptor, text.encode("ascii", "replace"))
        except OSError:
            self.is_hidden = True


_lock = _thread.RLock()  # a signal handler may print, too
_displays: list[Display] = []
"""The display of this process while it has one."""


def start(*, is_eager: bool) -> None:
    """Show the phases from now on, unless the user has switched that off."""
    if os.environ.get(VARIABLE):
        return
    _displays.append(Display(2, time.monotonic(), is_eager=is_eager))
    os.register_at_fork(after_in_child=_displays.clear)
    # A signal that this thread took would not interrupt a wait of the main thread.
    before = _signal.pthread_sigmask(_signal.SIG_BLOCK, _signal.valid_signals())
    try:
        _thread.start_new_thread(_refresh, ())
    except RuntimeError:  # the limit on processes also counts threads
        _displays.clear()
    finally:
        _signal.pthread_sigmask(_signal.SIG_SETMASK, before)


def _refresh() -> None:
    while _displays:
        with _lock:
            for display in _displays:
                display.tick(time.monotonic())
        time.sleep(TICK_S)


def give_way(text: str = "\n") -> None:
    """Erase the line, because this text is about to be printed."""
    for display in _displays:
        with _lock:
            display.give_way(time.monotonic(), text)


def set_hidden(is_hidden: bool) -> None:
    """Leave the terminal to another display, or take it back."""
    for display in _displays:
        display.is_hidden = is_hidden
    give_way()


def stop() -> None:
    """Erase the line for good."""
    set_hidden(True)
    _displays.clear()


def elapsed_s() -> float | None:
    """Return the seconds since the command began, or None if it shows no progress."""
    return time.monotonic() - _displays[0].began_s if _displays else None
