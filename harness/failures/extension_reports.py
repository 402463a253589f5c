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
_FRAME: Final = re.compile(
    r" +#(?P<number>\d+) (?P<pc>0x\w+) +(?P<place>\((?P<library>.+)\+(?P<offset>0x\w+)\)).*"
)
_TOO_LARGE: Final = re.compile(r"Sanitizer: (?:allocation-size-too-big|out-of-memory|calloc-over)")
_PYTHON_STACK: Final = "Stack (most recent call first):"
_symbols: Final[dict[tuple[str, str], list[tuple[str, str]]]] = {}
"""The functions and source locations at each library and offset, the innermost inlined one first."""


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

    report, heading, stack = text.partition(_PYTHON_STACK)
    report = symbolized(re.sub(r"(?ms)^Shadow bytes around.*", "", report))
    in_python = from_death(cause_of(code), heading + stack, roots)
    failure = in_python if hung else failure_from_output(report) or in_python
    if _TOO_LARGE.search(report):
        failure = dataclasses.replace(failure, kind="memory")
    shown = f"{report.strip()[: MAX_TEXT * 3 // 4]}\n\n{heading}{stack}"
    return dataclasses.replace(failure, text=shown[:MAX_TEXT])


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
            env=os.environ | {"DEBUGINFOD_URLS": ""},  # it would download debug information
            timeout=SYMBOLIZER_LIMIT_S,
            check=False,
        ).stdout.decode(errors="replace")
    except (OSError, subprocess.TimeoutExpired):
        return
    for offset, block in zip(offsets, re.split(r"(?m)^0x\w+\n", output)[1:], strict=False):
        lines = block.splitlines()
        for function, location in zip(lines[::2], lines[1::2], strict=False):
            known = re.match(r"[^?].*:[1-9]\d*", location)
            if function != "??":
                _symbols[library, offset].append((function, known[0] if known else ""))
