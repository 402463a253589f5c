"""The status line shows the current phase, and never disturbs other output."""

import math
import os
import pty

import pytest

from fuzzfarm.targets.support import status_line
from fuzzfarm.targets.support.progress import PERCENT, Phase
from fuzzfarm.targets.support.status_line import Display


@pytest.mark.parametrize(
    ("limit_s", "count", "expected"),
    [
        (math.inf, (0, 0), "10 s so far"),
        (30, (1500, 0), "1,500 inputs, up to 20 s left"),
        (5, (0, 0), "10 s so far"),
        (math.inf, (25, 100), "25 of 100 inputs, about 30 s left"),
        (20, (25, 100), "25 of 100 inputs, up to 10 s left"),
        (3600, (1, 100), "1 of 100 inputs, up to 60 min left"),
        (math.inf, (100, 100), "100 of 100 inputs, 10 s so far"),
    ],
)
def test_a_phase_states_only_the_time_that_it_knows(limit_s, count, expected):
    assert Phase("reading", limit_s, "inputs", lambda: count).text(10) == f"reading: {expected}"


def test_work_without_a_unit_of_its_own_is_shown_as_a_share():
    phase = Phase("fuzzing", math.inf, PERCENT, lambda: (2999, 3000))
    assert phase.text(10) == "fuzzing: 99 %, about 1 s left"


def seconds_with_lines(monkeypatch, *, has_phase, other_output=()):
    reader, writer = os.pipe()
    display = Display(writer, 0)
    for second in range(30):
        monkeypatch.setattr(status_line, "phases", ["outer", second] if has_phase else [])
        if second in other_output:
            display.give_way(second)
        display.tick(second)
    os.close(writer)
    with os.fdopen(reader) as lines:
        return [int(word) for word in lines.read().split() if word.isdigit()]


def test_a_pipe_gets_a_line_at_the_start_and_after_each_silence(monkeypatch):
    assert seconds_with_lines(monkeypatch, has_phase=True) == [2, 13, 24]
    assert seconds_with_lines(monkeypatch, has_phase=True, other_output=(1, 10)) == [21]
    assert seconds_with_lines(monkeypatch, has_phase=False) == [11, 22]


def test_a_terminal_gets_one_line_that_other_output_erases(monkeypatch):
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr(status_line, "phases", ["x" * 200])
    reader, writer = pty.openpty()
    display = Display(writer, 0)
    display.tick(1)
    display.give_way(2, "a prompt: ")
    display.tick(9)
    os.write(writer, b"\n")
    with os.fdopen(reader, "rb") as terminal:
        assert terminal.readline() == b"\r\x1b[K" + b"x" * 79 + b"\r\x1b[K\r\n"
    os.close(writer)


def test_a_full_or_closed_pipe_does_not_stop_the_command():
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    os.write(writer, bytes(1 << 20))
    os.set_blocking(writer, True)
    display = Display(writer, 0)
    display.tick(60)
    assert not display.is_hidden
    os.close(reader)
    display.tick(120)
    assert display.is_hidden
    os.close(writer)
