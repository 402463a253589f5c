"""`fuzz bench suites`: the changes match their cases, and all processes' CPU time counts."""

from __future__ import annotations

import json
import pathlib
import subprocess
import sys

import pytest
from click.testing import CliRunner

from fuzzfarm.reports.bench.choices.race import Result
from fuzzfarm.reports.bench.commands.suites import command
from fuzzfarm.reports.bench.suites import race
from fuzzfarm.reports.bench.suites.cases import CASES, HPACK, PYRSISTENT, SUITES, Suite
from fuzzfarm.targets.support.errors import FarmError

BURN = "import time\nwhile time.process_time() < 0.4: pass\n"


def place(folder: pathlib.Path) -> race.UnpackedSuite:
    """Return a suite that runs with this interpreter in its own folder."""
    return race.UnpackedSuite(folder, pathlib.Path(sys.executable))


def test_five_changes_in_three_packages() -> None:
    """These are minimums. Each changed suite also runs unchanged."""
    assert len(SUITES) >= 3
    assert len(CASES) >= 5
    assert {case.suite for case in CASES} == set(SUITES)
    assert all(case.plant.old != case.plant.new for case in CASES)


def test_cpu_time_of_descendants_counts(tmp_path: pathlib.Path) -> None:
    """A child counts whether it is waited for or left running."""
    (tmp_path / "burn.py").write_text(BURN, encoding="utf-8")
    script = (
        "import subprocess, sys\n"
        "subprocess.run([sys.executable, 'burn.py'])\n"
        "subprocess.Popen([sys.executable, 'burn.py'], process_group=0).wait()\n"
    )
    suite = Suite("none==1", "")
    with race.Session([sys.executable, "-c", script], suite, place(tmp_path)) as run:
        assert run.wait(30.0, 30.0) == 0
        assert 0.8 <= run.cpu_s() < 5


def test_a_command_that_exceeds_its_limit_is_ended(tmp_path: pathlib.Path) -> None:
    """None of its processes survives."""
    suite = Suite("none==1", "")
    with race.Session([sys.executable, "-c", "while True: pass"], suite, place(tmp_path)) as run:
        pid = run._child.pid
        assert run.wait(0.3, 30.0) is None
    assert not pathlib.Path(f"/proc/{pid}").exists()


@pytest.mark.integration
def test_pytest_is_run_again_until_it_fails(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each run has another seed, even in CI. A run draws two values, and the fourth one fails."""
    monkeypatch.setenv("CI", "true")
    monkeypatch.setenv("GITHUB_ACTIONS", "true")
    (tmp_path / "test_it.py").write_text(
        "import os\n"
        "from hypothesis import given, settings, strategies as st\n"
        "@settings(max_examples=2, database=None)\n"
        "@given(st.uuids())\n"
        "def test_it(value):\n"
        "    os.makedirs(f'drawn/{value}', exist_ok=True)\n"
        "    assert len(os.listdir('drawn')) <= 3\n",
        encoding="utf-8",
    )
    suite = Suite("none==1", "test_it.py")
    found = race.pytest(suite, place(tmp_path), 40.0, 1)
    assert found.seconds is not None, found
    assert found.executions > 1
    (tmp_path / "test_it.py").write_text("def test_it(): pass\n", encoding="utf-8")
    none: Result = race.pytest(suite, place(tmp_path), 20.0, 1)
    assert none.seconds is None
    assert "pytest exited with 5" in none.note


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["--only", "nosuch"], "choose from hpack_septet"),
        (["--seconds", "1"], "--seconds must be at least 5"),
    ],
)
def test_bad_options_are_named(arguments: list[str], expected: str) -> None:
    """One line lists the valid choices."""
    done = CliRunner().invoke(command, arguments)
    assert isinstance(done.exception, FarmError)
    assert expected in str(done.exception)


@pytest.mark.nightly
def test_every_change_can_be_injected(tmp_path: pathlib.Path) -> None:
    """The released package contains the text that each change replaces."""
    for case in CASES:
        kept = race.prepare(case.suite, case, tmp_path)
        assert (kept.sources / case.suite.tests).exists()
        if (mended := case.suite.mended) is not None:
            assert mended.new in (kept.sources / mended.file).read_text(encoding="utf-8")
        assert kept.python != race.prepare(case.suite, None, tmp_path).python


@pytest.mark.nightly
def test_a_suite_has_no_settings_of_the_project_around_it(tmp_path: pathlib.Path) -> None:
    """Environments lie inside a project, whose pytest options must not apply to the suite."""
    settings = '[tool.pytest.ini_options]\naddopts = "--unknown-here"\n'
    (tmp_path / "pyproject.toml").write_text(settings, encoding="utf-8")
    kept = race.prepare(PYRSISTENT, None, tmp_path / "envs")
    command = [str(kept.python), "-m", "pytest", "--collect-only", "-q", PYRSISTENT.tests]
    done = subprocess.run(command, cwd=kept.sources, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


@pytest.mark.nightly
def test_a_change_is_found_by_the_package_s_own_tests(tmp_path: pathlib.Path) -> None:
    """Unchanged, the suite runs to the end of its time and nothing fails."""
    output = tmp_path / "results.json"
    arguments = ["--seconds", "15", "--seeds", "1", "--only", "hpack_septet"]
    done = CliRunner().invoke(
        command, [*arguments, "--home", str(tmp_path / "home"), "--output", str(output)]
    )
    assert done.exception is None or isinstance(done.exception, SystemExit), done.exception
    assert f"{HPACK.package}, unchanged: 9 tests, 9 of them ran" in done.output
    (row,) = json.loads(output.read_text(encoding="utf-8"))["rows"]
    assert row["sides"]["ours"][0]["seconds"] is not None
