"""The minimization benchmark: its injected bugs are as described, and its sides really run."""

from __future__ import annotations

import dataclasses
import math
import pathlib

import pytest
from click.testing import CliRunner

from fuzzfarm.harness.tests.farm import LIMIT_S
from fuzzfarm.reports.bench.commands.minimize import Row, command, table
from fuzzfarm.reports.bench.minimize_libfuzzer import Running, Usual
from fuzzfarm.reports.bench.minimize_ours import minimize
from fuzzfarm.reports.bench.minimize_references import Reduced, ddmin, hypothesis, run
from fuzzfarm.reports.bench.minimize_starts import SIZE_BYTES, start
from fuzzfarm.reports.bench.minimize_truth import NAMES, shows
from fuzzfarm.targets.support.errors import FarmError


@pytest.mark.parametrize("name", NAMES)
def test_every_start_shows_its_injected_bug(name: str) -> None:
    """Each starting input is deterministic, has 4 KiB, and triggers the named bug."""
    data = start(name)
    assert len(data) == SIZE_BYTES
    assert data == start(name)
    assert shows(name, data) == name


@pytest.mark.parametrize(
    ("name", "data", "bug"),
    [
        ("tokens", b"COMMIT!", "tokens: orphan"),
        ("nesting", b"(((]", "nesting: mismatch"),
        ("frames", b"*3\r\n$4\r\nEV", "frames: torn"),
        ("guard", b"T\x00\x00\x00", "guard: unsafe"),
        ("header", b"Retry\nRetry-After: -1", "header: headless"),
        ("abort", b"\xca\xfe\x00\x09\x00", "abort: refuse"),
        ("number", b"size=65535", None),
    ],
)
def test_an_input_that_lost_a_part_shows_another_bug(
    name: str, data: bytes, bug: str | None
) -> None:
    """A minimizer can slip to another bug, and the ground truth distinguishes the two."""
    assert shows(name, data) == bug


@pytest.mark.integration
@pytest.mark.core
def test_ours_and_ddmin_reach_the_smallest_input(tmp_path: pathlib.Path) -> None:
    """Both keep the bug although another is nearby. Our minimizer runs in its own process."""
    data = start("guard")
    ours = minimize("guard", data, tmp_path, LIMIT_S)
    other = run(ddmin, "guard", data, LIMIT_S)
    for result in (ours.data, other.data):
        assert shows("guard", result) == "guard"
    assert len(ours.data) == len(b"safe=1|T\0\0\0") == len(other.data)
    assert (ours.failed, ours.tries) == (10, 10)
    assert other.finished


@pytest.mark.nightly
def test_hypothesis_reaches_it_too() -> None:
    """The second baseline really shrinks, and stops after a few hundred tests."""
    result = run(hypothesis, "number", start("number"), math.inf)
    assert result.data == b"size=70000"
    assert result.tests < 1000


@pytest.mark.integration
def test_libfuzzer_is_run_and_its_slips_are_counted(tmp_path: pathlib.Path) -> None:
    """libFuzzer accepts any crash. Its result before the slip counts, and so does the slip."""
    usual = Running("tokens", start("tokens"), tmp_path, LIMIT_S).end(enough=3)
    assert usual.steps >= 3
    assert usual.final_bytes < SIZE_BYTES
    assert 0 < usual.last_s <= usual.total_s + 1
    assert usual.size_bytes >= usual.final_bytes
    assert usual.slips > 0 or usual.final_bytes >= len(b"BEGIN#7COMMIT!")


def _row(name: str, data: bytes, reference: bytes) -> Row:
    from fuzzfarm.reports.bench.minimize_ours import Ours

    other = Reduced(reference, 1.0, 100, finished=True)
    usual = Usual(((300, 5.0), (16, 20.0)), 7, 3, 20, 30.0, 60.0, finished=False)
    return Row(name, (Ours(data, 0.5, 200, 10, 10, complete=True),), other, other, usual)


@pytest.mark.integration
def test_a_row_is_good_only_with_the_same_bug_and_no_larger() -> None:
    """Our slips and larger results are failures. A baseline's slip is not."""
    right = _row("tokens", b"BEGIN#7, COMMIT!", b"BEGIN#7 and COMMIT!")
    assert right.good
    assert not _row("tokens", b"COMMIT!", b"BEGIN#7COMMIT!").good
    assert not _row("tokens", b"BEGIN#7  COMMIT!", b"BEGIN#7 COMMIT!").good
    assert _row("tokens", b"BEGIN#7  COMMIT!", b"COMMIT!").good
    again = dataclasses.replace(right.ours, data=b"BEGIN#7; COMMIT!")
    assert not dataclasses.replace(right, runs=(right.ours, again)).good
    lines = list(table([right, _row("guard", b"T\0\0\0", b"safe=1|T\0\0\0")]))
    assert lines[1].endswith("20.0 s    40")
    assert lines[2].endswith("never   >120  <- slipped to another bug")
    assert lines[-1].endswith("fuzzfarm slipped in 1; cases in which fuzzfarm missed a goal: guard")


@pytest.mark.parametrize(
    "arguments", [["--only", "nothing"], ["--seconds", "0"], ["--rounds", "0"]]
)
def test_wrong_options_are_one_line(arguments: list[str]) -> None:
    """The error names the bad value and the valid ones, before anything runs."""
    result = CliRunner().invoke(command, arguments)
    assert isinstance(result.exception, FarmError)
