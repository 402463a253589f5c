"""Triage of the crashes of atheris harnesses, in a git project without settings for the farm."""

from __future__ import annotations

import json
import os
import pathlib
import shlex
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.harness.commands.replay import command as replay
from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.crashes.lifecycle import Trial, state
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.discovery.own_code import selection_of, short_form
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.tests.user_project import commit, exported_test, only_crash, write

BAD = 'def read(text):\n    if "boom" in text:\n        return [][0]\n    return None\n'
GOOD = "def read(text):\n    return None\n"
HARNESS = """\
import sys
import atheris
import lamp

def one(data):
    lamp.read(atheris.FuzzedDataProvider(data).ConsumeUnicodeNoSurrogates(100))

def main():
    atheris.instrument_all()
    atheris.Setup(sys.argv, one)
    atheris.Fuzz()

if __name__ == "__main__":
    main()
"""
SET_UP_IN_MAIN = """\
import pathlib, sys, tempfile
import atheris
from helpers import text_of
with atheris.instrument_imports():
    import lamp

@atheris.instrument_func
def one(folder, data):
    (folder / "input").write_text(text_of(data))
    lamp.read((folder / "input").read_text())

with tempfile.TemporaryDirectory() as name:
    atheris.Setup(sys.argv, lambda data: one(pathlib.Path(name), data))
    atheris.Fuzz()
"""
FILES = {
    "lamp.py": BAD,
    "fuzz/fuzz_lamp.py": HARNESS,
    "fuzz/fuzz_other.py": SET_UP_IN_MAIN,
    "fuzz/helpers.py": "def text_of(data):\n    return data[1:].decode()\n",
    "crash-1": b"\x01some boom here",
}


@pytest.fixture
def farm(tmp_path: pathlib.Path) -> Farm:
    project = write(tmp_path / "project", FILES)
    commit(project, "first")
    return Farm(project / ".fuzz", project)


def imported(farm: Farm, harness: str = "fuzz/fuzz_lamp.py") -> str:
    done = farm.triage("import", "crash-1", "--on", harness)
    assert done.code == 0, done.stderr
    assert f"  {harness}  " in done.stdout
    return only_crash(farm)


@pytest.mark.integration
def test_a_minimized_crash_shows_its_own_values_and_the_atheris_command(farm: Farm) -> None:
    crash = imported(farm)
    assert farm.triage("minimize", crash).code == 0
    shown = Farm(farm.home, farm.project / "fuzz").triage("show", crash).stdout
    assert "ConsumeUnicodeNoSurrogates(100): 'boom'\n" in shown
    assert f"with atheris python fuzz_lamp.py {farm.home}/crashes/{crash}/input\n" in shown


@pytest.mark.integration
@pytest.mark.core
def test_a_crash_is_fixed_only_while_its_harness_runs_and_passes(farm: Farm) -> None:
    crash = imported(farm)

    def verified(files: dict[str, str]) -> tuple[int, str]:
        write(farm.project, files)
        return farm.triage("verify", crash, "--times", "1").code, farm.crashes[crash]["state"]

    assert verified({"fuzz/fuzz_lamp.py": f"raise OSError\n{HARNESS}"}) == (3, "confirmed")
    assert verified({"fuzz/fuzz_lamp.py": HARNESS, "lamp.py": GOOD}) == (0, "fixed")
    assert verified({"lamp.py": BAD}) == (1, "regressed")
    (farm.project / "fuzz/fuzz_lamp.py").unlink()
    assert verified({}) == (3, "regressed")


@pytest.mark.parametrize(
    ("passed", "expected"),
    [
        (Trial("2.0", 9, 0, 3, source="+a"), "fixed"),
        (Trial("1.0", 9, 0, 3, source="+b"), "fixed"),
        (Trial("1.0", 9, 0, 3, source="+a"), "flaky"),
        (Trial("0.5", 9, 0, 3, source="+a"), "confirmed"),
        (Trial("0.5", 9, 0, 3, source="+b"), "confirmed"),
    ],
)
def test_the_state_that_a_recorded_pass_on_a_released_package_gives(
    passed: Trial, expected: str
) -> None:
    trials = [Trial("1.0", 1, 3, 3, source="+a"), passed]
    assert state(trials, seen_s=1, seen_in=["1.0"], minimized=False, filed=False) == expected


@pytest.mark.integration
def test_decisions_and_inputs_go_into_the_project_for_one_harness(
    farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    crash = imported(farm)
    below = Farm(farm.home, farm.project / "fuzz")
    assert below.triage("accept", crash, "--reason", "known").code == 0
    assert crash in (farm.project / ".fuzzfarm/pyharness/rulings.json").read_text()
    monkeypatch.chdir(shutil.copytree(farm.project, farm.project.with_name("clone")))
    texts = [selection_of(f"fuzz/fuzz_{name}.py") for name in ("lamp", "other")]
    kept = [dict(regressions.of(item)) for item in select(texts, discover())]
    assert kept == [{crash: FILES["crash-1"]}, {}]


@pytest.mark.integration
@pytest.mark.parametrize("harness", ["fuzz/fuzz_lamp.py", "fuzz/fuzz_other.py"])
def test_an_exported_test_fails_until_the_fix(farm: Farm, harness: str) -> None:
    test = exported_test(farm, imported(farm, harness))
    assert "IndexError" in test()
    write(farm.project, {"lamp.py": GOOD})
    assert test() == ""


@pytest.mark.integration
def test_an_exported_test_limits_the_memory(farm: Farm) -> None:
    code = "def read(text):\n    return [bytearray(1 << 20) for _ in range(4000)]\n"
    options = "[libfuzzer]\nrss_limit_mb = 100\n"
    write(farm.project, {"lamp.py": code, "fuzz/fuzz_lamp.options": options})
    test = exported_test(farm, imported(farm))
    assert "MemoryError" in test()
    write(farm.project, {"lamp.py": GOOD})
    assert test() == ""


@pytest.mark.integration
def test_commands_take_a_path_in_any_folder_of_the_project(
    farm: Farm, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    crash = imported(farm)
    monkeypatch.delenv("FUZZ_HOME", raising=False)
    monkeypatch.chdir(farm.project / "fuzz")
    assert exit_status.run(replay, [crash]) == 1
    assert exit_status.run(replay, ["fuzz_other.py", "../crash-1"]) == 1
    assert "fuzz/fuzz_other.py with 15 bytes: exception" in capsys.readouterr().out
    assert not pathlib.Path(".fuzz").exists()
    with pytest.raises(FarmError, match=r"matches fuzz/fuzz_lamp\.py, fuzz/fuzz_other\.py: name"):
        selection_of(".")


def test_another_version_keeps_the_options_of_a_crash(
    farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(farm.project)
    found = "pyharness:atheris@file://fuzz/fuzz_lamp.py?package=old&timeout=2==1.0"
    chosen = selection_of("fuzz/fuzz_lamp.py@lamp==2.0", found)
    assert short_form(chosen) == "fuzz/fuzz_lamp.py@lamp==2.0 -timeout=2"


@pytest.mark.integration
def test_git_bisection_runs_the_current_harness_on_each_revision(farm: Farm) -> None:
    crash = imported(farm)
    shutil.rmtree(farm.project / "fuzz")
    commit(write(farm.project, {"lamp.py": GOOD}), "before the harness")
    commit(write(farm.project, {"lamp.py": BAD}), "the culprit")
    commit(write(farm.project, FILES), "add the harness")
    done = farm.triage("bisect", crash, "--git", ".", "--good", "HEAD~2")
    assert done.code == 0, done.stderr
    assert any("first bad" in it and "the culprit" in it for it in done.stdout.splitlines())


@pytest.mark.integration
@pytest.mark.core
def test_clean_removes_collected_seeds(farm: Farm) -> None:
    folder = write(farm.home / "seeds/pyharness/atheris-x" / ("0" * 16), {"seed": "a"})
    assert farm.fuzz("clean").code == 0
    assert folder.exists()
    os.utime(folder, (0, 0))
    items = json.loads(farm.fuzz("clean", "--json").stdout)["items"]
    assert [it["path"] for it in items if it["kind"] == "seeds"] == [str(folder)]
    assert not folder.exists()


@pytest.mark.integration
def test_the_printed_command_reproduces_the_crash_with_atheris(farm: Farm) -> None:
    shown = farm.triage("show", imported(farm, "fuzz/fuzz_other.py")).stdout
    _, *words = shlex.split(shown.partition("with atheris ")[2].partition("\n")[0])
    done = subprocess.run(
        [sys.executable, *words],
        cwd=farm.project,
        env={"PYTHONPATH": "."},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "IndexError" in done.stdout + done.stderr


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("body", "error"),
    [
        pytest.param("while 'boom' in text: pass", "Hang", marks=pytest.mark.nightly),
        ("__import__('os').system('true ' + text.replace(chr(0), ''))", "command injection"),
    ],
)
def test_hangs_and_injections_are_exported_safely(farm: Farm, body: str, error: str) -> None:
    options = "[libfuzzer]\ntimeout = 1\n"
    files = {"lamp.py": f"def read(text):\n    {body}\n", "fuzz/fuzz_lamp.options": options}
    write(farm.project, {**files, "fuzz/fuzz_lamp_seed_corpus/a": FILES["crash-1"]})
    farm.hunt("run", "fuzz/fuzz_lamp.py", "--jobs", "1", "--executions", "100000", crashes=1)
    crash = only_crash(farm)
    assert ("with atheris" in farm.triage("show", crash).stdout) == (error == "Hang")
    test = exported_test(farm, crash)
    assert ("in read" if error == "Hang" else error) in test()
    write(farm.project, {"lamp.py": GOOD})
    assert test() == ""
