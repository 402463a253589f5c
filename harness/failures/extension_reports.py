"""Reads the failure of a Python child that died, with or without a sanitizer's report.

The sanitizer prints only libraries and offsets, because its own symbolizer would take longer than
all the rest of a restart. The names are looked up here, once for each address.
"""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure, from_death

SYMBOLIZER_LIMIT_S: Final = 30.0
PYTHON_STACK: Final = "Python stack at the sanitizer's report (most recent call first):"
"""A heading that only the failures of instrumented extensions have."""
_FRAME: Final = re.compile(
    r" +#(?P<number>\d+) (?P<pc>0x\w+) +(?P<place>\((?P<library>.+)\+(?P<offset>0x\w+)\)).*"
)
_ALLOCATION: Final = re.compile(r"Sanitizer: (?:allocation-size-too-big|out-of-memory|calloc-over)")
_NOISE: Final = re.compile(r"(?m)^(?:={20,}|==\d+==(?:HINT|ABORTING).*)\n|^Shadow bytes (?s:.*)")
_RUNTIME: Final = re.compile(
    r"(?:lib)?python[\d.]*(?:t?\.so[\d.]*)?|lib(?:c|ffi)\.so[\d.]*|_ctypes\.\S+"
    r"|\w+_with(?:out)?_(?:lib)?fuzzer\.\S+|native\.cpython\S+"
)
"""The libraries of the interpreter and the fuzzer. Their frames show no source file, so that none
is taken for a file of the extension.
"""
_FARM: Final = re.compile(
    r'/fuzzfarm/(?:harness|targets/(?:toolkit|support/processes))/|File "<string>", line 1 '
)
_STACK: Final = "Stack (most recent call first):"
_symbols: Final[dict[tuple[str, str], list[tuple[str, str]]]] = {}
"""The functions and source locations at each library and offset, the innermost first."""


def failure_in(
    folder: pathlib.Path, code: int, roots: Sequence[str], *, hung: bool = False
) -> Failure:
    """Return the failure in a child's `fault.txt`, given its exit code and its import path.

    A child that `hung` was aborted at an arbitrary instruction, so its Python stack names it.
    """
    try:
        text = (folder / "fault.txt").read_text("utf-8", errors="replace")
    except FileNotFoundError:
        text = ""
    if "Sanitizer" not in text:
        return from_death(cause_of(code), text, roots)
    from fuzzfarm.harness.failures.native_reports import failure_from_output

    report, _, rest = text.partition(_STACK)
    stack, first, last_calls = rest.partition("    #0 ")
    in_python = from_death(cause_of(code), _STACK + stack, roots)
    if _ALLOCATION.search(report):
        report = _with_callers(report, first + last_calls)
    report = symbolized(_NOISE.sub("", report)).strip()
    failure = in_python if hung else failure_from_output(report) or in_python
    shown = "\n".join(it for it in stack.splitlines() if not _FARM.search(it))
    text = f"{_shortened(report)}\n\n{PYTHON_STACK}{shown[: MAX_TEXT // 4]}\n"
    return dataclasses.replace(failure, frames=failure.frames or in_python.frames, text=text)


def _with_callers(report: str, last_calls: str) -> str:
    """Complete the stack of a refused allocation from the stack that the dying process printed."""
    caller = re.search(r"(?m)^    #1 (0x\w+) .*\n(?:    #.*\n)*", report)
    whole = caller and re.search(rf"(?ms)^    #\d+ {caller[1]} .*", last_calls)
    return report.replace(caller[0], whole[0], 1) if caller and whole else report


def _shortened(report: str) -> str:
    """Leave out the middle of each run of the interpreter's frames, and what exceeds the limit."""
    frame = rf" +#\d+ .*\(\S*/(?:{_RUNTIME.pattern})\+0x\w+\)\n"
    short = re.sub(rf"({frame}{frame})(?:{frame}){{2,}}", r"\1    ...\n", report)
    return short[: MAX_TEXT * 2 // 3]


def symbolized(report: str) -> str:
    """Return a sanitizer's report with functions and source lines, as it would print them."""
    lines = [(line, _FRAME.fullmatch(line)) for line in report.splitlines()]
    unknown = {it.group("library", "offset") for _, it in lines if it} - _symbols.keys()
    for library in {library for library, _ in unknown}:
        _look_up(library, [offset for other, offset in unknown if other == library])
    result, number = [], 0
    for line, frame in lines:
        if frame is None:
            result.append(line)
            continue
        number = 0 if frame["number"] == "0" else number
        for function, location in _symbols[frame["library"], frame["offset"]] or [("", "")]:
            name = f"in {function}" if function else ""
            result.append(f"    #{number} {frame['pc']} {name} {location or frame['place']}")
            number += 1
    return "\n".join(result)


def _look_up(library: str, offsets: Sequence[str]) -> None:
    """Add offsets of a library to `_symbols`, without names if no tool can find them."""
    _symbols.update({(library, offset): [] for offset in offsets})
    program = shutil.which("llvm-addr2line") or shutil.which("addr2line")
    if program is None:
        return
    try:
        output = subprocess.run(
            [program, "-a", "-f", "-i", "-C", "-e", library, *offsets],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            # Even an empty value makes it try to download debug information.
            env={name: it for name, it in os.environ.items() if name != "DEBUGINFOD_URLS"},
            timeout=SYMBOLIZER_LIMIT_S,
            check=False,
        ).stdout.decode(errors="replace")
    except (OSError, subprocess.TimeoutExpired):
        return
    is_runtime = _RUNTIME.fullmatch(library.rpartition("/")[2])
    for offset, block in zip(offsets, re.split(r"(?m)^0x\w+\n", output)[1:], strict=False):
        lines = block.splitlines()
        for function, location in zip(lines[::2], lines[1::2], strict=False):
            known = None if is_runtime else re.match(r"[^?].*:[1-9]\d*", location)
            if function != "??":
                _symbols[library, offset].append((function, known[0] if known else ""))
