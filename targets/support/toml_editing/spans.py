"""Finds where the headers, values and comments of a valid TOML text are, which `tomllib` omits."""

from __future__ import annotations

import collections
import dataclasses
import re
import tomllib
from typing import Final

KeyPath = tuple[str | int, ...]
"""The keys and list indexes that lead from the top of a document to a value."""

_STRING: Final = r""""(?:\\.|[^"\\])*"|'[^']*'"""
_LONG_STRING: Final = r'"""(?:\\.|[^\\])*?"{3,5}' + r"|'''.*?'{3,5}"
_KEY: Final = re.compile(rf"(?:{_STRING}|[\w. \t-])+")
_SCALAR: Final = re.compile(rf"{_LONG_STRING}|{_STRING}|[^,\]}}#\n]*[^,\]}}#\s]", re.DOTALL)
_GAP: Final = re.compile(r"(?:[\s,=]|#.*)*")
_COMMENT: Final = re.compile(r"#.*")
_OPENING: Final = re.compile(r"\[+")


@dataclasses.dataclass(frozen=True, slots=True)
class Span:
    """The position of a header, of a key with its value, or of an item of a list."""

    path: KeyPath
    container: KeyPath
    """The section, inline table or list in which it is written. A header is in its own section."""
    start: int
    value_start: int
    end: int
    is_header: bool = False
    is_inline: bool = False
    """Whether it is between brackets or braces."""


class Layout:
    """The spans and the comments of a text, in their order."""

    def __init__(self, text: str) -> None:
        self.spans: list[Span] = []
        self.comments: list[re.Match[str]] = []
        self._text = text
        self._position = 0
        self._lengths: collections.Counter[KeyPath] = collections.Counter()
        """The number of headers so far of each array of tables."""
        section: KeyPath = ()
        while character := self._next_character():
            if character == "[":
                section = self._header()
            else:
                self._value(section, is_inline=False)
        self.spans.sort(key=lambda span: span.start)

    def at(self, path: KeyPath) -> Span | None:
        """Return the span of a path. A table that is only implied by longer keys has none."""
        return next((span for span in self.spans if span.path == path), None)

    def below(self, path: KeyPath) -> list[Span]:
        """Return the spans of a path and of all that it contains."""
        return [span for span in self.spans if span.path[: len(path)] == path]

    def members(self, path: KeyPath) -> list[Span]:
        """Return the items of a list, or the pairs of a table without those of its sub-tables."""
        return [
            span for span in self.below(path) if len(span.container) <= len(path) < len(span.path)
        ]

    def _take(self, pattern: re.Pattern[str]) -> str:
        found = pattern.match(self._text, self._position)
        assert found is not None, "the text is valid TOML"
        self._position = found.end()
        return found[0]

    def _next_character(self) -> str:
        """Skip whitespace, separators and comments, and return the character after them."""
        start = self._position
        self._take(_GAP)
        self.comments += _COMMENT.finditer(self._text, start, self._position)
        return self._text[self._position : self._position + 1]

    def _keys(self) -> list[str]:
        keys = []
        table = tomllib.loads(f"{self._take(_KEY)} = {{}}")
        while table:
            key, table = table.popitem()
            keys.append(key)
        return keys

    def _header(self) -> KeyPath:
        start = self._position
        brackets = self._take(_OPENING)
        path: KeyPath = ()
        for key in self._keys():
            if path in self._lengths:
                path = (*path, self._lengths[path] - 1)
            path = (*path, key)
        if brackets == "[[":
            self._lengths[path] += 1
            path = (*path, self._lengths[path] - 1)
        self._position += len(brackets)
        self.spans.append(Span(path, path, start, start, self._position, is_header=True))
        return path

    def _value(self, container: KeyPath, index: int | None = None, *, is_inline: bool) -> None:
        """Read the item of a list that has this index, or else a key and its value."""
        start = self._position
        steps = self._keys() if index is None else (index,)
        path = (*container, *steps)
        opening = self._next_character()
        value_start = self._position
        if opening in "[{":
            self._position += 1
            count = 0
            while self._next_character() not in "]}":
                self._value(path, count if opening == "[" else None, is_inline=True)
                count += 1
            self._position += 1
        else:
            self._take(_SCALAR)
        span = Span(path, container, start, value_start, self._position, is_inline=is_inline)
        self.spans.append(span)
