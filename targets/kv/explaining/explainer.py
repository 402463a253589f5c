"""Assesses and explains the failures of the user's store. Those of servers keep their reports."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.operations import Log, Operation, can_replay
from fuzzfarm.targets.frontends.pyfunction.as_subject.spelling import Spelling
from fuzzfarm.targets.kv.checks import rules
from fuzzfarm.targets.kv.checks.machine.in_process import KEYS
from fuzzfarm.targets.kv.explaining.loops import folded, key_of, unfolded
from fuzzfarm.targets.kv.explaining.reducing import reduced
from fuzzfarm.targets.kv.explaining.writing import Writer
from fuzzfarm.targets.kv.subjects.code import OwnStore
from fuzzfarm.targets.toolkit.explanations import Assessment, Explainer, Explanation, FailedCase
from fuzzfarm.targets.toolkit.oracles import Violation

_CALLS: Final = {
    "delete": "a deletion",
    "expire": "a new deadline",
    "ttl": "a query for the time to live",
    "incr": "a counter",
}
_LONGEST_PLAIN: Final = 8


def assess(failed: FailedCase) -> Assessment | None:
    """Return the assessment for the user's store, which gets only small, valid calls."""
    return Assessment() if isinstance(failed.subject, OwnStore) else None


def explain(failed: FailedCase) -> Explanation | None:
    """Return the few calls that the failure needs."""
    subject, log, error = failed.subject, failed.attempt, failed.error
    if not isinstance(subject, OwnStore):
        return None
    function = Spelling.of(subject.shape.code).function
    if not isinstance(log, Log) or not log.operations:
        return Explanation(function=function)
    if can_replay(error):
        story, error = reduced(subject, log.operations, error)
    else:
        *earlier, last = log.operations
        useful = itertools.dropwhile(lambda it: it.name == "delete", earlier)  # the store is new
        story = folded([*(it for it in useful if it != Operation("wait", (0,))), last])
    expected, script = Writer(subject, story, error).write()
    return Explanation(
        function=function,
        summary=error.summary if isinstance(error, Violation) else "",
        expected=expected,
        needs=tuple(_needs([*unfolded(story)], error)) if can_replay(error) else (),
        script=script,
    )


def _needs(operations: Sequence[Operation], error: BaseException) -> Iterator[str]:
    """Yield all that a reduced story has, beyond writing a key and reading it."""
    yield from (_CALLS[name] for name, _ in operations if name in _CALLS)
    writes = [arguments for name, arguments in operations if name == "set"]
    if any(ttl is not None for _, _, ttl in writes):
        yield "a time to live"
    if any(name == "wait" for name, _ in operations):
        yield "time that passes"
    if isinstance(error, Violation) and error.rule in (rules.HAS_ROOM.name, rules.CAPACITY.name):
        return  # any keys and values fill a store
    keys = set(filter(None, map(key_of, operations)))
    if not keys <= set(KEYS):
        yield "a full store"
        return
    if len(keys) > 1:
        yield "a second key"
    if len(writes) > len({key for key, _, _ in writes}):
        yield "a second write of a key"
    for _, value, _ in writes:
        if not value:
            yield "an empty value"
        elif value == "0":
            yield "the value 0"
        elif len(value) > _LONGEST_PLAIN:
            yield "a long value"


EXPLAINER: Final = Explainer(assess, explain)
