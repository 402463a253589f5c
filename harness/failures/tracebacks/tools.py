"""Rewrites the tracebacks of shells, loggers and frameworks into the interpreter's layout.

Unrecognized text stays unchanged.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.failures.tracebacks.error_line import ERROR, error_index

HEADER: Final = "Traceback (most recent call last):"

_NOTEBOOK: Final = re.compile(r"[\w.]+ *Traceback \(most recent call last\)")
_CALLS: Final = (
    re.compile(r'File "?(?P<file>[^"]+?)"?(?::|, line )(?P<line>\d+)(?:, in (?P<name>[^(]+).*)?'),
    re.compile(r"Cell (?P<file>In ?\[\d+\]), line (?P<line>\d+)(?:, in (?P<name>[^(]+).*)?"),
    re.compile(r"(?P<file>\S+\.py|<ipython-\S+>)(?P<line>) in (?P<name>[^(]+).*"),
)
"""The patterns of a frame's first line in IPython and stackprinter, a notebook cell, and
IPython 7."""
_ARROW: Final = re.compile(r"-*> +\d+ +(?P<source>.*)")
_BOX: Final = re.compile(r"[╭┌+][─-]+ Traceback \(most recent call last\) [─-]+.")
_BOXED_CALL: Final = re.compile(r"(?P<file>\S.*):(?P<line>\d+) ?in ?(?P<name>[\w<>.]+)")
_BOXED_ARROW: Final = re.compile(r"[❱>] +\d+ [ │]*(?P<source>.*)")
_ERROR_FIRST: Final = re.compile(r"\[ERROR\] (?P<error>[\w.]+(?:: .*)?)")
_ATHERIS: Final = "=== Uncaught Python exception: ==="
_PLAIN_CALL: Final = re.compile(
    r"  (?:File|Cell) (?P<file>[^\"]+?)(?::|, line )(?P<line>\d+)(?:,? in (?P<name>\S+))?"
)
"""The pattern of a frame in IPython's plain mode."""
_DJANGO: Final = re.compile(r"Exception Type: (?P<type>[\w.]+)(?: at .*)?")
_SHELL: Final = re.compile(r"\S+ : (?=Traceback \()")
_NOISE: Final = re.compile(
    r"--- <exception caught here> ---"  # Twisted
    r"|At .+:\d+ char:\d+| +\+ (?:CategoryInfo|FullyQualifiedErrorId) .*"  # PowerShell
)


def as_interpreter(lines: Sequence[str]) -> list[str]:
    """Return the lines with the tracebacks of all supported tools rewritten."""
    for rewrite in (_of_boxes, _of_listings, _of_functions, _of_atheris, _of_single_lines):
        lines = list(rewrite(lines))
    return list(lines)


def _call(found: re.Match[str]) -> str:
    name = (found["name"] or "<module>").rpartition(".")[2]
    return f'  File "{found["file"]}", line {found["line"] or 0}, in {name}'


def _of_listings(lines: Sequence[str]) -> Iterator[str]:
    """Rewrite IPython and stackprinter frames: source listings with an arrow at the current
    line."""
    inside, has_arrows = False, any(map(_ARROW.fullmatch, lines))
    for line in lines:
        call = has_arrows and next(filter(None, (one.fullmatch(line) for one in _CALLS)), None)
        if call:
            yield from [_call(call)] if inside else [HEADER, _call(call)]
            inside = True
        elif inside and (arrow := _ARROW.fullmatch(line)):
            yield f"    {arrow['source']}"
        elif not (has_arrows and _NOTEBOOK.fullmatch(line)) and (not inside or line[:1].strip()):
            inside = False
            yield line


def _of_boxes(lines: Sequence[str]) -> Iterator[str]:
    """Rewrite the boxed tracebacks of rich and structlog, which wrap long paths over lines."""
    inside, location = False, ""
    for line in lines:
        if not inside:
            inside = _BOX.fullmatch(line) is not None
            yield HEADER if inside else line
            continue
        inside = line.startswith(("│", "|"))
        content = line[2:-1].rstrip()
        arrow = _BOXED_ARROW.fullmatch(content)
        if inside and not arrow and content[:1] not in " │|╭╰+":
            location = f"{location}{content}"[-1000:]
            continue
        if call := _BOXED_CALL.fullmatch(location):
            yield _call(call)
        if arrow:
            yield f"    {arrow['source']}"
        location = ""


def _of_functions(lines: Sequence[str]) -> Iterator[str]:
    """Rewrite AWS Lambda's tracebacks, in which the error precedes the frames."""
    error = ""
    for before, line in itertools.pairwise(["", *lines, ""]):
        if error and not line.startswith(" "):
            yield from [] if line.startswith(error.partition(":")[0]) else [error]
            error = ""
        if line == HEADER and (first := _ERROR_FIRST.fullmatch(before)):
            error = first["error"]
        yield line


def _of_atheris(lines: Sequence[str]) -> Iterator[str]:
    """Rewrite the tracebacks of older atheris versions, in which the error precedes the frames."""
    error, inside = "", False
    for at, line in enumerate([*lines, ""]):
        if inside and not line.startswith(" "):
            # Newer versions repeat the error below the frames.
            is_repeated = error_index([line], "") is not None
            yield from [] if is_repeated else [error]
            error, inside = "", False
        if at and lines[at - 1].strip() == _ATHERIS and ERROR.fullmatch(line):
            error = line
        inside = inside or (bool(error) and line == HEADER)
        yield line


def _of_single_lines(lines: Sequence[str]) -> Iterator[str]:
    """Rewrite or drop the single lines in which Django, loguru, IPython and others differ."""
    in_noise = False
    for line, following in itertools.pairwise([*lines, ""]):
        in_noise = bool(_NOISE.fullmatch(line)) or (in_noise and line.startswith("+ "))
        if in_noise:
            continue
        if django := _DJANGO.fullmatch(line):
            yield f"{django['type']}: {following.removeprefix('Exception Value:').strip()}"
        elif line.startswith('> File "'):
            yield f" {line[1:]}"
        elif plain := _PLAIN_CALL.fullmatch(line):
            yield _call(plain)
        elif shell := _SHELL.match(line):
            yield line[shell.end() :]
        else:
            yield line.removeprefix("builtins.")
