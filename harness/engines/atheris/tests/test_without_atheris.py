"""Whole runs in which atheris cannot be used, on the Python of the test suite."""

from __future__ import annotations

import json
import pathlib
import shutil
from typing import Any

import pytest

from fuzzfarm.harness.tests.farm import Done, Farm
from fuzzfarm.harness.workers.instrumentation import sys_monitoring

pytestmark = pytest.mark.integration

TARGET = """
from fuzzfarm import Fuzz, Subject, Target

def check(name):
    return Fuzz(check=f"{__name__}.code:{name}", summary=name, timeout_s=0.2, max_size_bytes=64)

TARGET = Target(
    checks={name: check(name) for name in ("deep", "calm", "endless")},
    subjects={
        "own": Subject(
            adapter=f"{__name__}.code:make", summary="own", instrument=(f"{__name__}.code",)
        )
    },
)
"""
CODE = """
def make():
    return None

def deep(data, _subject):
    if data.startswith(b"GO") and len(data) >= 6:
        if int.from_bytes(data[2:6], "little") == 0x1BADCAFE:
            raise KeyError("deep")

def calm(data, _subject):
    for byte in data[:8]:
        if byte == 40:
            continue
        if byte > 200:
            break

def endless(data, subject):
    while not data:  # the first execution of a worker
        pass
    deep(data, subject)
"""
PROPERTY = """
from hypothesis import given, strategies as st
from pair import check

@given(st.integers(), st.integers())
def test_pair(one, other):
    check(one, other)
"""
PAIR = """
def check(one, other):
    if one == other + 734567:
        raise KeyError("pair")
"""


@pytest.fixture
def project(tmp_path: pathlib.Path) -> pathlib.Path:
    package = tmp_path / "fuzz_targets" / "toy"
    package.mkdir(parents=True)
    (package / "__init__.py").write_text(TARGET, encoding="utf-8")
    (package / "code.py").write_text(CODE, encoding="utf-8")
    (package.parent / "__init__.py").touch()
    settings = '[tool.fuzzfarm]\ntargets = ["fuzz_targets"]\n'
    (tmp_path / "pyproject.toml").write_text(settings, encoding="utf-8")
    return tmp_path


def fuzz(project: pathlib.Path, *words: str, atheris: bool = False) -> Done:
    variables = {sys_monitoring.VARIABLE: "" if atheris else "off"}
    return Farm(project / "home", project, variables=variables).fuzz(*words)


def run(
    project: pathlib.Path, selection: str, executions: int, *, atheris: bool = False
) -> dict[str, Any]:
    """Run a selection, and return the fields of its last job and of the run."""
    words = ("run", selection, "--executions", str(executions), "--jobs", "1", "--json")
    done = fuzz(project, *words, atheris=atheris)
    assert done.stderr.count("without atheris") == (not atheris), done.stderr
    events = {event["event"]: event for event in map(json.loads, done.stdout.splitlines())}
    return events["JobFinished"] | events["RunFinished"]


def needs_atheris() -> None:
    if not sys_monitoring.finds_atheris():
        pytest.skip("the comparison needs atheris")


def test_comparisons_lead_to_a_crash_with_the_same_id(project: pathlib.Path) -> None:
    found = run(project, "toy:deep", 10_000)
    assert (found["exit_code"], len(found["new_crashes"])) == (1, 1)
    assert 10_000 <= found["executions"] < 10_100
    needs_atheris()
    shutil.rmtree(project / "home")
    seeds = project / "fuzz_targets/toy/corpus/seeds"
    seeds.mkdir(parents=True)
    (seeds / "deep").write_bytes(b"GO\xfe\xca\xad\x1b")
    assert run(project, "toy:deep", 100, atheris=True)["new_crashes"] == found["new_crashes"]


def test_coverage_continues_after_a_hang(project: pathlib.Path) -> None:
    found = run(project, "toy:endless", 10_000)
    assert len(found["new_crashes"]) == 2
    assert found["flaky_crashes"] == []


def test_pruning_keeps_the_inputs_that_atheris_needs(project: pathlib.Path) -> None:
    needs_atheris()
    run(project, "toy:calm", 3000, atheris=True)
    before = {path for path in (project / "home/corpus/toy/calm").iterdir() if path.is_file()}
    assert run(project, "toy:calm", 3000)["edges"] > 3
    pruned = fuzz(project, "corpus", "prune", "toy:calm")
    assert pruned.code == 0, pruned.stderr
    assert before
    assert all(path.exists() for path in before)
    assert len(list((project / "home/corpus/toy/.claims/calm").glob("own*"))) == 2


def test_the_gate_is_deterministic(project: pathlib.Path) -> None:
    words = ("gate", "toy:calm", "toy:deep", "--executions", "3000", "--json")
    first, second = (fuzz(project, *words) for _ in range(2))

    def results(done: Done) -> list[tuple[str, int, int]]:
        events = map(json.loads, done.stdout.splitlines())
        ended = (event for event in events if event["event"] == "JobFinished")
        return sorted((job["job"], job["executions"], job["features"]) for job in ended)

    assert len(results(first)) == 2, first.stderr
    assert results(first) == results(second)


def test_hypothesis_tests_are_guided(project: pathlib.Path) -> None:
    (project / "pair.py").write_text(PAIR, encoding="utf-8")
    (project / "test_pair.py").write_text(PROPERTY, encoding="utf-8")
    found = run(project, "test_pair.py", 300)
    assert found["edges"] > 0
    assert len(found["new_crashes"]) == 1


def test_doctor_accepts_the_fallback(project: pathlib.Path) -> None:
    findings = {item["what"]: item for item in json.loads(fuzz(project, "doctor", "--json").stdout)}
    assert (findings["atheris"]["state"], findings["atheris"]["required"]) == ("ok", False)
    assert sys_monitoring.MECHANISM in findings["atheris"]["detail"]
