"""`fuzz bench harnesses`: its CPU meter, its forks of atheris, its medians and the command."""

from __future__ import annotations

import dataclasses
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.bench.harnesses import (
    plain_atheris,
    results,
    summary,
    table,
    trials,
    variants,
)
from fuzzfarm.reports.bench.harnesses.results import (
    Report,
    Run,
    Settings,
    Side,
    Trial,
)
from fuzzfarm.reports.command import fuzz
from fuzzfarm.reports.tests.sample_harnesses import HARNESS, apart, files, harness
from fuzzfarm.targets.support.errors import FarmError

pytest.importorskip("atheris")

ORPHAN = """
import os, time
if os.fork() == 0:
    os.setsid()
    if os.fork() == 0:
        print("ready", os.getpid(), flush=True)
        while True:
            pass
    os._exit(0)
time.sleep(600)
"""
LATE = """
import time
began = time.time()
while time.process_time() < 0.8:
    pass
print("ready", began, flush=True)
"""


def settings(seconds: float = 1.0) -> Settings:
    return Settings("/harnesses", seconds, "warm", "3.11.0", "3.0.0")


def bench(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = fuzz("bench", "harnesses", *arguments)
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def meter_orphan(folder: Path) -> tuple[driver.Metered, list[bytes]]:
    lines: list[bytes] = []
    command = driver.Command(
        [sys.executable, "-c", ORPHAN], folder, os.environ, b"ready", reads_stdout=True
    )
    return driver.run(command, driver.in_total(0.4), lines.append), lines


@pytest.mark.integration
def test_the_meter_counts_and_ends_an_orphan_in_another_session(tmp_path: Path) -> None:
    ran, lines = apart(meter_orphan, tmp_path)
    assert ran.stopped
    assert 0.4 <= ran.cpu_s < 2
    assert ran.start_s <= ran.cpu_s
    assert not Path("/proc", lines[0].split()[1].decode()).exists()


@pytest.mark.integration
def test_the_meter_neither_counts_nor_ends_an_earlier_child(tmp_path: Path) -> None:
    """The referee of `fuzz bench bugs` keeps its replay processes while a baseline runs."""
    busy = driver.Command([sys.executable, "-c", "while True: pass"], tmp_path, os.environ)
    waiting = driver.Command(["sh", "-c", "sleep 1; echo last; echo"], tmp_path, os.environ)
    with driver.started(busy) as bystander:
        ran = driver.run(dataclasses.replace(waiting, reads_stdout=True), driver.in_total(60))
        assert bystander.poll() is None
    assert (ran.stopped, ran.exit_code, ran.last_line) == (False, 0, "last")
    assert ran.cpu_s < 0.1


def meter_late_line(folder: Path) -> driver.Metered:
    command = driver.Command(
        [sys.executable, "-c", LATE],
        folder,
        os.environ,
        b"ready",
        reads_stdout=True,
        ready_at=lambda line: float(line.split()[1]),
    )
    return driver.run(command, driver.after_start(5))


@pytest.mark.integration
def test_the_clock_starts_at_the_time_that_a_late_line_names(tmp_path: Path) -> None:
    ran = apart(meter_late_line, tmp_path)
    assert ran.start_s < 0.4
    assert ran.main_s == pytest.approx(ran.cpu_s - ran.start_s, abs=0.1)


@pytest.mark.integration
def test_atheris_continues_without_a_crashing_seed(tmp_path: Path) -> None:
    seeds = files(tmp_path / "seeds", b"index", b"fine")
    command = [str(harness(tmp_path))]
    output = apart(plain_atheris.run, command, seeds, 1, settings(1.5), tmp_path / "run")
    assert b"index" in {finding.path.read_bytes() for finding in output.findings}
    assert {b"index", b"fine"} & {path.read_bytes() for path in output.corpus} == {b"fine"}
    assert output.side.restarts >= 1
    assert output.side.cpu_s >= 1.5
    assert output.side.executions > 10


@pytest.mark.integration
def test_atheris_starts_up_once_and_outside_its_budget(tmp_path: Path) -> None:
    slow = (
        "import time\nopen('starts', 'a').write('x')\n"
        f"while time.process_time() < 1:\n    pass\n{HARNESS}"
    )
    seeds = files(tmp_path / "seeds", b"index", b"key1", b"abort")
    command = [str(harness(tmp_path, slow))]
    side = apart(plain_atheris.run, command, seeds, 1, settings(2), tmp_path / "run").side
    assert (tmp_path / "run" / "starts").read_text() == "x"
    assert side.restarts >= 3
    assert side.start_s >= 0.9
    assert 1.95 <= side.fuzzing_s < 2.9
    assert side.rate == side.executions / side.fuzzing_s


@pytest.mark.integration
def test_atheris_continues_after_a_crash_without_an_artifact(tmp_path: Path) -> None:
    command = [str(harness(tmp_path, HARNESS.replace("os.abort()", "os._exit(3)")))]
    seeds = files(tmp_path / "seeds", b"abort")
    side = apart(plain_atheris.run, command, seeds, 1, settings(2), tmp_path / "run").side
    assert side.restarts >= 1
    assert side.fuzzing_s >= 1.95


@pytest.mark.integration
def test_atheris_is_stopped_if_it_rejects_its_arguments(tmp_path: Path) -> None:
    command = [str(harness(tmp_path)), "-dict=absent"]
    side = apart(plain_atheris.run, command, [], 1, settings(), tmp_path / "run").side
    assert side.error
    assert not side.restarts


def test_variants_select_their_farm(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in (
        "a/fuzzfarm/__init__.py",
        "b/fuzzfarm/__init__.py",
        "v/pyvenv.cfg",
        "v/bin/python",
    ):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).touch()
    monkeypatch.setenv("PYTHONPATH", f"{tmp_path / 'a'}:/library")
    monkeypatch.setenv(variants.WITHOUT, "inherited")
    own, checkout, venv, reduced = variants.chosen([tmp_path / "b", tmp_path / "v"], ["y,x", "x,y"])
    assert variants.WITHOUT not in own.variables()
    assert checkout.variables()["PYTHONPATH"] == f"{tmp_path / 'b'}:/library"
    assert venv.variables()["PYTHONPATH"] == "/library"
    assert venv.python == str(tmp_path / "v" / "bin" / "python")
    assert (reduced.name, reduced.variables()[variants.WITHOUT]) == ("farm-without-x,y", "x,y")


def test_results_are_loaded_as_saved_unless_the_method_differs(tmp_path: Path) -> None:
    side = Side(cpu_s=2, executions=4, reports=(Report("leak", "title", True, "it grows"),))
    measured = {Run("a.py", 1, "atheris"): side, Run("b.py", 1, "farm-without-x"): side}
    path, values = tmp_path / "results.json", results.record(settings(), measured)
    results.save(path, values)
    assert results.load(path, settings()) == measured
    del values["settings"]["method"]
    results.save(path, values)
    with pytest.raises(FarmError, match="another method"):
        results.load(path, settings())


def reaching(branches: int | None, *crashes: str) -> Side:
    return Side(cpu_s=1, executions=10, branches=branches, crashes={name: name for name in crashes})


def printed(found: summary.Summary) -> str:
    return " ".join(" ".join(table.lines({results.FARM: found}, settings())).split())


def test_the_headline_has_only_harnesses_on_which_atheris_reaches_50_branches() -> None:
    found = summary.summarize(
        [
            Trial("below.py", 1, farm=reaching(490, "a", "b"), atheris=reaching(49)),
            Trial("exact.py", 1, farm=reaching(100, "a"), atheris=reaching(50)),
            Trial("lost.py", 1, farm=reaching(20), atheris=reaching(100, "a")),
            Trial("lucky.py", 1, farm=reaching(80), atheris=reaching(200)),
            Trial("lucky.py", 2, farm=reaching(80), atheris=reaching(10)),
            Trial("lucky.py", 3, farm=reaching(80), atheris=reaching(10)),
            Trial("unknown.py", 1, farm=reaching(80), atheris=reaching(None)),
        ]
    )
    assert found.headline.harnesses == ["exact.py", "lost.py"]
    assert found.headline.medians["branches"] == summary.Median(1.1, 2, 0.2, "lost.py")
    assert found.headline.crashes == {"farm": 1, "atheris": 1, "only_farm": 1, "only_atheris": 1}
    assert found.medians["branches"] == summary.Median(5, 4, 0.2, "lost.py")
    assert "outside the standard library 1.10 (2 of 5 harnesses)" in printed(found)
    assert "distinct crashes 1 (on all harnesses: 3)" in printed(found)


def test_small_harnesses_alone_give_no_headline() -> None:
    found = summary.summarize([Trial("small.py", 1, farm=reaching(16), atheris=reaching(1))])
    assert "outside the standard library - (0 of 1 harnesses)" in printed(found)


def test_missing_results_never_favour_the_farm() -> None:
    ours = Side(
        cpu_s=12,
        start_s=2,
        supervisor_s=1,
        executions=4000,
        branches=30,
        crashes={"a": "A", "b": "B"},
        reports=[Report("hang", "Hang", False, "it passes")],
    )
    theirs = Side(cpu_s=35, start_s=25, executions=1000, branches=20, crashes={"b": "B", "c": "C"})
    found = summary.summarize(
        [
            Trial("both.py", 1, ours, theirs),
            Trial("slow.py", 1, ours, Side(cpu_s=10)),
            Trial("refused.py", 1, Side(error="no module x"), theirs),
        ]
    )
    ratios = found.rows[0].ratios
    assert (ratios["rate"], ratios["running_rate"], ratios["branches"]) == (4, 4, 1.5)
    assert found.medians["rate"] == summary.Median(2, 2, 0, "refused.py")
    assert found.supervisor_share == 0.1
    assert found.reports["farm"]["hang"] == {"confirmed": 0, "false": 2}
    assert found.crashes == {"farm": 4, "atheris": 4, "only_farm": 3, "only_atheris": 3}
    lines = list(table.lines({"farm": found, "other": found}, settings()))
    assert "both.py: the farm missed C" in lines
    assert "both.py: other missed C" in lines
    assert "slow.py: atheris did not get to its first execution" in lines
    assert "refused.py: the farm cannot run it: no module x" in lines


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["absent"], "is not a folder"),
        (["empty"], "has no Python file"),
        (["fuzz", "--only", "other*"], "matches no harness"),
        (["fuzz", "--output", "fuzz/fuzz_one.py"], "add --resume"),
        (["fuzz", "--output", "fuzz/fuzz_one.py", "--resume"], "is not a results file"),
        (["fuzz", "--farm", "empty"], "is no checkout"),
        (["fuzz", "--without", "odd text;words"], "is no list of names"),
        (["fuzz", "--rerun", "farm"], "add --output"),
        (["fuzz", "--rerun", "other"], "matches no tool"),
    ],
)
def test_bad_input_gets_one_line(tmp_path: Path, arguments: list[str], message: str) -> None:
    harness(tmp_path / "fuzz")
    (tmp_path / "empty").mkdir()
    done = Farm(tmp_path / "home", tmp_path).fuzz("bench", "harnesses", *arguments)
    assert done.code == 2
    assert message in done.line


@pytest.mark.nightly
def test_the_command_compares_both_tools_and_resumes(tmp_path: Path) -> None:
    harness(tmp_path / "fuzz")
    harness(tmp_path / "fuzz", f"import not_installed\n{HARNESS}", "fuzz_broken.py")
    files(tmp_path / "fuzz" / "fuzz_one_seed_corpus", b"index", b"fine")
    arguments = ["fuzz", "--seconds", "4", "--output", "results.json", "--json", "--resume"]
    first = bench(tmp_path, *arguments, "--only", "fuzz_one.py")
    assert first.returncode == 0, first.stderr
    (trial,) = json.loads(first.stdout)["trials"]
    for tool in ("farm", "atheris"):
        assert trial[tool]["cpu_s"] - trial[tool]["start_s"] >= 3.9
        assert trial[tool]["executions"] > 100
        assert trial[tool]["branches"] >= 5
        assert any(title.startswith("IndexError") for title in trial[tool]["crashes"].values())
    broken, kept = json.loads(bench(tmp_path, *arguments).stdout)["trials"]
    assert kept == trial
    assert "not_installed" in broken["farm"]["error"]
    assert "not_installed" in broken["atheris"]["error"]
    assert "was measured with seconds = 4" in bench(tmp_path, *arguments, "--seconds", "5").stderr
    again = bench(
        tmp_path, *arguments, "--only", "fuzz_one.py", "--rerun", "farm", "--without", "sizes"
    )
    (rerun,) = json.loads(again.stdout)["trials"]
    assert rerun["atheris"] == trial["atheris"]
    assert rerun["farm"] != trial["farm"]
    assert 0 < rerun["farm"]["supervisor_s"] < 4
    assert list(rerun["variants"]) == ["farm-without-sizes"]


def test_the_same_seeds_include_those_in_the_tests_of_the_package(tmp_path, monkeypatch):
    files = {
        "source/pyproject.toml": "",
        "source/seeded_lib/__init__.py": "def parse(data): ...",
        "source/tests/test_it.py": "import seeded_lib\nseeded_lib.parse('from a test')",
        "fuzz/fuzz_it.py": "import atheris, seeded_lib\natheris.Setup([], seeded_lib.parse)",
        "fuzz/corpus/own": "own",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.syspath_prepend(tmp_path / "source")
    for harvests, expected in ((False, [b"own"]), (True, [b"own", b"from a test"])):
        folder = tmp_path / f"seeds-{harvests}"
        seeds, _ = trials._companions(tmp_path / "fuzz/fuzz_it.py", folder, harvests=harvests)
        assert [path.read_bytes() for path in seeds] == expected
