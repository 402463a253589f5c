"""Finds the functions and source lines at addresses, with llvm-symbolizer or addr2line.

A sanitizer starts a new symbolizer for every report, which costs five times as much as the crash.
The farm therefore asks it for offsets only, and looks up each of them once.
"""

from __future__ import annotations

import itertools
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.failures.native.frame_lines import FRAME, CodeAddress, Symbol, line
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.processes.waits import polls

LOOKUP_LIMIT_S: Final = deadlines.scaled(30.0)
_ADDRESS: Final = re.compile(r"^0x([0-9a-f]+)\n", re.MULTILINE)
_SYMBOL: Final = re.compile(r"(.*)\n((.*?):(\d+|\?)(?::\d+)?)(?: \(discriminator \d+\))?\n")


def find_program(*, llvm_only: bool = False) -> str | None:
    """Return the path of the best symbolizer, or None. Prefer `ASAN_SYMBOLIZER_PATH`."""
    folders = (pathlib.Path(it).glob("llvm-symbolizer-[0-9]*") for it in os.get_exec_path())
    names = itertools.chain(
        (os.environ.get("ASAN_SYMBOLIZER_PATH", ""), "llvm-symbolizer"),
        # Debian puts the version in the name. The newest one comes first.
        *(sorted(map(str, it), key=lambda path: (len(path), path), reverse=True) for it in folders),
        ("llvm-addr2line",) if llvm_only else ("llvm-addr2line", "addr2line"),
    )
    return next(filter(None, map(shutil.which, names)), None)


def command(program: str, module: str) -> list[str]:
    """Return the command that reads offsets in a module from stdin, and prints their symbols."""
    return [program, "-a", "-i", "-f", "-C", "-e", module]


def parsed(output: str) -> Iterator[tuple[int, list[Symbol]]]:
    """Yield each offset in the output of `command` with its symbols, the innermost first."""
    _, *parts = _ADDRESS.split(output)
    for offset, text in zip(parts[::2], parts[1::2], strict=True):
        yield int(offset, 16), [_symbol(*it) for it in _SYMBOL.findall(text)]


def _symbol(function: str, source: str, file: str, number: str) -> Symbol:
    known = () if "??" in source else (source, file, int(number.strip("?") or 0))
    return Symbol(function.strip("?"), *known)


def symbolized(
    report: str,
    symbols_at: Callable[[CodeAddress], Sequence[Symbol]],
    *,
    keep_addresses: bool = False,
) -> str:
    """Return a report as `symbolize=1` prints it, but by default with offsets as its addresses."""
    numbers = itertools.count()

    def replace(frame: re.Match[str]) -> str:
        nonlocal numbers
        if not frame["module"]:
            return frame[0]
        if frame["number"] == "0":
            numbers = itertools.count()
        location = CodeAddress(frame["module"], int(frame["offset"], 16))
        address = frame["address"] if keep_addresses else ""
        return "".join(line(next(numbers), location, it, address) for it in symbols_at(location))

    return FRAME.sub(replace, report)


class Symbolizer:
    """One running program for each module. Several instances can share the results in `known`."""

    def __init__(self, known: dict[CodeAddress, list[Symbol]] | None = None) -> None:
        self._known = {} if known is None else known
        self._processes: dict[str, subprocess.Popen[bytes]] = {}

    def symbols_at(self, location: CodeAddress) -> list[Symbol]:
        """Return the symbols at a location, the innermost first, or [] if the lookup fails."""
        if location not in self._known:
            try:
                self._known[location] = self._look_up(*location)
            except OSError:  # the program cannot start, or has ended
                self._known[location] = []
        return self._known[location]

    def close(self) -> None:
        """End the programs that were started."""
        while self._processes:
            with self._processes.popitem()[1] as process:
                process.kill()

    def _look_up(self, module: str, offset: int) -> list[Symbol]:
        process = self._processes.get(module) or self._start(module)
        if not (offset and process and process.stdin and process.stdout) or process.returncode:
            return []
        # No program marks the end of its inlined calls, so the address 0 follows as a marker.
        process.stdin.write(b"%#x\n0x0\n" % offset)
        os.set_blocking(process.stdout.fileno(), False)
        output = b""
        for _ in itertools.takewhile(lambda _: process.poll() is None, polls(LOOKUP_LIMIT_S)):
            output += process.stdout.read() or b""
            if re.search(rb"\n0x0+\n", output):
                return dict(parsed(output.decode(errors="replace"))).get(offset, [])
        process.kill()
        process.wait()  # the exit code keeps later lookups in this module from waiting again
        return []

    def _start(self, module: str) -> subprocess.Popen[bytes] | None:
        if pathlib.Path(module).is_file() and (program := find_program()):
            self._processes[module] = subprocess.Popen(
                command(program, module),
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                # Even an empty value makes LLVM try to download debug information.
                env={name: it for name, it in os.environ.items() if name != "DEBUGINFOD_URLS"},
            )
        return self._processes.get(module)
