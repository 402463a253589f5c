"""Lets a state machine store a test case as the calls that its subject has received.

Those keep their meaning if the machine's rules, Hypothesis or the subject's abilities change.
"""

from __future__ import annotations

import ast
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.support.errors import FarmError


class StoredCall(NamedTuple):
    """One call, whose arguments are literals."""

    name: str
    arguments: Sequence[Any]
    keywords: Mapping[str, Any]

    def __str__(self) -> str:
        keywords = (f"{name}={value!r}" for name, value in self.keywords.items())
        return f"{self.name}({', '.join((*map(repr, self.arguments), *keywords))})"


class Player(NamedTuple):
    """The two directions between a machine's test cases and lists of calls."""

    calls_in: Callable[[Any, Any], Sequence[StoredCall]]
    """Takes the subject and `attempts.latest()`. It returns no calls for a subject without them."""
    play: Callable[[Any, Sequence[StoredCall]], None]
    """Takes the subject and calls, and raises the failure. Raises UnfitCallError before it runs."""


class UnfitCallError(FarmError):
    """A stored call that the target or its subject does not have."""

    def __init__(self, call: object) -> None:
        super().__init__(f"the stored call {call!s:.80} cannot be made: correct it or restore it")


def parsed(line: str) -> StoredCall:
    """Return the call in a line. Raise UnfitCallError if it is none.

    >>> print(parsed('set("a", ttl=2)'))
    set('a', ttl=2)
    """
    try:
        match ast.parse(line, mode="eval").body:
            case ast.Call(ast.Name(name), arguments, keywords):
                named = {str(each.arg): ast.literal_eval(each.value) for each in keywords}
                return StoredCall(name, tuple(map(ast.literal_eval, arguments)), named)
    except (SyntaxError, ValueError, TypeError, RecursionError, MemoryError):
        pass
    raise UnfitCallError(line)
