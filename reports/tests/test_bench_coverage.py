"""Branches of a corpus are counted for each side, of the named files only."""

from __future__ import annotations

import pathlib
import re

import pytest

from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.reports.bench.commands import coverage


@pytest.mark.integration
@pytest.mark.core
def test_each_side_has_its_branches_and_its_ratio(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    """The output has the file's branch counts and their ratio, and the exit code reflects both.

    The seeds count for fuzzfarm, so nothing here depends on how far a tool gets in its time.
    """
    pytest.importorskip("pymysql")
    monkeypatch.chdir(tmp_path)
    one_check = coverage.Case("mysql:packets@pymysql", "pymysql/protocol.py")
    monkeypatch.setattr(coverage, "CASES", (one_check,))
    code = exit_status.run(coverage.command, ["--seconds", "3"])
    lines = capsys.readouterr().out.splitlines()
    row = next(line for line in lines if line.startswith("pymysql/protocol.py"))
    figures = [float(number.replace(",", "")) for number in re.findall(r"[\d.,]+", row[20:])]
    everything, ours, plain, to_plain, seeded, to_seeded = figures
    assert 0 < ours <= everything
    assert to_plain == pytest.approx(ours / max(plain, 1), abs=0.006)
    assert to_seeded == pytest.approx(ours / max(seeded, 1), abs=0.006)
    assert code == (0 if ours / max(plain, 1) >= 1.3 else 1)


def test_unknown_cases_are_reported(tmp_path: pathlib.Path) -> None:
    """One line lists the valid choices."""
    farm = Farm(home=tmp_path / "home", project=tmp_path)
    done = farm.fuzz("bench", "coverage", "--only", "nothing")
    assert (done.code, "sql@sqlparse" in done.line) == (2, True)
