"""Collects the constants in and near the changed lines, in any language, as words for mutations."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.focus import Focus
from fuzzfarm.targets.toolkit.token_mutations import Words

NEAR_LINES: Final = 12
MOST_FILES: Final = 40
MOST_BYTES: Final = 300_000
MOST_WORDS: Final = 400
REPEATS: Final = 3
"""The factor by which a word of a changed line is likelier than one next to it."""
_SOURCES: Final = (".py", ".rs", ".go", ".js", ".mjs", ".cjs", ".ts", ".c", ".h", ".cc", ".cpp")
_LITERAL: Final = re.compile(
    r""""((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|`([^`]*)`|(?<=[(=,:] )/((?:[^/\\]|\\.)+)/"""
)
_COMMENT: Final = re.compile(r"\s*(#|//|/?\*|\"\"\")")
_PATTERN_SYNTAX: Final = re.compile(r"\\[a-zA-Z]|\(\?(?:P?<\w+>|[:!=<]+)")
_WORD: Final = re.compile(r"\w{1,24}|[^\w\s]{1,2}")
_NUMBER: Final = re.compile(r"(?<![\w.])\d[\d_]{0,18}(?![\w.])")


def of_change(changes: Changes | None, focus: Focus) -> Words:
    """Return the words of a change. The focus adds those of data files and of other releases."""
    changed: list[str] = []
    near: list[str] = []
    files = [file for file in changes.files if file.suffix in _SOURCES] if changes else []
    for file in files[:MOST_FILES]:
        assert changes is not None, "only then are there files"
        versions = (changes.before(file), file.read_bytes() if file.is_file() else b"")
        if max(map(len, versions)) <= MOST_BYTES:
            old, new = (data.decode(errors="replace").splitlines() for data in versions)
            for line in difflib.unified_diff(old, new, n=NEAR_LINES):
                if not _COMMENT.match(line[1:]):
                    (near if line.startswith(" ") else changed).append(line[1:])
    own = [*_words_in([*_literals(changed), *focus.texts])]
    numbers = [*focus.numbers, *_numbers_in([line for line in changed if "@@" not in line])]
    return Words(
        _distinct(own) * REPEATS + _distinct([*_words_in([*_literals(near)])]),
        [*dict.fromkeys(numbers)][:MOST_WORDS] * REPEATS + [*dict.fromkeys(_numbers_in(near))],
    )


def _distinct(words: Sequence[str]) -> list[str]:
    return [*dict.fromkeys(words)][:MOST_WORDS]


def _literals(lines: Sequence[str]) -> Iterator[str]:
    for line in lines:
        yield from ("".join(groups) for groups in _LITERAL.findall(line))


def _words_in(literals: Sequence[str]) -> Iterator[str]:
    r"""Yield the words and signs of string constants and regular expressions.

    >>> list(_words_in([r"\bOR\s+\[", "a.b"]))
    ['OR', '+[', '+', '[', 'a', '.', 'b', '.', 'a.b']
    """
    for literal in literals:
        text = _PATTERN_SYNTAX.sub(" ", literal).replace("\\", "")
        yield from _WORD.findall(text)
        yield from re.findall(r"[^\w\s]", text)
        if text == literal and 0 < len(text) <= 24 and not text.isalnum():
            yield text


def _numbers_in(lines: Sequence[str]) -> Iterator[int]:
    for line in lines:
        yield from (int(text.replace("_", "")) for text in _NUMBER.findall(line))
