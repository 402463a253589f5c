"""Tests for parsing and writing message sequences."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.targets.kv.inputs import dialog
from fuzzfarm.targets.kv.inputs.commands import Command
from fuzzfarm.targets.kv.inputs.dialog import Send, Wait
from fuzzfarm.targets.kv.inputs.supported_commands import Repertoire

SENDS = st.builds(
    Send, st.lists(st.binary(max_size=8), min_size=1, max_size=4).map(tuple), st.integers(1, 3)
)
STEPS = SENDS | st.builds(Wait, st.integers(0, dialog.MAX_WAIT_MS))


@pytest.mark.integration
@given(st.lists(STEPS, max_size=dialog.MAX_WAITS))
def test_message_sequences_round_trip(steps: list[dialog.Step]) -> None:
    assert dialog.parse(dialog.write(steps)) == steps


@given(st.binary(max_size=60))
def test_any_bytes_can_be_parsed_and_split_into_lines(data: bytes) -> None:
    assert len(dialog.parse(data)) <= dialog.MAX_STEPS
    assert b"".join(dialog.lines(data)) == data


@pytest.mark.parametrize(
    ("line", "step"),
    [
        (b"SET s 1 PX 5", Send((b"SET", b"s", b"1", b"PX", b"5"))),
        (b' 2: GET "a\\x00b\\n\\""', Send((b"GET", b'a\0b\n"'), 2)),
        (b'GET "open', Send((b"GET", b"open"))),
        (b'GET ""', Send((b"GET", b""))),
        (b"~ 8", Wait(8)),
        (b"~9999", Wait(dialog.MAX_WAIT_MS)),
        (b'"2:" x', Send((b"2:", b"x"))),
    ],
)
def test_lines_are_parsed_into_steps(line: bytes, step: dialog.Step) -> None:
    assert dialog.parse(line) == [step]


def test_relative_times_become_timestamps_in_their_unit() -> None:
    words = [b"now+100s", b"now-500ms", b"nowhere", b"now+1h"]
    assert dialog.at(words, 1000.25) == [b"1100", b"999750", b"nowhere", b"now+1h"]


def test_the_numbers_of_steps_and_waits_are_limited() -> None:
    assert len(dialog.parse(b"PING\n" * 1000)) == dialog.MAX_STEPS
    assert len(dialog.parse(b"~ 40\n" * 1000)) == dialog.MAX_WAITS


def test_commands_that_fail_often_are_generated_less_often() -> None:
    """The weight never reaches zero, because another option of the command may have another bug."""
    known = Repertoire({})
    shares = []
    for _ in range(20):
        shares.append(known.interest("SORT"))
        known.reported["SORT"] += 1
    assert shares[0] == 1
    assert shares == sorted(shares, reverse=True)
    assert shares[-1] == 0.1
    assert known.interest("GET") == 1


def test_sort_belongs_to_the_groups_of_sortable_types() -> None:
    sort = Command((b"SORT",), "generic", ())
    known = Repertoire({"SORT": sort})
    having = [group for group in ("generic", "list", "set", "string") if known.of(group)]
    assert having == ["generic", "list", "set"]
