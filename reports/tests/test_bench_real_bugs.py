"""`fuzz bench real-bugs`: its lists, the undoing of a fix, the outcomes, and one real bug."""

import dataclasses
import json
import os
import pathlib
import shutil
import subprocess

import pytest

from fuzzfarm.harness.tests.farm import Farm, download_settings
from fuzzfarm.reports.bench.real_bugs import catalog, outcomes, steps, table
from fuzzfarm.reports.bench.real_bugs.outcomes import Outcome
from fuzzfarm.reports.bench.real_bugs.releases import Cache, call
from fuzzfarm.reports.bench.real_bugs.steps import Checkout, Result, undone
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError

THIS = "crash-0a  new, confirmed (reproduced 1/1)\n  >>> parse('zero')\n"
OTHER = "crash-0b  new, confirmed (reproduced 1/1)\n  >>> parse('one')\n"
KNOWN = THIS.replace("new", "known")
CHANGED = "the contract of sql\n  parse('zero'): 1, and before: 0\n"


@pytest.mark.parametrize("name", catalog.SETS)
def test_every_list_is_valid(name: str) -> None:
    kind = catalog.Upgrade if name == "upgrades" else catalog.Bug
    assert all(isinstance(entry, kind) for entry in catalog.load(name))


def test_the_reporting_set_shares_only_the_documented_package_with_the_tuning_set() -> None:
    tuning, reporting = (
        {(bug.registry, bug.package) for bug in catalog.load(name)}
        for name in ("tuning", "reporting")
    )
    assert tuning & reporting == {("go", "github.com/DataDog/go-sqllexer")}


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        ('registry = "pypi"', 'registry = "cpan"', "a known `registry`"),
        ('project = "funcy"', 'project = "absent"', "projects/absent"),
        ("symptom = '", "symptom = '|", "demands some text"),
        ("symptom = '", "symptom = '(", "unterminated"),
        ("buggy =", "bugy =", "bugy"),
        ('name = "wsgidav-link"', 'name = "wsgidav-sibling"', "twice"),
    ],
)
def test_a_wrong_entry_is_rejected(
    tmp_path: pathlib.Path, old: str, new: str, problem: str
) -> None:
    file = tmp_path / "own.toml"
    file.write_text((catalog.LISTS / "tuning.toml").read_text().replace(old, new, 1))
    with pytest.raises(FarmError, match=problem):
        catalog.load(str(file))


def test_only_the_matching_hunks_are_undone() -> None:
    buggy, fixed = "a < b\nsame\nold name\nend\n", "a <= b\nsame\nnew name\nend\nguard\n"
    assert undone(buggy, fixed, "<=|guard") == "a < b\nsame\nnew name\nend\n"
    assert undone(buggy, fixed, "same") == fixed


def test_undoing_a_fix_changes_no_line_ending(tmp_path: pathlib.Path) -> None:
    (bug,) = catalog.load("tuning", ["funcy-refill"])
    for version, line in ((bug.buggy, b"pop"), (bug.fixed, b"popleft")):
        file = tmp_path / f"pypi-funcy-{version}/funcy/calc.py"
        file.parent.mkdir(parents=True)
        file.write_bytes(b"first\r\n" + line + b"\r\nlast\r\n")
    checkout = Checkout(bug, tmp_path / "project", Cache(tmp_path), "fuzz")
    checkout.create(bug.fixed)
    checkout.undo_fix(bug)
    assert git.output(checkout.folder, "diff", "--numstat").split() == ["1", "1", "funcy/calc.py"]
    with pytest.raises(FarmError, match="no hunk"):
        checkout.undo_fix(bug)


@pytest.mark.parametrize(
    ("exit_code", "output", "expected"),
    [
        (1, OTHER + THIS, Outcome.FAILED),
        (1, OTHER + KNOWN, Outcome.OTHER),
        (1, OTHER + CHANGED, Outcome.SHOWN),
        (0, CHANGED, Outcome.SHOWN),
        (0, THIS, Outcome.MISSED),
        (3, CHANGED, Outcome.NOT_TESTED),
        (None, THIS, Outcome.TIMED_OUT),
    ],
)
def test_a_gate_counts_only_for_this_bug(
    exit_code: int | None, output: str, expected: Outcome
) -> None:
    assert outcomes.of_gate("zero", exit_code, output) is expected


def test_a_symptom_matches_a_wrapped_call_but_not_two_calls() -> None:
    wrapped = f"  parse('zero', {'1' * 80},\n    'last'): 1\n  parse('next'): 2\n"
    assert outcomes.of_gate("zero.*last", 0, wrapped) is Outcome.SHOWN
    assert outcomes.of_gate("zero.*next", 0, wrapped) is Outcome.MISSED


def test_a_crash_that_the_fixed_release_has_too_does_not_count() -> None:
    assert outcomes.of_run("zero", 1, THIS, []) is Outcome.CRASH
    assert outcomes.of_run("zero", 1, THIS, ["crash-0a"]) is Outcome.MISSED
    assert outcomes.of_run("zero", 1, OTHER + CHANGED, []) is Outcome.DIFFERS


def test_red_upgrades_are_counted_by_verdict() -> None:
    plain = dataclasses.replace(catalog.load("upgrades")[0], verdict="", reason="")
    false = dataclasses.replace(plain, verdict="false", reason="Both answers are right.")
    results = [
        Result(plain, "gate", Outcome.RED, 30.0),
        Result(false, "gate", Outcome.RED, 2.0, 7.0),
        Result(false, "gate", Outcome.GREEN, 4.0),
    ]
    head, *_, total = table.by_target("gate", results)
    assert head.startswith("| gate | total | green | red: false | red: unlabelled | median")
    assert total == "| **all** | 3 | 1 | 1 | 1 | 4 | 30 | 7 |"


def test_a_measured_command_gets_nothing_of_this_installation(tmp_path, monkeypatch):
    for name in ("PYTHONPATH", "FUZZ_HOME", "GOFLAGS"):
        monkeypatch.setenv(name, name.lower())
    assert call(tmp_path, "sh", "-c", "echo $PYTHONPATH $FUZZ_HOME $GOFLAGS").strip() == "goflags"


@pytest.mark.parametrize(("tool", "code"), [("true", 0), ("false", 1)])
def test_a_log_that_cannot_be_written_does_not_change_a_build(tool, code):
    script = steps._TIMED_BUILD.format(tool=shutil.which(tool), log=f"{os.devnull}/builds.log")
    done = subprocess.run(["sh", "-c", script, "go", "build"], capture_output=True, check=False)
    assert (done.returncode, done.stderr) == (code, b"")


@pytest.mark.nightly
def test_a_real_bug_is_confirmed_and_noticed_by_the_gate(
    farm: Farm, tmp_path: pathlib.Path
) -> None:
    farm = dataclasses.replace(farm, variables=download_settings())
    words = ("servestatic-link", "--step", "confirm", "--step", "gate", "--output", str(tmp_path))
    first = farm.fuzz("bench", "real-bugs", *words)
    assert first.code == 0, first.stderr
    assert any(f"gate: {it}" in first.stderr for it in (Outcome.FAILED, Outcome.SHOWN))
    stored = tmp_path / "servestatic-link/gate.json"
    stored.write_text(json.dumps({**json.loads(stored.read_text()), "exit_code": None}))
    assert "gate: timed out" in farm.fuzz("bench", "real-bugs", *words).stderr
