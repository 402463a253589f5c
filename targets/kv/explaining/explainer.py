"""Explains the failures of the user's store. `servers` explains those of a server."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.races import burst_check
from fuzzfarm.targets.kit.races import explaining as races
from fuzzfarm.targets.kit.races.burst_oracle import Tally
from fuzzfarm.targets.kit.races.oracle import Race
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.kv.checks import rules
from fuzzfarm.targets.kv.checks.machine.in_process_data import KEYS, VALUES, is_usual
from fuzzfarm.targets.kv.checks.machine.in_process_judging import StoreLog, is_filling
from fuzzfarm.targets.kv.checks.machine.in_process_model import PLAIN_SIZE
from fuzzfarm.targets.kv.checks.operation_table import TABLE, WRITES, duration_of
from fuzzfarm.targets.kv.explaining import observing
from fuzzfarm.targets.kv.explaining.loops import folded, keys_of, unfolded, writes_of
from fuzzfarm.targets.kv.explaining.reducing import fails_alike, reduced
from fuzzfarm.targets.kv.explaining.scripting import StoreScript
from fuzzfarm.targets.kv.explaining.writing import Writer
from fuzzfarm.targets.kv.subjects.shape import OwnStore
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.same_failure import can_repeat

_CALLS: Final = {
    **{name: row.phrase for name, row in TABLE.items() if row.phrase},
    "clock_back": "a clock that goes back",
    "reopen": "a store that was closed and reopened",
    "reopen_unclosed": "a store that was reopened without being closed",
}
_LONGEST_PLAIN: Final = 8


def explain(failed: FailedCase) -> Explanation | None:
    """Return the few calls that the failure needs."""
    subject = failed.subject
    log = failed.attempt
    error = failed.error
    if not isinstance(subject, OwnStore):
        return None
    if isinstance(failed.facts, Race):
        return races.explain(failed.facts, functools.partial(StoreScript, subject))
    if isinstance(failed.facts, Tally):
        return burst_check.explain(failed.facts)
    function = Spelling(subject.shape.code).function
    if not isinstance(log, StoreLog) or not log.operations:
        return Explanation(function=function)
    if log.subject is not subject and not fails_alike(subject, log.operations, error):
        subject = log.subject
    needs: tuple[str, ...] = ()
    if can_repeat(error):
        story, error = reduced(subject, log.operations, error)
        needs = tuple(_needs([*unfolded(story)], error))
        if subject.is_small:
            needs += ("a small limit",)
    else:
        story = folded(_without_idle(log.operations))
    expected, script = Writer(subject, story, error).write()
    return Explanation(
        function=function,
        summary=error.symptom if isinstance(error, Violation) else "",
        expected=expected,
        needs=needs,
        script=script,
        replay=functools.partial(observing.replay, subject, [*unfolded(story)]),
    )


def _without_idle(operations: Sequence[Operation]) -> list[Operation]:
    """Leave out the deletions from a new store and the empty waits, which needs no replay."""
    *earlier, last = operations
    useful = itertools.dropwhile(lambda operation: operation.name == "delete", earlier)
    return [*(operation for operation in useful if operation != Operation("wait", (0,))), last]


def _needs(operations: Sequence[Operation], error: BaseException) -> Iterator[str]:
    """Yield all that a reduced story has, beyond writing a key and reading it."""
    yield from (_CALLS[name] for name, _ in operations if name in _CALLS)
    if not all(is_usual(duration_of(operation)) for operation in operations):
        yield "an unusual time to live"
    elif any(duration_of(operation) for operation in operations if operation.name in WRITES):
        yield "a time to live"
    if any(name == "wait" for name, _ in operations):
        yield "time that passes"
    if isinstance(error, Violation) and error.rule in (rules.HAS_ROOM.name, rules.CAPACITY.name):
        return  # any keys and values fill a store
    keys = {key for operation in operations for key in keys_of(operation)}
    if any(map(is_filling, keys)):
        yield "a full store"
        return
    if not keys <= set(KEYS):
        yield "an unusual key"
    if len(keys) > 1:
        yield "a second key"
    writes = [write for operation in operations for write in writes_of(operation)]
    if len(writes) > len(dict(writes)):
        yield "a second write of a key"
    yield from filter(None, (_kind_of(value) for _, value in writes))


def _kind_of(value: str) -> str:
    """Return the phrase for a value, which is empty for a plain one."""
    if not value:
        return "an empty value"
    if value == "0":
        return "the value 0"
    if len(value) > PLAIN_SIZE or (len(value) > _LONGEST_PLAIN and value.isalpha()):
        return "a long value"
    return "" if value in VALUES else "an unusual value"
