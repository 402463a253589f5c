"""Parsing accepts only valid events. `reports/tests/test_round_trips.py` tests their readers."""

from __future__ import annotations

import json
import typing

import pytest

from fuzzfarm.harness.events.events import (
    KINDS,
    Envelope,
    Event,
    InputKept,
    Noticed,
    from_json,
    to_json,
)


def test_every_event_has_its_kind() -> None:
    """The union and the table of kinds list the same classes.

    None reuses a name of the envelope.
    """
    assert set(typing.get_args(Event)) == set(KINDS.values())
    for kind in KINDS.values():
        assert not {*kind._fields} & {"run", "time_s", "job", "event"}


GOOD = json.loads(to_json(Envelope("r", 1.0, None, Noticed("well"))))


@pytest.mark.parametrize(
    "line",
    [
        "",
        "{",
        "null",
        "7",
        "[]",
        "{}",
        to_json(Envelope("r", 1.0, "j", InputKept("ab", 2)))[:-5],
        json.dumps({**GOOD, "event": "Rained"}),
        json.dumps({**GOOD, "event": ["Noticed"]}),
        json.dumps({**GOOD, "colour": "red"}),
        json.dumps({**GOOD, "message": 7}),
        json.dumps({**GOOD, "time_s": float("nan")}),
        json.dumps({**GOOD, "job": ["mine"]}),
        json.dumps({name: value for name, value in GOOD.items() if name != "message"}),
        json.dumps({name: value for name, value in GOOD.items() if name != "run"}),
    ],
)
def test_an_invalid_event_is_a_value_error(line: str) -> None:
    """Truncated lines, other JSON and events of another version all raise the same error."""
    with pytest.raises(ValueError):
        from_json(line)
