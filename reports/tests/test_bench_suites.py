"""`fuzz bench suites`: its faults, its table, its file of results, and runs of all tools."""

from __future__ import annotations

import ast
import inspect
import json
import os
import pathlib
import subprocess
import textwrap
from typing import Any

import pytest
from click.testing import CliRunner

from fuzzfarm.reports.bench.commands.suites import command
from fuzzfarm.reports.bench.suites import table
from fuzzfarm.reports.bench.suites.cases import CASES, HPACK, PYRSISTENT, SUITES, Suite
from fuzzfarm.reports.bench.suites.faults import survivors
from fuzzfarm.reports.bench.suites.installing import prepare
from fuzzfarm.reports.bench.suites.mutations import faults_in
from fuzzfarm.reports.bench.suites.results import Key, Results, Run
from fuzzfarm.reports.command import fuzz
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.tests.fizz import write_wheel

LIBRARY = """\
def is_low(number, limit):
    return number < limit
def is_high(number, limit):
    return number > limit
def is_same(number, other):
    return number <= other
def is_missing(number):
    return number is None
def unused(number):
    return number + 1
"""
HEAD = """\
import ctypes, fizz
from hypothesis import core, given, settings, strategies as st
settings.register_profile("own", database=None)  # `hypothesis fuzz` itself rejects this
settings.load_profile("own")
"""
RARE = """\
@st.composite
def numbers(draw):
    is_early = core.global_force_seed in (1, 2, 3, 1_000_001)  # the screening and the first run
    return draw(st.integers(1, 2 if is_early else 12))
@given(numbers())
def test_rare(number):
    assert fizz.is_same(number, number) and not fizz.is_missing(number)
    assert number != 11, "this fails without any fault"
    assert (fizz.is_low(number, 5), fizz.is_high(number, 7)) == (number < 5, number > 7)
"""
BROKEN = """\
@given(st.booleans())
def test_broken(flag):
    assert fizz.unused(flag) == 1
"""
FATAL = """\
@given(st.booleans())
def test_fatal(flag):
    ctypes.string_at(0)
"""


def bench(folder: pathlib.Path, *options: str, codes: tuple[int, ...] = (0,)) -> tuple[str, Any]:
    """Run the command as in CI, where Hypothesis ignores seeds. Return its output and results."""
    done = subprocess.run(
        fuzz("bench", "suites", "--seeds", "1", "--output", "out.json", "--home", "home", *options),
        cwd=folder,
        env={**os.environ, "CI": "true", "UV_FIND_LINKS": str(folder)},
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert done.returncode in codes, done.stdout + done.stderr
    return done.stdout, json.loads((folder / "out.json").read_bytes())


def suite(folder: pathlib.Path, tests: str) -> str:
    """Write the library and a file of tests with the same name, and return their option."""
    (folder / "fizz.py").write_text(HEAD + tests, encoding="utf-8")
    write_wheel(folder, "1.0+bench", LIBRARY)  # no public index can have a local version
    return "--suite=fizz.py=fizz==1.0+bench"


def key(tool: str, seed: int = 1) -> Key:
    return Key("rows", "digest", "3.11", 30.0, seed, tool)


def test_five_changes_in_three_packages() -> None:
    """These are minimums. Each changed suite also runs unchanged."""
    assert len(SUITES) >= 3
    assert len(CASES) >= 5
    assert {case.suite for case in CASES} == set(SUITES)
    assert all(case.plant.old != case.plant.new for case in CASES)


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("return 'é' < b", ["return ('é' <= b)"]),
        ("return a is None", ["return (not a)"]),
        ("return a[1:]", ["return a[(2):]", "return a[(0):]"]),
        ("if a or b: pass", ["if (False): pass", "if (b): pass", "if (a): pass"]),
        ("a.b = b.strip()", ["pass", "a.b = (b)"]),
        ("return min(a, key=b)", ["return (max(a, key=b))", "return (min(a))"]),
        ("raise ValueError(a + 1)", []),
        ("return f'{a + 1}'", []),
    ],
)
def test_a_fault_changes_one_line_of_a_function(line: str, expected: list[str]) -> None:
    faults = faults_in("a.py", f"LIMIT = 1\ndef f(a, b=2):\n    {line}\n")
    assert [fault.name for fault in faults] == [f"a.py:3: {text}" for text in expected]


@pytest.mark.integration
def test_the_faults_of_real_code_are_valid_python() -> None:
    source = inspect.getsource(textwrap.dedent) + inspect.getsource(json.loads)
    faults, lines = list(faults_in("a.py", source)), source.split("\n")
    assert len(faults) > 20
    for fault in faults:
        changed = "\n".join([*lines[: fault.line - 1], fault.new, *lines[fault.line :]])
        assert ast.dump(ast.parse(changed)) != ast.dump(ast.parse(source))


def test_the_table_compares_only_seeds_that_every_tool_ran() -> None:
    runs = {
        key("ours"): Run({"a": 10.0, "b": 10.1}, [], {"a": 5, "b": 6}, 30.0),
        key("pytest"): Run({"a": 1.0, "c": 9.0}, ["a"], {"a": 7}, 30.0),
        key("ours", 2): Run({"d": 1.0}, [], {"d": 1}, 30.0),
        key("pytest", 2): Run({}, [], {}, 1.0, "exited with code 2"),
    }
    left_out, _, row, _, *misses = table.lines(runs, 30.0)
    assert left_out == "rows, seed 2: left out, without a result of pytest"
    assert row.split() == ["rows", "3", "1", "1", "2", "11", "2", "2", "7"]
    assert misses == [
        "ours missed in rows: c (found by pytest 1/1)",
        "pytest missed in rows: b (found by ours 1/1)",
    ]


def test_the_table_of_a_set_has_every_find_and_the_speeds() -> None:
    runs = {
        key("ours"): Run({"a": 2.0}, [], {"a": 300}, 30.0),
        key("ours", 2): Run({"a": 4.0, "b": 9.0}, [], {"a": 900}, 30.0),
        key("other"): Run({}, [], {"a": 30}, 30.0),
        key("other", 2): Run({"a": 7.0}, [], {"a": 30}, 30.0),
    }
    assert [" ".join(line.split()) for line in table.lines(runs, 30.0, lists_finds=True)][2:] == [
        "total 1.5 1.5 1.5 600 0.5 0.5 30",
        "",
        "rows ours other",
        "a 2/2 at 3 s 1/2 at 7 s",
        "b 1/2 at 9 s -",
        "test cases per CPU second 20 1",
    ]


def test_two_commands_share_a_file_but_no_run(tmp_path: pathlib.Path) -> None:
    first, second = (Results(tmp_path / "out.json", tmp_path / "locks") for _ in range(2))
    run = Run({"a": 1.0}, ["a"], {"a": 2}, 30.0)
    with first.claim(key("ours"), 0) as is_first, second.claim(key("ours"), 0) as is_second:
        assert (is_first, is_second) == (True, False)
        second.update({key("pytest"): run})
        first.update({key("ours"): run})
    assert second.read() == {key("ours"): run, key("pytest"): run}


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["--only", "nosuch"], "choose from hpack_septet"),
        (["--seconds", "1"], "--seconds must be at least 5"),
        (["--faults", "3"], "add --suite"),
        (["--set", "tuning", "--faults", "3"], "without --faults"),
        (["--tool", "other"], "add --programs"),
        (["--programs", "."], "it has no `fuzz`"),
        (["--set", "report", "--set", "structures", "--only", "x"], "from report, cachetools=="),
        (["--suite", "rows==1"], "write FILE=REQUIREMENT"),
        (["--suite", "absent.py=rows"], "cannot read absent.py"),
        (["--suite", "other.json=rows=1"], "rows=1"),
        (["--output", "other.json", "--home", "home"], "choose another --output"),
    ],
)
def test_bad_options_are_named(
    arguments: list[str], expected: str, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "other.json").write_text('{"bench": "bugs"}', encoding="utf-8")
    done = CliRunner().invoke(command, arguments)
    assert isinstance(done.exception, FarmError)
    assert expected in str(done.exception)


@pytest.mark.integration
@pytest.mark.core
def test_two_faults_behind_one_assertion_are_found_and_a_real_bug_is_not_counted(
    tmp_path: pathlib.Path,
) -> None:
    """`is_same` loses its fault in the first run, and no input shows that of `is_missing`."""
    options = [suite(tmp_path, BROKEN + RARE), "--faults", "9", "--seconds", "10", "--tool=pytest"]
    output, saved = bench(tmp_path, *options)
    assert "3 of 4 faults survive one pytest run of the 1 passing tests" in output
    (run,) = saved["runs"]
    assert sorted(name.split(":")[1] for name in run["found"]) == ["2", "4"]
    assert list(run["cases"]) == ["test_suite.py::test_rare"]
    assert run["cpu_s"] >= 10
    assert bench(tmp_path, *options) == (output, saved), "a saved run is not repeated"


@pytest.mark.nightly
def test_a_deep_fault_survives_five_runs(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only the fourth and fifth runs show the faults of `is_low` and `is_high`."""
    write_wheel(tmp_path, "1.0+bench", LIBRARY)
    monkeypatch.setenv("UV_FIND_LINKS", str(tmp_path))
    source = (HEAD + RARE.replace("else 12", "else 10")).encode()
    deep = Suite("fizz==1.0+bench", "test_suite.py", source=source, needs_deep_faults=True)
    found = survivors(prepare(deep, tmp_path / "envs"), 9, 1, tmp_path)
    assert [fault.function for fault in found.faults] == ["is_missing"]


@pytest.mark.nightly
def test_every_tool_continues_after_a_fault(tmp_path: pathlib.Path) -> None:
    _, saved = bench(tmp_path, suite(tmp_path, RARE), "--faults", "9", "--seconds", "10")
    found = {run["tool"]: len(run["found"]) for run in saved["runs"]}
    assert found["pytest"] == found["hypofuzz"] == 2
    assert found["ours"] in (1, 2), "both faults take the same branches"


@pytest.mark.nightly
def test_every_tool_counts_rare_failures_and_fatal_signals(tmp_path: pathlib.Path) -> None:
    _, saved = bench(tmp_path, suite(tmp_path, FATAL + BROKEN + RARE), "--seconds", "12")
    runs = {run["tool"]: run for run in saved["runs"]}
    assert [len(run["found"]) for run in runs.values()] == [3, 3, 3], runs
    assert len(runs["pytest"]["in_first_run"]) == 2


@pytest.mark.nightly
def test_every_change_can_be_injected(tmp_path: pathlib.Path) -> None:
    """The released package contains the text that each change replaces."""
    for case in CASES:
        kept = prepare(case.suite, tmp_path, case.plant)
        assert (kept.sources / case.suite.tests).exists()
        if (fix := case.suite.fix) is not None:
            assert fix.new in (kept.sources / fix.file).read_text(encoding="utf-8")
        assert kept.python != prepare(case.suite, tmp_path).python


@pytest.mark.nightly
def test_a_suite_has_no_settings_of_the_project_around_it(tmp_path: pathlib.Path) -> None:
    """Environments lie inside a project, whose pytest options must not apply to the suite."""
    settings = '[tool.pytest.ini_options]\naddopts = "--unknown-here"\n'
    (tmp_path / "pyproject.toml").write_text(settings, encoding="utf-8")
    kept = prepare(PYRSISTENT, tmp_path / "envs")
    command = [kept.python, "-m", "pytest", "--collect-only", "-q", PYRSISTENT.tests]
    done = subprocess.run(command, cwd=kept.sources, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.nightly
def test_a_change_is_found_by_the_package_s_own_tests(tmp_path: pathlib.Path) -> None:
    """Unchanged, the suite runs to the end of its time and nothing fails."""
    output, saved = bench(tmp_path, "--seconds", "15", "--only", "hpack_septet", codes=(0, 1))
    assert f"{HPACK.package}, unchanged: 9 tests, 9 of them ran" in output
    (row,) = saved["rows"]
    assert row["sides"]["ours"][0]["seconds"] is not None
