"""Compares a function's description and call records with the model."""

from __future__ import annotations

import collections
import dataclasses
import time
from typing import Final

from fuzzfarm.targets.functions.machine.model import Call, Expected, Json, normalized
from fuzzfarm.targets.functions.runtime import Runtime
from fuzzfarm.targets.toolkit.oracles import Violation

LOOK_S: Final = 0.02
_FIELDS: Final = {
    "id",
    "function_id",
    "trigger",
    "status",
    "duration_ms",
    "memory_peak",
    "error_message",
    "user_id",
    "timestamp",
    "logs",
}


def require_same(what: str, found: object, expected: object, *, key: str | None = None) -> None:
    """Raise a violation named by `what` if the values differ. `key` replaces it in the crash ID."""
    if found != expected:
        raise Violation(
            f"machine: {what}", key=f"machine: {key or what}", expected=expected, actual=found
        )


def require_function(runtime: Runtime, name: str, expected: Expected | None) -> None:
    """Raise a violation unless the function's description and call records match the model.

    If `expected` is None, the function must not exist.
    """
    response = runtime.ask("GET", runtime.named(name))
    if expected is None:
        response.expect(
            404,
            "machine: fetching an unknown function",
            key="machine: a function that is not there",
        )
        return
    shown = response.expect(
        200, "machine: fetching a deployed function", key="machine: a function that is there"
    )
    for field, value in expected.shown(runtime).items():
        require_same(f"a function has another {field}", shown.get(field), value)
    records = runtime.records(name)
    for _ in range(round(runtime.patience_s / LOOK_S)):
        if len(records) >= len(expected.calls):
            break
        time.sleep(LOOK_S)
        records = runtime.records(name)
    found = collections.Counter(_call(record, expected) for record in records)
    require_same("records share an id", len({record["id"] for record in records}), len(records))
    wanted = collections.Counter(expected.calls)
    surplus, missing = [*(found - wanted)], [*(wanted - found)]
    if surplus and missing:
        for field in dataclasses.asdict(missing[0]):
            both = (getattr(calls[0], field) for calls in (surplus, missing))
            require_same(
                f"a call record has the wrong {field}", *both, key=f"a record has another {field}"
            )
    for calls, what in ((surplus, "is recorded that was not due"), (missing, "has no record")):
        if calls:
            wrong = "is recorded unexpectedly" if calls is surplus else "has no record"
            raise Violation(
                f"machine: a call with the trigger {calls[0].trigger} {wrong}",
                str(calls[0]),
                key=f"machine: a call by {calls[0].trigger} {what}",
            )


def _call(record: Json, function: Expected) -> Call:
    require_same("a record lacks fields", sorted(_FIELDS - record.keys()), [])
    status = record["status"]
    require_same(
        "a call record has the wrong function_id",
        record["function_id"],
        function.id,
        key="a record is of another function",
    )
    require_same(
        "error_message must be set exactly if the call failed",
        bool(record["error_message"]),
        status != "success",
        key="only failures have a message",
    )
    least = 1 if status == "success" else 0
    require_same("a peak of memory is wrong", least <= record["memory_peak"] <= 64 << 20, True)
    logs = tuple(normalized(line["message"]) for line in record["logs"])
    took_s = int(record["duration_ms"] // 1000) if status == "timeout" else None
    return Call(record["trigger"], status, record["user_id"], logs, took_s)
