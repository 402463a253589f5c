"""Writes an input that a generator has made as its calls or values, and reads it again.

A line of the file is a call of the subject, or else a `Step` as JSON.
"""

from __future__ import annotations

import dataclasses
import json
from typing import Any

from fuzzfarm.harness.crashes import stored_meanings
from fuzzfarm.harness.failures import meaning as meanings
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value
from fuzzfarm.targets.toolkit import case_files


def is_generated(failure: Failure) -> bool:
    """Return whether the input of a failure comes from a kit, a `Machine` or a `Property`."""
    if failure.case is not None:
        return not failure.case.test
    meaning = failure.call.meaning if failure.call else None
    return meaning is not None and bool(meaning.generator)


def file_of(data: bytes, failure: Failure) -> bytes:
    """Return the content of the file for an input that has failed like this."""
    if not is_generated(failure):
        return bytes(data)
    return encoded(stored_meanings.input_of(data, failure))


def encoded(data: bytes) -> bytes:
    """Return the content of the file for a generated input, which needs its meaning."""
    meaning = meanings.meaning_of(data)
    if meaning is None or not (meaning.calls or meaning.steps):
        return bytes(data)
    lines = meaning.calls or [json.dumps(_record(step)) for step in meaning.steps]
    return case_files.encoded(lines, data)


def input_in(content: bytes, *, is_trusted: bool) -> bytes:
    """Return the input in a file with its meaning. A file of another format is its own input.

    A file that is not trusted loses the values whose rebuilding could run any code.
    Raise ValueError if a line is damaged.
    """
    file = case_files.decoded(content)
    if file is None:
        return content
    if not file.lines:
        raise ValueError("the test case has no steps")
    meaning = Meaning(choices=meanings.digest(file.decisions))
    if not file.lines[0].startswith("{"):
        return meanings.attached(
            file.decisions, dataclasses.replace(meaning, calls=tuple(file.lines))
        )
    meaning = dataclasses.replace(meaning, steps=tuple(map(_step, file.lines)))
    if not is_trusted:
        meaning = meaning.with_sources(stored_meanings.is_data)
    return meanings.attached(file.decisions, meaning)


def _record(item: Step | Value) -> dict[str, Any]:
    """Return the fields that differ from their defaults."""
    record = {}
    for field in dataclasses.fields(item):
        value = getattr(item, field.name)
        if value != field.default:
            is_nested = field.name in ("arguments", "draws")
            record[field.name] = [*map(_record, value)] if is_nested else value
    if isinstance(item, Value) and not item.is_guess and stored_meanings.is_data(item):
        record.pop("state", None)  # the source says it all, and may then be edited
    return record


def _step(line: str) -> Step:
    try:
        record = dataclasses.asdict(Step()) | json.loads(line)
        for name in ("arguments", "draws"):
            record[name] = [dataclasses.asdict(Value("")) | each for each in record[name]]
        return meanings.step_from(record)
    except (TypeError, ValueError, RecursionError):
        raise ValueError(f"the step {line[:60]!r} of the test case is damaged") from None
