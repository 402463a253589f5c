"""Fits lines to the terminal: prose is wrapped, commands are continued, and values are cut."""

from __future__ import annotations

import itertools
import re
import shutil
import sys
import textwrap
import unicodedata
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

USUAL_COLUMNS = 100
FEWEST_COLUMNS = 30
"""The width of findings that do not go to a terminal, and the smallest width that is kept to."""
LEAST_VALUE: Final = 24
"""The fewest characters that are shown of a value, even if its label fills the line."""
_COMMAND: Final = re.compile(r"\s*(?:next: )?(?:fuzz|triage|reports) [a-z]+(?: |$)")
_QUOTED_COMMAND: Final = re.compile(
    r"`(?:fuzz|triage|reports) [^`]+`|(?<=: )[^:]*\b(?:pip install|tool install|pipx inject) .*"
)
"""One of our commands within a sentence, or an installation at its end."""
_LOOSE_END: Final = re.compile(r"(?:[,:]| (?:an?|the|and|or|of|with|given)\b)+$")
"""The words that mean nothing once those after them are cut."""


class Whole(str):
    """A line that the user may paste. Only the terminal wraps it, which keeps it in one piece."""

    __slots__ = ()


def indented(lines: Iterable[str]) -> list[str]:
    """Return the lines with two spaces before each."""
    return [type(line)(f"  {line}") for line in lines]


def columns() -> int | None:
    """Return the width of stdout's terminal, or that in the variable COLUMNS, if there is one."""
    found = shutil.get_terminal_size((0, 0)).columns
    return max(found, FEWEST_COLUMNS) if found else None


def for_stderr(text: str) -> str:
    """Return a notice, divided between words if it goes to a terminal, which would split them."""
    width = (columns() or USUAL_COLUMNS) if sys.stderr.isatty() else None
    return "\n".join(fitted([text], width))


def fitted(lines: Iterable[str], width: int | None) -> Iterator[str]:
    r"""Yield the lines, with those that are too wide divided. A command can still be pasted.

    Without a width, lines stay whole, so that a log can be searched.

    >>> [*fitted(["  one two three four", "fuzz replay crash-1 --home here"], 16)]
    ['  one two three', '    four', 'fuzz replay \\', 'crash-1 \\', '--home here']
    """
    for line in lines:
        if "\n" in line:
            yield from fitted(line.split("\n"), width)
            continue
        if width is None or isinstance(line, Whole) or _cells(line) <= width:
            yield line
            continue
        # Text with double-width characters is given a width that fits even if all of them are.
        room = width if _cells(line) == len(line) else width // 2
        if _COMMAND.match(line):
            yield from _continued(line, room)
        else:
            yield from _wrapped(line, room)


def _wrapped(line: str, width: int) -> Iterator[str]:
    """Divide prose between words. A quoted command counts as one word, and is never divided."""
    indent = " " * min(len(line) - len(line.lstrip(" ")) + 2, width // 2)
    tied = _QUOTED_COMMAND.sub(lambda found: found[0].replace(" ", "\0"), line)
    for part in textwrap.wrap(
        tied, width, subsequent_indent=indent, break_on_hyphens=False, break_long_words=False
    ):
        yield part.replace("\0", " ")


def _cells(text: str) -> int:
    if text.isascii():
        return len(text.expandtabs())
    return sum(1 + (unicodedata.east_asian_width(it) in "WF") for it in text.expandtabs())


def _continued(command: str, width: int) -> Iterator[str]:
    """Divide a command with backslashes. The shell would keep one inside single quotes."""
    while len(command) > width:
        end = command.rfind(" ", len(command) - len(command.lstrip()), width - 2) + 1 or width - 2
        quote = "'" * (command[:end].count("'") % 2)
        yield f"{command[:end]}{quote}\\"
        command = quote + command[end:]
    yield command


def cut(text: str, width: int) -> str:
    """Return the text, or its beginning and `…` if it is too long."""
    return text if len(text) <= width else f"{text[: max(width - 1, 0)]}…"


def cut_after(kept: str, rest: str, width: int) -> str:
    """Return all of `kept`, and as many whole words of `rest` as fit, with `…` for the others.

    >>> cut_after("a wrong sum", ", given a large number", 28)
    'a wrong sum, given a large …'
    >>> cut_after("a wrong sum", ", given a large number", 12)
    'a wrong sum'
    """
    if not rest or len(kept + rest) <= width:
        return kept + rest
    room = width - len(kept) - 1
    if room <= 0:
        return kept
    words, _, _ = rest[:room].rpartition(" ")
    return f"{kept}{_LOOSE_END.sub('', words)} …"


def without_middle(text: str, width: int) -> str:
    """Return the text, with `…` for its middle if it is too long."""
    head = width // 3
    return text if len(text) <= width else f"{text[:head]}…{text[head + 1 - width :]}"


def differing_parts(lines: Sequence[str], width: int) -> list[str]:
    """Cut lines of the form `label: value`. Of two similar values, the differing part remains.

    >>> differing_parts(["is:  " + "a" * 40 + "x" + "b" * 40, "not: " + "a" * 40 + "y"], 30)
    ['is:  …aaaaaaaaxbbbbbbbbbbbbbb…', 'not: …aaaaaaaay']
    """
    labels = [found[0] if (found := re.match(r".*?: +", line)) else "" for line in lines]
    values = [line[len(label) :] for line, label in zip(lines, labels, strict=True)]
    shown = []
    for index, (label, value) in enumerate(zip(labels, values, strict=True)):
        near = range(max(index - 1, 0), min(index + 2, len(lines)))
        neighbours = [at for at in near if labels[at] != label]
        same, other = max(((_same(value, values[at]), at) for at in neighbours), default=(0, index))
        # Both lines of a pair are cut at the same character, so that they can be compared.
        room = max(width - max(len(label), len(labels[other]) if same else 0), LEAST_VALUE)
        is_long = max(len(value), len(values[other]) if same else 0) > room
        start = same - room // 3 if is_long and same > 2 * room // 3 else 0
        room = max(width - len(label), LEAST_VALUE)
        if start or same:
            shown.append(label + cut(f"…{value[start:]}" if start else value, room))
        else:
            shown.append(label + without_middle(value, room))
    return shown


def _same(one: str, other: str) -> int:
    """Return the length of the common beginning of two different values."""
    return 0 if one == other else len([*itertools.takewhile(bool, map(str.__eq__, one, other))])
