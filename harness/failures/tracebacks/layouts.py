"""Rewrites pytest's tracebacks and escaped tracebacks into the interpreter's layout.

This covers pytest's long and short styles, and tracebacks escaped into one line, as in JSON logs.
Unrecognized text stays unchanged. The running time is linear in the length of the text.
"""

from __future__ import annotations

import dataclasses
import json
import re
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.failures.tracebacks.tools import HEADER

MAX_ESCAPED = 1_000_000
"""The most characters of a line that are searched for an escaped traceback."""

_FIRST_LINE = re.compile(r"\(most recent call (?:last|first)\):\\n")
_REST = {quote: re.compile(rf"(?:[^{quote}\\]|\\.)*", re.DOTALL) for quote in "\"'"}
_ESCAPES = {r"\n": "\n", r"\t": "\t", r"\"": '"', r"\'": "'", "\\\\": "\\"}
_ESCAPED = re.compile("|".join(re.escape(escape) for escape in _ESCAPES))
_TITLE = re.compile(r"_{3,} .+ _{3,}|={3,} .+ ={3,}")
_LOCATION = re.compile(r"(?P<file>[^\s:][^:]*|[A-Za-z]:[^:]+):(?P<line>\d+): ?(?P<rest>.*)")
_IN = re.compile(r"in (?P<name>.+)")
_DEFINED = re.compile(r"\s+(?:async )?def (?P<name>\w+)\(")
_MARKED = re.compile(r">(?P<source>\s{3,}\S.*)")
_ERROR_LINE = re.compile(r"E\s{3,}(?P<text>\S.*)")
_CARETS = re.compile(r"\s{4,}[~^][~^ ]*")
_ERROR = re.compile(r"[^\W\d][\w.]*(?::.*)?")


def unescaped(lines: Sequence[str]) -> list[str]:
    """Return the lines, with each escaped traceback expanded into separate lines."""
    result: list[str] = []
    for line in lines:
        if r"):\n" in line and _FIRST_LINE.search(line):
            result += _spread(line[:MAX_ESCAPED])
        else:
            result.append(line)
    return result


def _spread(line: str) -> list[str]:
    """Unescape each quoted string that holds a traceback, or else the whole line, into lines."""
    texts: list[str] = []
    end = 0
    while mark := _FIRST_LINE.search(line, end):
        begin, last = end, len(line)
        longest = 0
        for quote, rest in _REST.items():  # the enclosing quote gives the longer match
            opened = line.rfind(quote, end, mark.start())
            found = rest.match(line, mark.start()) if opened >= 0 else None
            if found and found.end() > longest:
                begin, last = opened + 1, found.end()
                longest = last
        texts.append(_read(line[begin:last]))
        end = last
    return "\n".join(texts).split("\n")


def _read(text: str) -> str:
    try:
        loaded = json.loads(f'"{text}"', strict=False)
    except ValueError:  # a Python repr, or truncated JSON
        return _ESCAPED.sub(lambda found: _ESCAPES[found[0]], text)
    return str(loaded)


@dataclasses.dataclass(slots=True)
class _Entry:
    """The parts of one stack frame that have been parsed so far."""

    name: str = ""
    source: str = ""
    marks: str = ""
    indent: int = 0
    error: str = ""


def as_printed(lines: Sequence[str]) -> list[str]:
    """Return the lines, with pytest's tracebacks rewritten into the interpreter's layout."""
    if not any(line.startswith("E  ") for line in lines):
        return list(lines)
    return list(_printed(lines))


def _printed(lines: Sequence[str]) -> Iterator[str]:
    entry, frames = _Entry(), 0
    for line in lines:
        location = _LOCATION.fullmatch(line)
        inside = _IN.fullmatch(location["rest"]) if location else None
        if location and inside:  # short style: the source follows the location
            yield from _frame(location, inside["name"], frames)
            entry, frames = _Entry(), frames + 1
        elif location and entry.indent:  # long style: the source precedes the location
            yield from _frame(location, entry.name or "<module>", frames)
            yield f"    {entry.source}"
            yield from [entry.marks] if entry.marks else []
            frames += 1
            if entry.error:
                yield _error(entry.error)
                frames = 0
            entry = _Entry()
        elif error_line := _ERROR_LINE.fullmatch(line):
            entry.error = entry.error or error_line["text"]
            if frames and not entry.indent:
                yield _error(entry.error)
                frames = 0
        elif marked := _MARKED.fullmatch(line):
            entry.source, entry.marks = marked["source"].strip(), ""
            entry.error = ""
            entry.indent = len(line) - len(entry.source)
        elif entry.indent and not entry.marks and not entry.error and _CARETS.fullmatch(line):
            begin = len(line) - len(line.lstrip())
            entry.marks = " " * (4 + begin - entry.indent) + line.strip()
        elif defined := _DEFINED.match(line):
            entry.name = entry.name if entry.indent else defined["name"]
        elif line.startswith(".0 = "):  # a comprehension's argument; it has no `def` line
            entry.name = "<genexpr>"
        elif _TITLE.fullmatch(line):
            entry, frames = _Entry(), 0
            yield line
        elif not frames or (line.startswith("    ") and not entry.indent):
            yield line


def _frame(location: re.Match[str], name: str, before: int) -> Iterator[str]:
    if not before:
        yield HEADER
    yield f'  File "{location["file"]}", line {location["line"]}, in {name}'


def _error(text: str) -> str:
    """Return the exception line. For an assertion, pytest prints the expression without a type."""
    return text if _ERROR.fullmatch(text) else f"AssertionError: {text}"
