"""Reads the failure of a Python child that died, with or without a sanitizer's report."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import pathlib
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.compiled_calls import with_culprit
from fuzzfarm.harness.failures.exit_cause import cause_of
from fuzzfarm.harness.failures.failure import MAX_TEXT, Failure, from_death
from fuzzfarm.harness.failures.native.frame_lines import CodeAddress, Symbol
from fuzzfarm.harness.failures.native.symbolizer import Symbolizer, symbolized

PYTHON_STACK: Final = "Python stack at the sanitizer's report (most recent call first):"
"""A heading that only the failures of instrumented extensions have."""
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
    r"/fuzzfarm/(?:harness|targets/(?:toolkit|support/(?:processes|libraries)))/"
    r'|File "<string>", line 1 '
)
_STACK: Final = "Stack (most recent call first):"
_known: Final[dict[CodeAddress, list[Symbol]]] = {}
"""The results of all lookups, which outlast the symbolizer of one report."""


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
        return with_culprit(from_death(cause_of(code), text, roots))
    from fuzzfarm.harness.failures.native_reports import failure_from_output

    report, _, rest = text.partition(_STACK)
    stack, first, last_calls = rest.partition("    #0 ")
    in_python = with_culprit(from_death(cause_of(code), _STACK + stack, roots))
    if _ALLOCATION.search(report):
        report = _with_callers(report, first + last_calls)
    with contextlib.closing(Symbolizer(_known)) as symbolizer:
        symbols_at = functools.partial(_symbols_at, symbolizer)
        report = symbolized(_NOISE.sub("", report), symbols_at, keep_addresses=True).strip()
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


def _symbols_at(symbolizer: Symbolizer, location: CodeAddress) -> list[Symbol]:
    """Return the named functions at a location, with a file and a line unless in the runtime."""
    is_runtime = _RUNTIME.fullmatch(location.module.rpartition("/")[2])
    return [
        Symbol(it.function, f"{it.file}:{it.line}" if it.line and not is_runtime else "")
        for it in symbolizer.symbols_at(location)
        if it.function
    ] or [Symbol()]
