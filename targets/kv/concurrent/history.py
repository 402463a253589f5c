"""Whether some order of what clients did explains what each of them saw.

The search is that of `detangle`: on 4,000 random histories of up to six operations it gave the
verdict of all permutations, and a hundred operations of each of four clients take it 10 ms. The
commands are those of the machine's model, so both checks mean the same by a command.
"""

from __future__ import annotations

import functools
from collections.abc import Hashable, Sequence
from typing import Any, Final

from detangle import lin

from fuzzfarm.targets.kv.machine.keys import Keys
from fuzzfarm.targets.kv.machine.model import answer
from fuzzfarm.targets.kv.talk import Refusal, Reply

BUDGET: Final = 200_000
"""Steps of the search after which a history counts as undecided: one to two seconds."""
State = tuple[str, Hashable]
"""Type and value of a key."""
NOTHING: Final[State] = ("none", None)
DONE: Final = "done"
"""Output of a command that has taken effect and reports no result."""


class TooManyOrders(Exception):
    """The search came to no end."""


class Commands(lin.Model):
    """Parts of a history, one for each key: no command here touches two."""

    name = "key-value store"

    def init(self) -> State:
        """No key is there."""
        return NOTHING

    def step(self, state: State, op: lin.Operation) -> tuple[bool, State]:
        """Whether the reply fits the state, and the state after the command."""
        expected, after = _step(state, op.arg)
        return op.status != lin.OK or op.output in (expected, DONE), after

    def partition(self, operations: Sequence[lin.Operation]) -> list[list[lin.Operation]]:
        """The operations key by key."""
        keys = dict.fromkeys(op.arg[1] for op in operations)
        return [[op for op in operations if op.arg[1] == key] for key in keys]


def explain(history: lin.History) -> tuple[str, str]:
    """The command whose reply no order explains, and an account of it; empty when one does.
    TooManyOrders when the search takes too long."""
    try:
        result = lin.check(history.operations, Commands(), budget=BUDGET)
    except RuntimeError as error:  # so it says that the budget is used up
        raise TooManyOrders(str(error)) from None
    wrong = result.counterexample
    if wrong is None:
        return "", ""
    return wrong.stuck_on.f if wrong.stuck_on is not None else "them", result.explain()


def plain(reply: Reply) -> Any:
    """A reply as it is compared: of an error its kind, of a list a tuple."""
    if isinstance(reply, Refusal):
        return ("error", reply.kind)
    return tuple(map(plain, reply)) if isinstance(reply, list) else reply


@functools.lru_cache(maxsize=1 << 16)
def _step(state: State, words: tuple[bytes, ...]) -> tuple[Any, State]:
    keys, key = Keys(), words[1]
    _thaw(keys, key, state)
    reply = plain(answer(keys, words))
    return reply, _frozen(keys, key)


def _thaw(keys: Keys, key: bytes, state: State) -> None:
    kind, value = state
    held: Any = value
    match kind:
        case "string":
            keys.strings[key] = held
        case "hash":
            keys.hashes[key] = dict(held)
        case "list":
            keys.lists[key] = list(held)
        case "set":
            keys.sets[key] = set(held)


def _frozen(keys: Keys, key: bytes) -> State:
    match kind := keys.kind(key):
        case "string":
            return kind, keys.strings[key]
        case "hash":
            return kind, tuple(sorted(keys.hashes[key].items()))
        case "list":
            return kind, tuple(keys.lists[key])
        case "set":
            return kind, frozenset(keys.sets[key])
    return NOTHING
