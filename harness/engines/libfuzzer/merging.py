"""Runs files with the inner step of libFuzzer's `-merge`, which resumes after a failure."""

from __future__ import annotations

import contextlib
import os
import pathlib
from collections.abc import Callable, Sequence

from fuzzfarm.harness.engines.libfuzzer.binary import NO_TIMEOUT, Binary
from fuzzfarm.harness.engines.libfuzzer.process import BinaryProcess, Stopwatch
from fuzzfarm.harness.engines.libfuzzer.runner import START_LIMIT_S, DoesNotStart


class Merge:
    """The processes that share one control file. `on_poll` is called regularly while they run."""

    def __init__(self, binary: Binary, folder: pathlib.Path, on_poll: Callable[[], None]) -> None:
        self._binary, self._on_poll = binary, on_poll
        self._control = folder / "merge.txt"
        self.variables = binary.environment(leaks=False)
        self.max_size_bytes = binary.check.max_size_bytes
        self._limit_s = self.later_limit_s = binary.check.timeout_s
        """The time that a file gets after another has hung."""

    def run(
        self, files: Sequence[pathlib.Path], on_exit: Callable[[], None] = lambda: None
    ) -> list[list[bytes]]:
        """Run each file once, and return the words of each line that libFuzzer has recorded.

        `on_exit` is called after each process. Raise DoesNotStart if one of them runs no file.
        """
        header = b"%d\n0\n" % len(files) + b"".join(os.fsencode(path) + b"\n" for path in files)
        self._control.write_bytes(header)
        started = 0
        lines: list[list[bytes]] = []
        while started < len(files):
            code, output = self.resume()
            on_exit()
            lines = self.recorded(len(files))
            before, started = started, sum(words[:1] == [b"STARTED"] for words in lines)
            if started == before:
                raise DoesNotStart(self._binary, code, output)
        return lines

    def recorded(self, files: int) -> list[list[bytes]]:
        """Return the words of each complete line so far, in a run of this many files."""
        return [it.split() for it in self._control.read_bytes().split(b"\n")[files + 2 : -1]]

    def resume(self, *more_flags: str) -> tuple[int, str]:
        """Run libFuzzer until it ends or hangs, and return its exit code and output."""
        binary, control = self._binary, self._control
        flags = ["-merge_inner=1", f"-merge_control_file={control}", f"-timeout={NO_TIMEOUT}"]
        flags += [f"-max_len={self.max_size_bytes}", *more_flags]
        flags += [
            f"-{it}={binary.flags[it]}" for it in ("use_value_profile",) if it in binary.flags
        ]
        command = binary.command(str(control.parent), *flags)
        size, limit_s = control.stat().st_size, START_LIMIT_S
        with contextlib.closing(BinaryProcess(command, self.variables)) as process:
            watch = Stopwatch(process.pid)
            while (code := process.wait()) is None and watch.read() < limit_s:
                process.read()
                self._on_poll()
                if size != (size := control.stat().st_size):
                    watch, limit_s = Stopwatch(process.pid), self._limit_s
            process.read()
            if code is None:
                self._limit_s = min(self._limit_s, self.later_limit_s)
            return code or 0, process.text
