"""The operations of a store in this process. Samples, rules, programs and findings read this table.

A row is all that an operation needs if it is plain, which `StoreRow.is_plain` defines. Any other
also needs a step in `machine/in_process_steps.py`, and a sample in `subjects/method_samples.py`.
Add rows at the end of `LATER`, because stored test cases select rules and racing calls by position.
"""

from __future__ import annotations

import dataclasses
import enum
import functools
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.kit.operation_table import Request, Row
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.toolkit.program.operations import Kind


class Parameter(enum.StrEnum):
    """The kinds of argument, each with its name in messages."""

    KEY = "key"
    VALUE = "value"
    TTL = "ttl"
    """A time to live or None. It comes last, and a store need not take it."""
    SECONDS = "seconds"
    BY = "by"
    KEYS = "keys"
    PAIRS = "mapping"


class Result(enum.Enum):
    """The meanings of a result."""

    UNCHANGED = enum.auto()
    """The result needs no conversion, or has no meaning."""
    VALUE = enum.auto()
    """The value that the key has had, or None."""
    PRESENCE = enum.auto()
    """Whether the key has existed."""
    REPORT = enum.auto()
    """The same, but only in a store that has shown to report it."""
    OWN = enum.auto()
    """A method of `shape.Calls` with the operation's name converts it."""


@dataclasses.dataclass(frozen=True)
class StoreRow(Row):
    """The facts about one operation of a store."""

    parameters: tuple[Parameter, ...] = ()
    result: Result = Result.UNCHANGED
    _: dataclasses.KW_ONLY
    removes_key: bool = False
    ignores_deadlines: bool = False
    """Whether it has the same effect on a key that has expired, so that it needs no clock."""
    is_step: bool = True
    """Whether test cases choose it. Otherwise it is only a part of other steps, and no trait."""
    second_names: tuple[str, ...] = ()
    """The names under which a store may offer it a second time."""
    substitutes: tuple[str, ...] = ("incr", "add", "set")
    """The operations that take its place in a race if a store lacks it, in order of preference."""

    @functools.cached_property
    def is_plain(self) -> bool:
        """Whether it takes a key, gives its value or presence, and keeps or removes the key."""
        return self.parameters == _KEY and self.result is not Result.OWN

    @functools.cached_property
    def leading(self) -> tuple[Parameter, ...]:
        """The parameters that every store takes, and by position."""
        return tuple(parameter for parameter in self.parameters if parameter is not Parameter.TTL)

    @property
    def names(self) -> tuple[str, ...]:
        """All names that its method may have, beginning with the likeliest."""
        return (*self.sure_names, *self.guessed_names)

    @property
    def signature(self) -> str:
        """The name with the parameters, for a message."""
        return f"{self.name}({', '.join(self.leading)})"

    def with_arguments(self, values: Mapping[Parameter, object]) -> Operation:
        """Return the operation with the value for each of its parameters."""
        return Operation(self.name, tuple(values[parameter] for parameter in self.parameters))


_KEY: Final = (Parameter.KEY,)
_WRITE: Final = (Parameter.KEY, Parameter.VALUE, Parameter.TTL)
_CONTAINS: Final = ("__contains__", "has_key", "has", "exists", "contains")
_SENT_KEY: Final = {"key": Kind.TEXT}
_SENT_ENTRY: Final = {"key": Kind.TEXT, "value": Kind.BYTES}
_UNUSED_KEYS: Final = ("never-written",)
FORMER: Final = (
    StoreRow(
        "get",
        _KEY,
        Result.VALUE,
        sure_names=("get", "__getitem__"),
        second_names=("__getitem__",),
        request=Request(
            _SENT_KEY, "Return the value as bytes, or null.", null_samples=_UNUSED_KEYS
        ),
        is_required=True,
    ),
    StoreRow(
        "set",
        _WRITE,
        Result.OWN,
        sure_names=("set", "put", "__setitem__"),
        second_names=("__setitem__",),
        request=Request(_SENT_ENTRY, "Write a key that never expires."),
        is_required=True,
        ignores_deadlines=True,
    ),
    StoreRow(
        "delete",
        _KEY,
        Result.REPORT,
        sure_names=("delete", "remove", "__delitem__"),
        second_names=("__delitem__",),
        phrase="a deletion",
        request=Request(_SENT_KEY, "Remove a key. Return whether it existed, or always null."),
        is_required=True,
        removes_key=True,
        ignores_deadlines=True,
    ),
    StoreRow(
        "expire",
        (Parameter.KEY, Parameter.SECONDS),
        Result.REPORT,
        sure_names=("expire",),
        guessed_names=("touch", "set_ttl", "set_expiry"),
        phrase="a new deadline",
        request=Request(
            _SENT_KEY | {"ttl_ms": Kind.NUMBER}, "Move a key's deadline. Return whether it exists."
        ),
    ),
    StoreRow(
        "ttl",
        _KEY,
        Result.OWN,
        sure_names=("ttl", "get_ttl"),
        guessed_names=("get_expire", "time_to_live", "expires_in"),
        phrase="a query for the time to live",
        request=Request(_SENT_KEY, "Return the milliseconds that a key has left, or null."),
        substitutes=("expire", "get"),
    ),
    StoreRow(
        "incr",
        (Parameter.KEY, Parameter.BY),
        Result.OWN,
        sure_names=("incr", "increment"),
        guessed_names=("inc", "incrby", "incr_by", "add"),
        phrase="a counter",
        request=Request(_SENT_KEY | {"by": Kind.NUMBER}, "Add to a decimal value. Return the sum."),
    ),
)
"""The operations that the former machine has known, by their sure names."""
_REVISED: Final = (
    StoreRow(
        "add",
        _WRITE,
        Result.OWN,
        sure_names=("setnx", "set_if_absent", "put_if_absent"),
        guessed_names=("add", "setdefault"),
        phrase="a write of a missing key",
        request=Request(_SENT_ENTRY, "Write a key if it is missing. Return whether it was."),
    ),
    StoreRow(
        "contains",
        _KEY,
        Result.PRESENCE,
        sure_names=_CONTAINS,
        second_names=_CONTAINS,
        phrase="a query for a key",
        request=Request(_SENT_KEY, "Return whether a key exists."),
        substitutes=("get",),
    ),
    StoreRow(
        "pop",
        _KEY,
        Result.VALUE,
        sure_names=("pop", "getdel"),
        guessed_names=("take",),
        phrase="a deletion that returns the value",
        request=Request(
            _SENT_KEY, "Remove a key. Return its value, or null.", null_samples=_UNUSED_KEYS
        ),
        removes_key=True,
        substitutes=("delete",),
    ),
    StoreRow(
        "get_many",
        (Parameter.KEYS,),
        Result.OWN,
        sure_names=("get_many", "mget", "multi_get", "get_multi"),
        guessed_names=("get_dict",),
        phrase="a batch of reads",
    ),
    StoreRow(
        "set_many",
        (Parameter.PAIRS, Parameter.TTL),
        Result.OWN,
        sure_names=("set_many", "mset", "multi_set", "set_multi", "put_many"),
        guessed_names=("update",),
        phrase="a batch of writes",
        ignores_deadlines=True,
    ),
    StoreRow(
        "delete_many",
        (Parameter.KEYS,),
        sure_names=("delete_many", "multi_delete", "delete_multi", "remove_many"),
        phrase="a batch of deletions",
        ignores_deadlines=True,
        substitutes=("delete",),
    ),
    StoreRow(
        "length",
        sure_names=("__len__",),
        guessed_names=("size", "count", "length", "dbsize", "get_keys_count"),
        phrase="the length",
        request=Request({}, "Return the number of keys."),
    ),
    StoreRow(
        "keys",
        result=Result.OWN,
        sure_names=("keys", "iterkeys"),
        guessed_names=("__iter__", "__aiter__", "all", "getall"),
        second_names=("__iter__",),
        phrase="an iteration",
        request=Request({}, "Return a list of the keys, as texts."),
    ),
    StoreRow("values", (), Result.OWN, sure_names=("values",), phrase="an iteration"),
    StoreRow("items", (), Result.OWN, sure_names=("items",), phrase="an iteration"),
    StoreRow(
        "clear",
        sure_names=("clear",),
        guessed_names=("flushdb", "flush_all", "flush", "purge", "reset"),
        phrase="a removal of all keys",
        request=Request({}, "Remove all keys."),
        ignores_deadlines=True,
        substitutes=("delete",),
    ),
    StoreRow(
        "sweep",
        sure_names=(
            "sweep",
            *(f"{verb}_expired" for verb in ("delete", "remove", "purge", "evict", "clear")),
        ),
        guessed_names=("expire", "purge", "prune", "cleanup", "reap"),
        phrase="a removal of expired keys",
        request=Request({}, "Remove the keys that have expired."),
    ),
    StoreRow(
        "commit",
        sure_names=("commit", "save", "sync", "dump"),
        ignores_deadlines=True,
        is_step=False,
    ),
)
LATER: Final = (
    StoreRow(
        "peek",
        _KEY,
        Result.VALUE,
        guessed_names=("peek",),
        phrase="a read that does not count as a use",
        request=Request(
            _SENT_KEY,
            "Return the value like get, without renewing the key.",
            null_samples=_UNUSED_KEYS,
        ),
        substitutes=("get",),
    ),
)
"""The operations that are newer than the last revision of the machine."""
_ROWS: Final = (*FORMER, *_REVISED, *LATER)
TABLE: Final = {row.name: row for row in _ROWS}
STEPS: Final = tuple(row for row in _ROWS if row.is_step)
WRITES: Final = tuple(row.name for row in _ROWS if Parameter.TTL in row.parameters)
OF_WHOLE_STORE: Final = tuple(row.name for row in STEPS if not row.parameters)
"""The operations that reach keys which the caller does not name."""
LISTINGS: Final = ("keys", "values", "items")
GIVING_VALUES: Final = tuple(row.name for row in _ROWS if row.result is Result.VALUE)


def arguments_of(operation: Operation) -> dict[Parameter, Any]:
    """Return the arguments by their kinds. Steps such as `wait` have no row, and so have none."""
    row = TABLE.get(operation.name)
    return dict(zip(row.parameters, operation.arguments, strict=True)) if row else {}


def duration_of(operation: Operation) -> float | None:
    """Return the time to live that an operation gives a key, if it does."""
    given = arguments_of(operation)
    return given.get(Parameter.TTL, given.get(Parameter.SECONDS))
