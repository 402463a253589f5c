"""Changes values of a TOML text by replacing as few characters as possible.

tomlkit is not used, because it is an optional subject whose version the user may pin.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support.toml_editing.spans import KeyPath, Layout, Span

_CLOSING_COMMENTS: Final = re.compile(r"(?:[ \t]*#.*\n)+(?=[ \t]*\n|\Z)")
"""Comments that end a section, unlike those that introduce the next one."""


class LayoutError(ValueError):
    """The text has a form in which an edit cannot be made."""


def written(value: object) -> str:
    """Return a value as TOML on one line."""
    if isinstance(value, Mapping):
        return "{ " + ", ".join(_pair((key,), item) for key, item in value.items()) + " }"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(map(written, value)) + "]"
    if isinstance(value, float):
        return repr(value)
    return json.dumps(value, ensure_ascii=False).replace("\x7f", r"\u007f")


def _dotted(path: KeyPath) -> str:
    keys = (key for key in path if isinstance(key, str))
    return ".".join(key if re.fullmatch(r"[\w-]+", key, re.ASCII) else written(key) for key in keys)


def _pair(path: KeyPath, value: object) -> str:
    return f"{_dotted(path)} = {written(value)}"


def _header(path: KeyPath) -> str:
    if isinstance(path[-1], int):
        return f"[[{_dotted(path)}]]"
    return f"[{_dotted(path)}]"


class Document:
    """A valid TOML text whose lines end with a line feed."""

    def __init__(self, text: str) -> None:
        if text and not text.endswith("\n"):
            text += "\n"
        self.text = text
        self.layout = Layout(self.text)

    def replace(self, path: KeyPath, value: object) -> None:
        """Replace an existing value."""
        span = self._value_at(path)
        self._splice(span.value_start, span.end, written(value))

    def make_table(self, path: KeyPath, key: str) -> None:
        """Turn a value into an inline table that has it under this key."""
        span = self._value_at(path)
        self._splice(span.value_start, span.end, f"{{ {key} = {self._source(span)} }}")

    def make_list(self, path: KeyPath) -> None:
        """Turn a value or a table into the only item of a list."""
        if self.layout.at(path) is None:  # dotted keys cannot name an item of a list
            self.make_sections(path, [path])
        span = self.layout.at(path)
        assert span is not None, "the table has a header now"
        self._splice(span.value_start, span.end, f"[{self._source(span)}]")

    def add(self, table: KeyPath, key: str, value: object) -> None:
        """Add a key after the others of a table, which is created if necessary."""
        members = self.layout.members(table)
        last = members[-1] if members else self.layout.at(table)
        if last is None:
            self._add_table(table, key, value)
        elif not members and not last.is_header:
            self._insert(last.value_start + 1, f" {_pair((key,), value)} ")
        else:
            pair = _pair((*table[len(last.container) :], key), value)
            if last.is_inline:
                self._insert(last.end, f", {pair}")
            else:
                self._insert(self._next_line(last.end), f"{self._before(last.start)}{pair}\n")

    def append(self, path: KeyPath, value: object) -> None:
        """Add an item to a list in brackets. It gets a line of its own if the last one has."""
        whole = self._value_at(path)
        items = self.layout.members(path)
        if not items:
            self._insert(whole.value_start + 1, written(value))
            return
        last = items[-1]
        indent = self._before(last.start)
        next_line = self._next_line(last.end)
        rest = self.text[last.end : next_line]
        if indent.strip() or whole.end < next_line:
            self._insert(last.end, f", {written(value)}")
        elif rest.lstrip().startswith(","):
            self._insert(next_line, f"{indent}{written(value)},\n")
        else:
            self._splice(last.end, next_line, f",{rest}{indent}{written(value)}\n")

    def add_section(self, path: KeyPath, key: str, value: object) -> None:
        """Add a table with a header and one key. A path with an index extends an array."""
        self._insert_section(path, f"{_header(path)}\n{_pair((key,), value)}\n")

    def make_sections(self, path: KeyPath, tables: Sequence[KeyPath]) -> None:
        """Give headers to the tables of a value, which are itself or its items.

        Each comment in, after or directly above the value stays with the key that it describes.
        """
        statements = [span for span in self.layout.below(path) if not span.is_inline]
        if not statements or any(span.is_header for span in statements):
            raise LayoutError(f"{_dotted(path)} cannot get a header")
        regions = [self._lines_with_comments(span) for span in statements]
        comments = [
            comment
            for comment in self.layout.comments
            if any(comment.start() in region for region in regions)
        ]
        sections = "\n".join(self._section(table, comments) for table in tables)
        sections += "".join(f"{comment[0]}\n" for comment in comments)
        for region in reversed(regions):
            self._splice(region.start, region.stop, "")
        self._insert_section(path, sections)

    def _section(self, table: KeyPath, comments: list[re.Match[str]]) -> str:
        """Return a table as a section, and remove the comments that it takes from the list."""
        lines = []
        for number, member in enumerate(self.layout.members(table)):
            line = f"{_dotted(member.path[len(table) :])} = {self._source(member)}"
            while comments and comments[0].start() < self._next_line(member.end):
                comment = comments[0]
                if comment.start() < member.start:
                    lines.append(comment[0])
                elif comment.start() >= member.end:
                    if self._is_in_later_value(comment.start(), table):
                        break
                    line += f"  {comment[0]}"
                comments.pop(0)
            if number == 0:
                lines.append(_header(table))
            lines.append(line)
        return "".join(f"{line}\n" for line in lines)

    def _is_in_later_value(self, position: int, table: KeyPath) -> bool:
        return any(span.start <= position < span.end for span in self.layout.members(table))

    def _add_table(self, table: KeyPath, key: str, value: object) -> None:
        ancestors = (self.layout.at(table[:length]) for length in range(1, len(table)))
        if any(span and not span.is_header for span in ancestors):
            # No header can extend an inline table.
            self.add(table[:-1], str(table[-1]), {key: value})
        else:
            self.add_section(table, key, value)

    def _insert_section(self, path: KeyPath, section: str) -> None:
        position = self._end_of_relatives(path)
        if position and not self.text.endswith("\n\n", 0, position):
            section = f"\n{section}"
        self._insert(position, section)

    def _end_of_relatives(self, path: KeyPath) -> int:
        """Return the end of the last section that shares most of a path, or else of the text."""
        for length in range(len(path), 1, -1):  # sharing only `tool` means nothing
            if related := [span for span in self.layout.below(path[:length]) if not span.is_inline]:
                section = related[-1].container
                end = max(span.end for span in self.layout.spans if span.container == section)
                comments = _CLOSING_COMMENTS.match(self.text, self._next_line(end))
                return comments.end() if comments else self._next_line(end)
        return len(self.text)

    def _lines_with_comments(self, span: Span) -> range:
        start = span.start - len(self._before(span.start))
        for comment in reversed(self.layout.comments):
            indent = self._before(comment.start())
            if comment.end() + 1 == start and not indent.strip():
                start = comment.start() - len(indent)
        return range(start, self._next_line(span.end))

    def _value_at(self, path: KeyPath) -> Span:
        span = self.layout.at(path)
        if span is None or span.is_header:
            raise LayoutError(f"{_dotted(path)} is not written as one value")
        return span

    def _source(self, span: Span) -> str:
        return self.text[span.value_start : span.end]

    def _before(self, position: int) -> str:
        """Return the part of a line that precedes a position."""
        return self.text[self.text.rfind("\n", 0, position) + 1 : position]

    def _next_line(self, position: int) -> int:
        return self.text.index("\n", position) + 1

    def _insert(self, position: int, text: str) -> None:
        self._splice(position, position, text)

    def _splice(self, start: int, end: int, text: str) -> None:
        self.text = self.text[:start] + text + self.text[end:]
        self.layout = Layout(self.text)
