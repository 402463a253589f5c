"""Checks a history of registers for linearizability, and reduces it to a contradiction.

Every write has a value of its own. So a write with an unknown outcome either was read, and took
effect before that read ended, or it can be left out. No open operation slows down the search.
"""

from __future__ import annotations

import collections
import dataclasses
import itertools
import math
from collections.abc import Iterator, Sequence
from typing import Final

from detangle import lin

from fuzzfarm.targets.frontends.cluster.outcomes import Broken, Operation

PROMISE: Final = "linearizable"
NEVER_WRITTEN: Final = "a read returns a value that was never written"
REJECTED_WRITE: Final = "a read returns the value of a rejected write"
LOST_WRITE: Final = "an acknowledged write is lost"
STALE_READ: Final = "a read returns a stale value"
NO_ORDER: Final = "no order of the operations explains the reads"
_CLEAREST_FIRST: Final = (NEVER_WRITTEN, REJECTED_WRITE, STALE_READ, LOST_WRITE, NO_ORDER)
BUDGET: Final = 500_000
"""The number of search steps for one key after which a history is undecided."""


class OverBudget(Exception):
    """The search for a valid order took too many steps."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Value:
    """The write of one value and the reads that returned it. The initial value has no write."""

    write: Operation | None
    reads: Sequence[Operation]
    first: Operation | None
    """The successful operation that ended first, which proves that the value was set by then."""
    set_by_s: float
    held_until_s: float
    """The latest start of an operation, which proves that the value was current after that."""


def check(
    history: Sequence[Operation], settled_s: float = math.inf, budget: int = BUDGET
) -> Broken | None:
    """Return the clearest contradiction, or None if there is none. Raise OverBudget.

    An old value that is read after `settled_s`, when all nodes have caught up, is a lost write.
    """
    by_key = collections.defaultdict(list)
    for operation in sorted(history, key=lambda it: it.began_s):
        if operation.kind == "write" or operation.outcome == "ok":
            by_key[operation.key].append(operation)
    # A search that fails must try every order, so it first gets the few suspicious operations.
    suspects = [it for operations in by_key.values() for it in _suspects(operations, settled_s)]
    for suspect in sorted(suspects, key=lambda it: _CLEAREST_FIRST.index(it.summary)):
        if not is_linearizable(suspect.operations, budget):
            return suspect
    for key, operations in by_key.items():
        if not is_linearizable(operations, budget):
            return Broken(PROMISE, NO_ORDER, f"the key is {key}", tuple(operations))
    return None


def is_linearizable(operations: Sequence[Operation], budget: int = BUDGET) -> bool:
    """Return whether some order explains the operations on one key. Raise OverBudget."""
    spans = [
        (operation, operation.ended_s if operation.outcome == "ok" else value.set_by_s)
        for value in _values(operations)
        for operation in filter(None, (value.write, *value.reads))
    ]
    if any(ended_s < operation.began_s for operation, ended_s in spans):
        return False
    times = sorted({time_s for it, ended_s in spans for time_s in (it.began_s, ended_s)})
    ticks = {time_s: tick for tick, time_s in enumerate(times, 1)}
    calls = [
        lin.Operation(
            index,
            it.client,
            it.kind,
            it.value,
            ticks[it.began_s],
            it.began_s,
            output=it.value,
            status=lin.OK,
            ret=ticks[ended_s],
        )
        for index, (it, ended_s) in enumerate(spans)
    ]
    try:
        return lin.check(calls, lin.Register(), budget=budget).ok
    except RuntimeError as error:  # detangle raises this when the budget is used up
        raise OverBudget(str(error)) from None


def _values(operations: Sequence[Operation]) -> list[_Value]:
    """Return the values that the register certainly had, or that a read claims it had."""
    writes = {it.value: it for it in operations if it.kind == "write" and it.outcome != "rejected"}
    seen = collections.defaultdict(list)
    for operation in operations:
        if operation.outcome == "ok":
            seen[operation.value].append(operation)
    values = []
    for text, proofs in seen.items():
        write, reads = writes.get(text), [it for it in proofs if it.kind == "read"]
        first = None if text is None else min(proofs, key=lambda it: it.ended_s)
        held_until_s = max(it.began_s for it in filter(None, (write, *reads)))
        values.append(
            _Value(write, reads, first, first.ended_s if first else -math.inf, held_until_s)
        )
    return values


def _suspects(operations: Sequence[Operation], settled_s: float) -> Iterator[Broken]:
    """Yield at most one small contradiction of each kind among the operations on one key."""
    values = _values(operations)
    for value in values:
        read = value.first
        if read and (value.write is None or read.ended_s < value.write.began_s):
            rejected = [
                it for it in operations if it.outcome == "rejected" and it.value == read.value
            ]
            summary = REJECTED_WRITE if rejected else NEVER_WRITTEN
            yield _broken(summary, f"{read.node} returned {read.value!r:.80}", *rejected, read)
            return
    found: dict[str, Broken] = {}
    values.sort(key=lambda value: value.set_by_s)
    for index, old in enumerate(values):
        for new in itertools.islice(values, index + 1, None):
            if new.set_by_s >= old.held_until_s:
                break
            # Each of the two values was current after the other had been set.
            if old.set_by_s < new.held_until_s:
                broken = _contradiction(old, new, settled_s)
                best = found.setdefault(broken.summary, broken)
                if len(broken.operations) < len(best.operations):
                    found[broken.summary] = broken
    yield from found.values()


def _contradiction(old: _Value, new: _Value, settled_s: float) -> Broken:
    assert new.write is not None  # only the initial value has no write, and it is the oldest
    late = next(it for it in old.reads if it.began_s > new.set_by_s)
    newer = new.first
    if new.write.outcome == "ok" and new.write.ended_s < late.began_s:
        newer = new.write
    older = old.first
    if old.write and old.write.outcome == "ok" and old.write.ended_s < new.write.began_s:
        older = old.write
    operations = (old.write, older, new.write, newer, late)
    if old.set_by_s >= new.write.began_s:
        again = next(it for it in new.reads if it.began_s > old.set_by_s)
        detail = f"reads of {late.key} disagree about the order of two concurrent writes"
        return _broken(NO_ORDER, detail, *operations, again)
    is_lost = late.began_s >= settled_s and new.write.outcome == "ok"
    detail = (
        f"{late.node} returned {'no value' if late.value is None else repr(late.value)} for "
        f"{late.key}, {late.began_s - new.set_by_s:.3f} s after it was set to {new.write.value!r}"
    )
    return _broken(LOST_WRITE if is_lost else STALE_READ, detail, *operations)


def _broken(summary: str, detail: str, *operations: Operation | None) -> Broken:
    shown = sorted(dict.fromkeys(filter(None, operations)), key=lambda it: it.began_s)
    return Broken(PROMISE, summary, detail, tuple(shown))
