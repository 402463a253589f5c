"""The check `concurrent` for the user's store, which two threads or tasks call at once."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable, Iterator
from typing import Final

from hypothesis import strategies as st

from fuzzfarm.targets.kit.life_cycle import Instance
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import burst_check
from fuzzfarm.targets.kit.races import check as races
from fuzzfarm.targets.kit.races.plans import (
    REOPEN,
    WAIT,
    Contest,
    Operations,
    Plan,
    for_threads,
    plans,
)
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.kv.checks.operation_table import (
    LATER,
    OF_WHOLE_STORE,
    STEPS,
    TABLE,
    Parameter,
    arguments_of,
    duration_of,
)
from fuzzfarm.targets.kv.subjects.shape import Calls, OwnStore

KEYS: Final = ("a", "b")
SHORT_S: Final = 2
LONG_S: Final = 60
MOST_FILLED: Final = 16
_FILL: Final = "fill"
_COMPARED: Final = frozenset(row.name for row in STEPS if Parameter.KEY in row.parameters) - {"ttl"}
"""The operations on one key. Few stores promise that a batch or a count sees a single moment."""


def _states(key: str) -> list[Operations]:
    """Return the calls after which a key is missing, lasts, will expire or has expired."""
    write = Operation("set", (key, "5", None))
    brief = (write, Operation("expire", (key, SHORT_S)))
    return [(), (write,), (*brief, Operation(WAIT, (SHORT_S,))), brief]


def _calls(key: str) -> list[Operation]:
    return [
        Operation("get", (key,)),
        Operation("set", (key, "1", None)),
        Operation("incr", (key, 1)),
        Operation("delete", (key,)),
        Operation("add", (key, "2", None)),
        Operation("contains", (key,)),
        Operation("pop", (key,)),
        Operation("expire", (key, LONG_S)),
        Operation("set", (key, "3", LONG_S)),
        Operation("ttl", (key,)),
    ]


def _later_calls(key: str) -> list[Operation]:
    """Return the calls that come last in each choice, so that stored plans keep their meaning."""
    return [Operation(row.name, (key,)) for row in LATER if row.is_plain]


def strategy() -> st.SearchStrategy[Plan]:
    """Return the strategy for plans, which mostly use one key. It is the same for all stores."""
    main_key, other_key = KEYS
    others = [*_states(other_key), (Operation(_FILL),), (), ()]
    before = st.tuples(st.sampled_from(_states(main_key)), st.sampled_from(others)).map(
        lambda states: (*states[0], *states[1])
    )
    of_several = [
        *map(Operation, OF_WHOLE_STORE),
        Operation("get_many", (KEYS,)),
        Operation("set_many", (((main_key, "4"),), None)),
        Operation("delete_many", ((main_key,),)),
    ]
    usual = st.sampled_from([*_calls(main_key), *_later_calls(main_key)])
    rare = st.sampled_from([*_calls(other_key), *of_several, *_later_calls(other_key)])
    kinds = (usual, usual, usual, rare)
    return plans(before, st.integers(0, len(kinds) - 1).flatmap(lambda index: kinds[index]))


def check(plan: Plan, subject: OwnStore) -> None:
    """Raise Violation if concurrent calls have an outcome that no serial order of them has."""
    if subject.is_program:
        chosen = for_threads(plan, _essential_plans())
        burst_check.check_plan(contest_of(subject), fitted(chosen, subject))
    else:
        races.check(contest_of(subject), fitted(plan, subject))


@functools.cache
def _essential_plans() -> list[Plan]:
    """Return a plan for each conditional write against itself, and against what it could undo."""
    key, other_key = KEYS
    missing, lasting, expired, expiring = _states(key)
    get, write, incr, delete, add, _, pop, expire, timed_write, _ = _calls(key)
    other_write = Operation("set", (other_key, "1", None))
    rows = [
        (missing, [(add, add), (incr, incr), (add, write), (add, delete), (write, other_write)]),
        (lasting, [(pop, pop), (delete, delete), (incr, incr), (write, get), (write, timed_write)]),
        (lasting, [(call, write) for call in (pop, delete, incr, expire)]),
        (lasting, [(expire, delete), (incr, delete), (incr, expire), (delete, other_write)]),
        (expired, [(add, add), (incr, incr), (get, write), (Operation("sweep"), write)]),
        (expiring, [(expire, write)]),
        ((*lasting, Operation(_FILL)), [(write, other_write), (get, other_write)]),
    ]
    return [Plan(state, (one,), (other,)) for state, pairs in rows for one, other in pairs]


def contest_of(subject: OwnStore) -> Contest:
    """Return the store as the subject of a race."""
    return Contest(
        code=subject.shape.code,
        is_asynchronous=subject.is_asynchronous,
        timeline=subject.timeline,
        open=functools.partial(_opened, subject),
        compared=_COMPARED,
        spelled=lambda operation: subject.shape.spelled(operation.name, *operation.arguments),
    )


def fitted(plan: Plan, subject: OwnStore) -> Plan:
    """Return a plan that has only the store's operations, and that ends by reading its state."""
    operations = subject.operations
    used = {argument for call in (*plan.first, *plan.second) for argument in call.arguments[:1]}
    if KEYS[1] in used:  # `clear` may remove the keys one by one
        operations -= {"clear"}
    plan = plan.mapped(functools.partial(_supported, subject, operations))
    reads = [Operation("get", (key,)) for key in KEYS]
    after = [*reads]
    if subject.features.persistent:
        if "commit" in operations:
            after.append(Operation("commit"))
        after += [Operation(REOPEN), *reads]
    if subject.shape.sets_deadlines:
        after += [Operation(WAIT, (2 * LONG_S,)), *reads]
    return dataclasses.replace(plan, after=tuple(after))


def _supported(
    subject: OwnStore, operations: frozenset[str], operation: Operation
) -> Iterator[Operation]:
    """Yield the operation, or those that come closest to it in a store that lacks it."""
    name = operation.name
    given = arguments_of(operation)
    features = subject.features
    key = given.get(Parameter.KEY, KEYS[0])
    if name == _FILL:  # a write of the other key then evicts the first
        count = features.capacity - 1 if features.capacity <= MOST_FILLED else 0
        yield from (Operation("set", (f"k{number}", "5", None)) for number in range(count))
    elif name == WAIT:
        seconds = SHORT_S if subject.shape.sets_deadlines else features.lifetime
        if seconds:
            yield Operation(WAIT, (seconds + 2 * max(features.precision, 1),))
    elif name == "set" or (name == "expire" and name not in operations):
        ttl = subject.fitted_ttl("set", duration_of(operation))
        yield Operation("set", (key, given.get(Parameter.VALUE, "5"), ttl))
    elif name in operations:
        yield operation
    else:
        substitute = next(other for other in TABLE[name].substitutes if other in operations)
        yield next(call for call in _calls(key) if call.name == substitute)


@dataclasses.dataclass(frozen=True, slots=True)
class _Store:
    """An open store, which two callers share."""

    calls: Calls

    @property
    def instance(self) -> Instance:
        return self.calls.instance

    def bound(self, operation: Operation) -> Callable[[], object]:
        return self.calls.bound(operation.name, *operation.arguments)

    def wait(self, seconds: float) -> None:
        self.calls.timeline.wait(seconds)


def _opened(subject: OwnStore, timeline: Timeline) -> _Store:
    calls = subject.shape.calls(timeline)
    if not subject.is_private:
        for key in KEYS:
            calls.delete(key)
    return _Store(calls)
