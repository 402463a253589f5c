"""Histories of operations on the user's runtime: text such as `deploy "a", "loop"` in each line."""

from __future__ import annotations

import random
import re
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.targets.functions import rows
from fuzzfarm.targets.functions.own import guests
from fuzzfarm.targets.functions.own.guests import Guest
from fuzzfarm.targets.functions.tokens import SERVICE
from fuzzfarm.targets.kit.histories import Format, number_from
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

NAMES: Final = ("a", "b", "ab")
WORDS: Final = ("alpha", "bravo", "delta")
SECRET: Final = "kQ7zXw2LpV9mRt4B"
KEYS: Final = ("API_KEY", "SECRET", "PASSWORD", "TOKEN")
SOURCES: Final = ("users", "orders", "users2")
USERS: Final = tuple(user or "" for user in rows.USERS)
TABLES: Final = ("t1", "t2")
MOST_KINDS: Final = 6
_REPEATS: Final = (1, 1, 1, 1, 2, 100, 1500)
_PLAIN: Final = tuple(guest for guest in Guest if guest not in (*guests.ENDLESS, *guests.HUNGRY))
_OF_ONE_NAME: Final = ("remove", "disable", "enable", "module_hash", "status", "records", "logs")


def _is_statement(sql: Any) -> bool:
    """Return whether a text can neither run forever nor make up the canary."""
    return (
        isinstance(sql, str) and sql.isascii() and not re.search(f"(?i)recurs|{rows.CANARY}", sql)
    )


_is_name: Final = NAMES.__contains__
_is_kind: Final = number_from(0, MOST_KINDS - 1)
_is_source: Final = SOURCES.__contains__
FORMAT: Final = Format(
    b"functions history 1",
    {
        "deploy": (_is_name, _PLAIN.__contains__),
        "deploy_with_limits": (_is_name, tuple(Guest).__contains__, guests.LIMITS_MB.__contains__),
        "deploy_with_secret": (_is_name, KEYS.__contains__),
        "deploy_with_trigger": (_is_name, _is_kind, _is_source),
        "invoke": (_is_name, (*WORDS, SECRET).__contains__, number_from(1, max(_REPEATS))),
        **dict.fromkeys(_OF_ONE_NAME, (_is_name,)),
        "names": (),
        "fire": (_is_kind, _is_source),
        "create": (TABLES.__contains__,),
        "query": (_is_statement, USERS.__contains__),
    },
    most_lines=30,
)


def _registry(draw: Draw) -> Iterator[Operation]:
    usual = (Guest.EMPTY, Guest.EMPTY, Guest.PANIC, draw.choice(_PLAIN))
    # A few kinds of calls in one history meet each other more often than all kinds would.
    kinds = ("deploy", "invoke", *(draw.choice((*_OF_ONE_NAME, "names")) for _ in range(3)))
    yield Operation("deploy", ("a", draw.choice(usual)))
    for _ in range(draw.integer(1, 10)):
        kind, name = draw.choice(kinds), draw.choice(("a", *NAMES))
        if kind == "deploy":
            yield Operation(kind, (name, draw.choice(usual)))
        elif kind == "invoke":
            yield _call(draw, name)
        else:
            yield Operation(kind, () if kind == "names" else (name,))


def _limits(draw: Draw) -> Iterator[Operation]:
    names = NAMES[: draw.integer(1, 2)]
    for name in names:
        guest = draw.choice((*guests.ENDLESS, *guests.HUNGRY * 3, Guest.GROWING, Guest.EMPTY))
        yield Operation("deploy_with_limits", (name, guest, draw.choice(guests.LIMITS_MB)))
    for name in (*names, names[0]):
        yield Operation("status", (name,)) if draw.chance(0.3) else _call(draw, name)
    yield Operation("records", (names[0],))


def _host_functions(draw: Draw) -> Iterator[Operation]:
    guest = draw.choice(tuple(guests.OF_USER))
    yield from (Operation("deploy", (name, guest)) for name in NAMES[:2])
    yield from (_call(draw, draw.choice(NAMES[:2])) for _ in range(draw.integer(1, 4)))
    yield Operation("logs", ("a",))


def _secrets(draw: Draw) -> Iterator[Operation]:
    yield Operation("deploy_with_secret", ("a", draw.choice(KEYS)))
    yield Operation("invoke", ("a", SECRET, draw.choice(_REPEATS)))
    yield Operation("logs", ("a",))


def _triggers(draw: Draw) -> Iterator[Operation]:
    kinds = [draw.integer(0, MOST_KINDS - 1) for _ in range(draw.integer(1, 2))]
    for name in NAMES[: draw.integer(1, 3)]:
        yield Operation("deploy_with_trigger", (name, draw.choice(kinds), draw.choice(SOURCES)))
    for _ in range(draw.integer(1, 4)):
        if draw.chance(0.3):
            yield Operation(draw.choice(("remove", "disable", "enable")), (draw.choice(NAMES),))
        yield Operation("fire", (draw.choice(kinds), draw.choice(SOURCES)))


def _rows(draw: Draw) -> Iterator[Operation]:
    yield from (Operation("create", (table,)) for table in TABLES)
    yield Operation("query", ("SELECT * FROM t1", draw.choice(("alice", SERVICE, *USERS))))
    for _ in range(draw.integer(1, 3)):
        sql = draw.choice(rows.HOSTILE) if draw.chance(0.4) else rows.statement(draw).decode()
        yield Operation("query", (sql, draw.choice([user for user in USERS if user != SERVICE])))


def _call(draw: Draw, name: str) -> Operation:
    return Operation("invoke", (name, draw.choice(WORDS), draw.choice(_REPEATS)))


_THEMES: Final = (*[_registry] * 3, _limits, _host_functions, _secrets, _triggers, _rows)


def build(draw: Draw) -> bytes:
    """Generate a history with one theme, so that an open bug of another theme does not end it."""
    return FORMAT.encode(draw.choice(_THEMES)(draw))


def mutate(data: bytes, max_size: int, rng: random.Random) -> bytes:
    """Return a new history, or the given one with some lines of a new one."""
    draw = drawing.from_random(rng)
    new = FORMAT.decode(build(draw))
    if draw.chance(0.3):
        old = FORMAT.decode(data)
        at = draw.integer(0, len(old))
        new = [*old[:at], *new[: draw.integer(1, 4)], *old[at + draw.integer(0, 1) :]]
    return FORMAT.encode(new)[:max_size]


def examples(check: str) -> list[bytes]:
    """Return the histories with which each run and each gate begins."""
    draw = drawing.from_random(random.Random(0))
    return [build(draw) for _ in range(100)] if check == "machine" else []


def _lines(data: bytes) -> list[bytes]:
    return data.splitlines(keepends=True)


GRAMMAR: Final = Grammar(build, tokens=_lines, change=mutate)
