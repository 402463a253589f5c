"""Generates plans: a list of commands for each concurrent client, on one or two keys."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from hypothesis import strategies as st

KEYS: Final = (b"a", b"b")
MOST_CLIENTS: Final = 6
MOST_COMMANDS: Final = 8
Command = tuple[bytes, ...]
Plan = list[list[Command]]
"""The list of commands for each client."""
_VALUES: Final = st.sampled_from((b"1", b"2", b"3"))
_STRINGS: Final = (
    (b"SET", None),
    (b"GET",),
    (b"INCR",),
    (b"INCR",),
    (b"SETNX", None),
    (b"GETSET", None),
    (b"APPEND", None),
    (b"DEL",),
    (b"GETDEL",),
)
_SETS: Final = ((b"SADD", None), (b"SREM", None), (b"SISMEMBER", None), (b"SCARD",), (b"DEL",))
_LISTS: Final = ((b"RPUSH", None), (b"LPOP",), (b"LLEN",), (b"RPOP",), (b"LPUSH", None))
_HASHES: Final = ((b"HSET", b"f", None), (b"HGET", b"f"), (b"HDEL", b"f"), (b"HLEN",))
FAMILIES: Final = (_STRINGS, _STRINGS, _SETS, _LISTS, _HASHES)
"""Command templates without keys, grouped by data type. None is a placeholder for a value."""


@st.composite
def plans(draw: st.DrawFn) -> Plan:
    """Generate a plan whose clients all use one data type, which makes conflicts more likely."""
    family = draw(st.sampled_from(FAMILIES))
    forms = st.sampled_from(family)
    keys = st.sampled_from(KEYS[: draw(st.integers(1, 2))])

    def command() -> Command:
        name, *rest = draw(forms)
        assert name is not None  # a template starts with the command name
        words = [draw(_VALUES) if word is None else word for word in rest]
        return (name, draw(keys), *words)

    clients = draw(st.integers(2, MOST_CLIENTS))
    return [[command() for _ in range(draw(st.integers(1, MOST_COMMANDS)))] for _ in range(clients)]


def within(plan: Plan, takes: Callable[[Command], bool]) -> Plan:
    """Replace the commands that a store lacks with SET or GET, so that every plan tests it."""

    def simple(words: Command) -> Command:
        return (b"SET", words[1], words[-1]) if words[2:] else (b"GET", words[1])

    return [[words if takes(words) else simple(words) for words in own] for own in plan]


def strategy() -> st.SearchStrategy[Plan]:
    """Return the Hypothesis strategy of the `concurrent` check."""
    return plans()
