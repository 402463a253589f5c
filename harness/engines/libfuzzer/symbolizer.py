"""Adds function names and source lines to reports, and looks up each address only once.

A sanitizer starts a new symbolizer for every report, which costs five times as much as the crash.
"""

from __future__ import annotations

import itertools
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.libfuzzer.stacks import FRAME, Functions, Location

_DISCRIMINATOR: Final = re.compile(r" \(discriminator \d+\)$")


class Call(NamedTuple):
    """A function, which may be inlined, and its `file:line`. Either is empty if unknown."""

    function: str
    source: str


def find_llvm_symbolizer() -> str | None:
    """Return the path of llvm-symbolizer, which Debian installs with a version in its name."""
    named = os.environ.get("ASAN_SYMBOLIZER_PATH") or "llvm-symbolizer"
    versioned = (
        str(path)
        for folder in os.get_exec_path()
        for path in sorted(pathlib.Path(folder).glob("llvm-symbolizer-[0-9]*"), reverse=True)
    )
    return shutil.which(named) or next(versioned, None)


class Symbolizer:
    """Uses llvm-symbolizer, or else addr2line, or else the binary's symbol table."""

    def __init__(self, binary: str, functions: Functions) -> None:
        self._binary, self._functions = binary, functions
        self._llvm, self._addr2line = find_llvm_symbolizer(), shutil.which("addr2line")
        self._known: dict[Location, list[Call]] = {}
        self._processes: dict[str, subprocess.Popen[str]] = {}

    def calls(self, location: Location) -> list[Call]:
        """Return the calls at a location, the innermost inlined one first."""
        if location.module.startswith("/proc/"):  # the preloaded library is no part of the binary
            return []
        if location not in self._known:
            is_binary = location.module == self._binary
            # In a stripped binary, the tools would name the nearest exported function.
            calls = [] if is_binary and self._functions.are_unnamed else self._look_up(location)
            if not any(call.function for call in calls):
                names = self._functions.names_at(location.offset) if is_binary else []
                calls = [Call(min(names, default=""), "")]
            self._known[location] = calls
        return self._known[location]

    def symbolized(self, report: str) -> str:
        """Return a report as the sanitizer would have printed it with `symbolize=1`."""
        numbers: Iterator[int] = itertools.count()

        def replace(frame: re.Match[str]) -> str:
            nonlocal numbers
            if frame["number"] == "0":
                numbers = itertools.count()
            location = Location(frame["module"], int(frame["offset"], 16))
            return "".join(f"{line(next(numbers), location, it)}\n" for it in self.calls(location))

        return FRAME.sub(replace, report)

    def close(self) -> None:
        """End the tools that were started."""
        while self._processes:
            with self._processes.popitem()[1] as process:
                process.kill()

    def _look_up(self, location: Location) -> list[Call]:
        if not pathlib.Path(location.module).is_file():
            return []
        try:
            process = self._process_for(location.module)
            if process is None or process.stdin is None or process.stdout is None:
                return []
            # Neither tool marks the end of its inlined calls, so the address 0 follows as a marker.
            process.stdin.write(f"{location.offset:#x}\n0x0\n")
            process.stdin.flush()
            lines = (text.strip() for text in process.stdout)
            next(text for text in lines if _address(text) == location.offset)
            answer = [*itertools.takewhile(lambda text: _address(text) != 0, lines)]
        except (OSError, StopIteration):  # the tool has crashed, so the symbol table is used
            return []
        return [
            Call(function.strip("?"), "" if "??" in source else _DISCRIMINATOR.sub("", source))
            for function, source in zip(answer[::2], answer[1::2], strict=False)
        ]

    def _process_for(self, module: str) -> subprocess.Popen[str] | None:
        if module not in self._processes:
            tool = self._llvm or self._addr2line
            if tool is None:
                return None
            self._processes[module] = subprocess.Popen(
                [tool, "-a", "-i", "-f", "-C", "-e", module],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                encoding="utf-8",
                errors="replace",
            )
        return self._processes[module]


def _address(text: str) -> int | None:
    return int(text, 16) if re.fullmatch(r"0x[0-9a-f]+", text) else None


def line(number: int, location: Location, call: Call) -> str:
    """Return one frame of a symbolized report."""
    function = f"in {call.function}" if call.function else ""
    source = call.source or f"({location.module}+{location.offset:#x})"
    return f"    #{number} {location.offset:#x} {function} {source}"
