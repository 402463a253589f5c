"""Follows the items of a generated tuple by the variables into which a test unpacks them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.choices.meaning.digests import lines_of

_TARGETS: Final = r"\(?(\w+(?:, *\w+)+)\)?"


class Unpacking(NamedTuple):
    """A statement such as `a, b = pair`, or a loop such as `for a, b in pairs`."""

    names: tuple[str, ...] = ()
    is_loop: bool = False

    def reordered(self, value: Any, stored_names: Sequence[str]) -> Any:
        """Return a value that gives each variable the item that it had before."""
        if sorted(stored_names) != sorted(self.names) or tuple(stored_names) == self.names:
            return value
        if self.is_loop and type(value) in (list, tuple, set, frozenset):
            return type(value)(Unpacking(self.names).reordered(row, stored_names) for row in value)
        if type(value) is tuple and len(value) == len(self.names):
            return tuple(value[stored_names.index(name)] for name in self.names)
        return value


def unpacking_of(function: object, parameter: str) -> Unpacking:
    """Return the statement that unpacks a parameter, if the function has no other use for it."""
    code = getattr(function, "__code__", None)
    if code is None:
        return Unpacking()
    numbers = [line for *_, line in code.co_lines() if line and line > code.co_firstlineno]
    text = "".join(
        lines_of(code.co_filename)[min(numbers, default=1) - 1 : max(numbers, default=0)]
    )
    name = re.escape(parameter)
    found = re.search(
        rf"(?m)^\s*{_TARGETS} *= *{name} *(?:#|$)|\bfor {_TARGETS} in {name}[ :\])]", text
    )
    if found is None or len(re.findall(rf"(?<![.\w]){name}\b", text)) > 1:
        return Unpacking()
    return Unpacking(tuple(re.findall(r"\w+", found[1] or found[2])), is_loop=bool(found[2]))
