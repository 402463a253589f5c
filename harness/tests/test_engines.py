"""An engine that the farm has never heard of gets runs, replay and minimizing."""

import ast
import json
import pathlib
import sys

import pytest

from fuzzfarm.harness.engines.registry import ENGINES, engine_named, engine_of
from fuzzfarm.harness.sandbox import landlock
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.harness.tests.toy import fuzzer
from fuzzfarm.targets.libfuzzer.kind import Binary
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import kinds

ROOT = pathlib.Path(__file__).resolve().parents[2]
TARGET = """
'A program with its own fuzzer.'
from fuzzfarm.harness.tests.toy.engine import Toy
from fuzzfarm.targets.toolkit.kinds import Subject, Target
from fuzzfarm.targets.toolkit.permissions import Permissions

TARGET = Target(
    subjects={{"program": Subject("builtins:object", "the toy", instrument=("toy",))}},
    checks={{"parse": Toy({command!r}, "it never panics", timeout_s=0.2, memory_mib=100)}},
    permissions=Permissions(),
)
"""
KINDS = (kinds.Fuzz, kinds.Property, kinds.Machine, kinds.Wire, kinds.Suite, kinds.Tests)
KINDS += (kinds.GoFuzz, kinds.Generated, kinds.Schedules, Binary)


def toy_farm(folder, bug="panic", program=(sys.executable, "-I", "-S", fuzzer.__file__)):
    package = folder / "project" / "toys"
    package.mkdir(parents=True)
    (package.parent / "bug").write_text(bug)
    command = (*program, str(package.parent / "bug"))
    (package / "__init__.py").write_text(TARGET.format(command=command))
    (package.parent / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["toys"]\n')
    return Farm(folder / "home", package.parent)


def run(farm, executions):
    done = farm.fuzz("run", "toys", "--executions", str(executions), "--json")
    return done, [json.loads(line) for line in done.stdout.splitlines()]


@pytest.mark.nightly
def test_a_new_engine_gets_run_replay_and_minimize(tmp_path):
    farm = toy_farm(tmp_path)
    done, events = run(farm, 12)
    assert done.code == 1, done.stderr
    (crash,) = farm.crashes.values()
    assert "toy.parse_bang" in farm.triage("show", crash["id"]).stdout
    (finished,) = (event for event in events if event["event"] == "JobFinished")
    assert finished["executions"] >= 12
    assert finished["edges"] > 0

    assert farm.fuzz("replay", crash["id"]).code == 1
    minimized = farm.triage("minimize", crash["id"])
    assert minimized.code == 0, minimized.stderr
    assert (farm.home / "crashes" / crash["id"] / "input").read_bytes() == b"a!"
    assert (
        "an input for an external program"
        in farm.triage("export", crash["id"], "--format", "pytest").stderr
    )

    (farm.project / "bug").write_text("none")
    assert farm.fuzz("replay", crash["id"]).code == 0


def test_a_clean_run_of_a_new_engine_keeps_a_corpus(tmp_path):
    farm = toy_farm(tmp_path, "none")
    done, events = run(farm, 100)
    assert done.code == 0, done.stderr
    assert any(event["event"] == "InputKept" for event in events)
    assert not any(event["event"] == "WorkerDied" for event in events)


@pytest.mark.parametrize(("bug", "word"), [("hang", "hang"), ("memory", "MemoryError")])
def test_the_supervisor_limits_a_program_that_does_not_limit_itself(tmp_path, bug, word):
    (tmp_path / "input").write_bytes(b"a!")
    done = toy_farm(tmp_path, bug).fuzz("replay", str(tmp_path / "input"), "toys:parse")
    assert done.code == 1, done.stderr
    assert word in done.stdout


@pytest.mark.skipif(landlock.abi() < landlock.MINIMUM_ABI, reason="the kernel has no Landlock")
def test_the_program_of_a_new_engine_runs_in_the_sandbox(tmp_path):
    farm = toy_farm(tmp_path, "write")
    done, _ = run(farm, 100)
    assert done.code == 0, done.stderr
    assert not (farm.project / "written").exists()


def test_a_missing_program_is_one_line(tmp_path):
    done = toy_farm(tmp_path, program=("/no/such/program",)).fuzz(
        "run", "toys", "--executions", "5"
    )
    assert done.code == 3
    assert "cannot run /no/such/program" in done.stdout + done.stderr
    assert "Traceback" not in done.stderr


def test_each_kind_has_a_registered_engine():
    assert {engine_of(kind).name for kind in KINDS} == set(ENGINES)
    with pytest.raises(FarmError, match="there is no engine 'afl': use one of atheris"):
        engine_named("afl")


def test_only_engines_test_the_kind_of_a_check():
    names = {kind.__name__ for kind in KINDS}
    found = set()
    for layer in ("harness", "triage", "reports", "targets/discovery", "targets/toolkit"):
        for path in (ROOT / layer).rglob("*.py"):
            if {"tests", "engines"} & set(path.relative_to(ROOT).parts):
                continue
            for node in ast.walk(ast.parse(path.read_text(encoding="utf-8"))):
                match node:
                    case ast.Call(ast.Name("isinstance"), [_, kind]) | ast.MatchClass(kind):
                        if names & set(ast.unparse(kind).replace(".", " ").split()):
                            found.add(path.relative_to(ROOT).as_posix())
    assert found == {
        "targets/toolkit/hypothesis_tests.py",  # it defines what Property and Machine mean
        "reports/bench/choices/planted.py",  # this benchmark selects state machines
    }
