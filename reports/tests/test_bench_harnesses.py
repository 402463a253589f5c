"""`fuzz bench harnesses`: its CPU meter, its referee, its medians and the whole command."""

from __future__ import annotations

import concurrent.futures
import json
import multiprocessing
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from fuzzfarm.reports.bench.harnesses import metering, plain_atheris, summary, table, trials
from fuzzfarm.reports.bench.harnesses.results import Output, Settings, Side, Trial
from fuzzfarm.reports.command import fuzz

pytest.importorskip("atheris")

HARNESS = """
import os, sys
import atheris

@atheris.instrument_func
def one(data):
    if data == b"index":
        [][0]
    if data.startswith(b"key"):
        {}[data]
    if data == b"abort":
        os.abort()
    if data == b"fine":
        return

atheris.Setup(sys.argv, one)
atheris.Fuzz()
"""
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


def settings(seconds: float = 1.0, *, free_start: bool = False) -> Settings:
    return Settings("/harnesses", seconds, "warm", free_start, "3.11.0", "3.0.0")


def apart(function: Callable[..., Any], *arguments: Any) -> Any:
    """Call a function in a process without other children, which the meter requires."""
    context = multiprocessing.get_context("fork")
    with concurrent.futures.ProcessPoolExecutor(1, context) as pool:
        return pool.submit(function, *arguments).result()


def files(folder: Path, *contents: bytes) -> list[Path]:
    folder.mkdir(parents=True)
    paths = [folder / str(number) for number in range(len(contents))]
    for path, data in zip(paths, contents, strict=True):
        path.write_bytes(data)
    return paths


def harness(folder: Path, text: str = HARNESS, name: str = "fuzz_one.py") -> Path:
    folder.mkdir(exist_ok=True)
    (folder / name).write_text(text)
    return folder / name


def bench(folder: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    command = fuzz("bench", "harnesses", *arguments)
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def meter_orphan(folder: Path) -> tuple[metering.Metered, list[bytes]]:
    lines: list[bytes] = []
    command = metering.Command(
        [sys.executable, "-c", ORPHAN], folder, os.environ, b"ready", reads_stdout=True
    )
    return metering.run(command, lambda _: 0.4, lines.append), lines


def test_the_meter_counts_and_ends_an_orphan_in_another_session(tmp_path: Path) -> None:
    ran, lines = apart(meter_orphan, tmp_path)
    assert ran.stopped
    assert 0.4 <= ran.cpu_s < 2
    assert ran.start_s <= ran.cpu_s
    assert not Path("/proc", lines[0].split()[1].decode()).exists()


def test_the_referee_counts_branches_and_groups_crashes(tmp_path: Path) -> None:
    path = harness(tmp_path)
    crashes = files(tmp_path / "crashes", b"index", b"key1", b"key2", b"abort", b"passes")
    full = Output(Side(executions=1), files(tmp_path / "corpus", b"fine"), crashes)
    judged = apart(trials.judged, path, full, [], tmp_path / "full")
    bare = apart(trials.judged, path, Output(Side(executions=1)), [], tmp_path / "bare")
    assert (bare.branches, judged.branches) == (4, 5)
    titles = sorted(title.split()[0] for title in judged.crashes.values())
    assert titles == ["Aborted", "IndexError", "KeyError"]
    assert judged.unconfirmed == 1


def test_the_referee_counts_installed_packages_and_the_standard_library(tmp_path: Path) -> None:
    text = (
        "import atheris, shlex\nfrom packaging.requirements import Requirement\n"
        "atheris.Setup([], lambda data: Requirement(*shlex.split(data.decode())))\natheris.Fuzz()"
    )
    output = Output(Side(executions=1), files(tmp_path / "corpus", b"a[b]>=1"))
    judged = apart(trials.judged, harness(tmp_path, text), output, [], tmp_path / "referee")
    assert judged.branches > 10
    assert judged.stdlib_branches > 10


def test_atheris_continues_without_a_crashing_seed(tmp_path: Path) -> None:
    seeds = files(tmp_path / "seeds", b"index", b"fine")
    command = [str(harness(tmp_path))]
    output = apart(plain_atheris.run, command, seeds, 1, settings(1.5), tmp_path / "run")
    assert b"index" in {path.read_bytes() for path in output.crashes}
    assert {b"index", b"fine"} & {path.read_bytes() for path in output.corpus} == {b"fine"}
    assert output.side.restarts >= 1
    assert output.side.cpu_s >= 1.5
    assert output.side.executions > 10


@pytest.mark.parametrize("free_start", [False, True])
def test_a_long_start_uses_up_the_budget_unless_it_is_free(
    tmp_path: Path, free_start: bool
) -> None:
    slow = f"import time\nwhile time.process_time() < 1:\n    pass\n{HARNESS}"
    terms = settings(0.3, free_start=free_start)
    output = apart(
        plain_atheris.run, [str(harness(tmp_path, slow))], [], 1, terms, tmp_path / "run"
    )
    assert not output.side.error
    assert output.side.executed == free_start


def test_missing_results_never_favour_the_farm() -> None:
    ours = Side(cpu_s=10, executions=4000, branches=30, crashes={"a": "A", "b": "B"})
    theirs = Side(
        cpu_s=10, executions=1000, running_rate=200, branches=20, crashes={"b": "B", "c": "C"}
    )
    found = summary.summarize(
        [
            Trial("both.py", 1, ours, theirs),
            Trial("slow.py", 1, ours, Side(cpu_s=10)),
            Trial("refused.py", 1, Side(error="no module x"), theirs),
        ]
    )
    ratios = found.rows[0].ratios
    assert (ratios["rate"], ratios["running_rate"], ratios["branches"]) == (4, 2, 1.5)
    assert found.medians["rate"] == summary.Median(2, 2)
    assert found.crashes == {"farm": 4, "atheris": 4, "only_farm": 3, "only_atheris": 3}
    lines = list(table.lines(found, settings()))
    assert "both.py: only atheris found C" in lines
    assert "slow.py: atheris did not get to its first execution" in lines
    assert "refused.py: the farm cannot run it: no module x" in lines


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["absent"], "is not a folder"),
        (["empty"], "has no Python file"),
        (["fuzz", "--only", "other*"], "matches no harness"),
        (["fuzz", "--output", "fuzz/fuzz_one.py"], "add --resume"),
        (["fuzz", "--output", "fuzz/fuzz_one.py", "--resume"], "is not a results file"),
    ],
)
def test_bad_input_gets_one_line(tmp_path: Path, arguments: list[str], message: str) -> None:
    harness(tmp_path / "fuzz")
    (tmp_path / "empty").mkdir()
    done = bench(tmp_path, *arguments)
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert message in line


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
        assert trial[tool]["cpu_s"] >= 4
        assert trial[tool]["executions"] > 100
        assert trial[tool]["branches"] >= 5
        assert any(title.startswith("IndexError") for title in trial[tool]["crashes"].values())
    broken, kept = json.loads(bench(tmp_path, *arguments).stdout)["trials"]
    assert kept == trial
    assert "not_installed" in broken["farm"]["error"]
    assert "not_installed" in broken["atheris"]["error"]
    assert "was measured with seconds = 4" in bench(tmp_path, *arguments, "--seconds", "5").stderr
