"""`fuzz replay` and `-runs=0` run folders of inputs, and a harness gets its own arguments."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from fuzzfarm.harness.commands.options.libfuzzer_flags import translated
from fuzzfarm.harness.engines.go.tests import test_go
from fuzzfarm.harness.jobs.input_files import files_in, read
from fuzzfarm.harness.tests.farm import Farm, check_journal
from fuzzfarm.targets.frontends.libfuzzer.tests import rust_server
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.support.errors import FarmError

pytest.importorskip("atheris")

LIBRARY = """
import zlib

def weigh(data: bytes, unit: str = "kg"):
    if zlib.crc32(data[:5]) == 1757887940:
        return [][0]
    if zlib.crc32(data) == 2050062943 and unit == "kg":
        return {}[unit]
    return len(data)
"""
"""The checksums are those of `empty` and `heavy`, so only the given inputs fail."""
HARNESS = """
import argparse, sys, atheris, scale

parser = argparse.ArgumentParser()
parser.add_argument("--unit", {})
options, rest = parser.parse_known_args()
atheris.Setup(sys.argv[:1] + rest, lambda data: scale.weigh(data, options.unit))
atheris.Fuzz()
"""
PROGRAM = r"""
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
static int strict;
void *volatile kept;
int LLVMFuzzerInitialize(int *argc, char ***argv) {
  for (int at = 1; at < *argc; at++) strict |= !strcmp((*argv)[at], "strict");
  return 0;
}
int LLVMFuzzerTestOneInput(const char *data, size_t size) {
  if (size == 5 && !memcmp(data, "empty", 5)) abort();
  if (size == 5 && !memcmp(data, "heavy", 5) && strict) { kept = malloc(9); kept = 0; }
  return 0;
}
"""
INPUTS = {"a": "fine", "b": "empty", "deep/er/c": "empty box", "d": "heavy", "e": "light"}


@pytest.fixture
def farm(tmp_path):
    files = {
        "pyproject.toml": "",
        "scale.py": LIBRARY,
        "fuzz_scale.py": HARNESS.format("default='kg'"),
        "fuzz_unit.py": HARNESS.format("required=True"),
        "none/.gitkeep": "",
        **{f"old/{name}": text for name, text in INPUTS.items()},
    }
    for name, text in files.items():
        path = tmp_path / "project" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return Farm(tmp_path / "home", tmp_path / "project")


def results(done):
    return {it["file"]: it["result"] for it in json.loads(done.stdout)["inputs"]}


@pytest.mark.integration
def test_a_folder_names_each_failing_file_and_shows_each_failure_once(farm):
    done = farm.fuzz("replay", "fuzz_scale.py", "old")
    assert done.code == 1, done.stderr
    named = [line.partition(":")[0] for line in done.stdout.splitlines() if line.startswith("old")]
    assert named == ["old/b", "old/d", "old/deep/er/c"]
    assert done.stdout.count("Traceback") == 2
    assert done.stdout.endswith("fuzz_scale.py: 3 of 5 inputs failed, with 2 distinct failures\n")
    assert not farm.crashes


@pytest.mark.integration
def test_several_paths_run_on_a_function_and_an_unreadable_one_is_no_pass(farm):
    os.mkfifo(farm.project / "none/pipe")
    done = farm.fuzz("replay", "old/a", "none", "old/e", "scale:weigh", "--json", "--times", "2")
    assert results(done) == {"old/a": "passed", "none/pipe": "not-run", "old/e": "passed"}
    assert [it["tries"] for it in json.loads(done.stdout)["inputs"]] == [2, 0, 2]
    assert done.code == 2


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        ("none fuzz_scale.py", 3, "there is no input in none"),
        ("old", 2, "old is a folder, so it needs a selection"),
        ("old/a old/b", 2, "the inputs need a selection"),
        ("fuzz_scale.py old gone", 2, "gone does not exist"),
        ("old fuzz_unit.py", 2, "the following arguments are required: --unit"),
        ("old scale:weigh -- --unit g", 2, "only an atheris harness"),
    ],
)
def test_a_replay_that_tests_nothing_gets_one_line(farm, arguments, code, message):
    done = farm.fuzz("replay", *arguments.split())
    assert (done.code, done.stdout) == (code, "")
    assert message in done.line


def test_folders_are_listed_as_libfuzzer_does_and_a_loop_of_links_ends(tmp_path):
    for name in (".hidden/a", "sub/.b", "c"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).touch()
    (tmp_path / "sub/up").symlink_to(tmp_path)
    (tmp_path / "sub/broken").symlink_to("gone")
    files = files_in([tmp_path, tmp_path / "c"])
    assert [str(it.relative_to(tmp_path)) for it in files] == ["c", "sub/.b", "sub/broken"]
    assert [bool(read(it).problem) for it in files] == [False, False, True]


@pytest.mark.integration
def test_zero_runs_store_the_failures_and_fail_until_the_bug_is_fixed(farm):
    first = farm.fuzz("run", "fuzz_scale.py", "old", "-runs=0")
    assert first.code == 1, first.stderr
    assert "old/deep/er/c fails" in first.stderr
    check_journal(farm.events())
    assert [it["state"] for it in farm.crashes.values()] == ["confirmed"] * 2
    assert farm.fuzz("run", "fuzz_scale.py", "--seeds", "old", "--libfuzzer", "runs=0").code == 1
    assert len(farm.said("RunFinished")[0]["known_crashes"]) == 2
    (farm.project / "scale.py").write_text("def weigh(data, unit): assert len(data) != 3")
    assert farm.fuzz("run", "fuzz_scale.py", "old", "--", "-runs=0").code == 0
    assert len(files_in([farm.project / "old"])) == len(INPUTS)


@pytest.mark.integration
def test_zero_runs_take_a_folder_after_a_function(farm):
    assert farm.fuzz("run", "scale:weigh", "old/deep", "-runs=0").code == 1
    assert len(farm.said("RunStarted")[0]["jobs"]) == 1


@pytest.mark.integration
def test_few_runs_cover_the_whole_corpus_and_files_run_alone(farm):
    assert farm.fuzz("run", "fuzz_scale.py", "old/a", "old/e").code == 0
    assert farm.said("JobFinished")[0]["executions"] == 2
    assert farm.fuzz("run", "fuzz_scale.py", "old", "-runs=1").code == 1
    assert len(farm.crashes) == 2


@pytest.mark.integration
def test_zero_runs_include_the_seeds_and_the_stored_corpus(farm):
    assert farm.fuzz("run", "fuzz_scale.py", "-runs=-1", "--executions", "50").code == 0
    (corpus,) = farm.home.glob("corpus/pyharness/*fuzz_scale*")
    (corpus / ("0" * 64)).write_text("heavy")
    (farm.project / "old/deep").rename(farm.project / "fuzz_scale_seed_corpus")
    assert farm.fuzz("run", "fuzz_scale.py", "-runs=0").code == 1
    assert len(farm.crashes) == 2


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        (
            "x -- -max_len=4 --unit g -runs=0",
            "x --libfuzzer=max_len=4 --libfuzzer=runs=0 +--unit +g",
        ),
        ("x -- -seed=1 . -unit=g .", "x --seed 1 +-unit=g +. -- ."),
        ("x -- -- -runs=0 .", "x +-runs=0 +."),
        ("x -- -ignore_remaining_args=1 -jobs=2", "x +-jobs=2"),
        ("resp -- sql", "resp -- sql"),
        ("fuzz_unit.py -- fuzz_scale.py sql", "fuzz_unit.py +sql -- fuzz_scale.py"),
        ("--jobs 1 -- x y", "--jobs 1 -- x y"),
    ],
)
def test_words_after_dashes_go_to_libfuzzer_or_to_the_harness(farm, monkeypatch, line, expected):
    monkeypatch.chdir(farm.project)
    assert translated(line.split(), ["--jobs"], print) == expected.replace("+", "--arg=").split()


@pytest.mark.parametrize(
    ("flag", "options"),
    [
        ("-atheris_runs=7", "--libfuzzer=runs=7"),
        ("-max_total_time=9", "--seconds 9"),
        ("-max_total_time=0", ""),
        ("-jobs=2", "--jobs 2"),
        ("-workers=2", "--jobs 2"),
        ("-fork=2", "--jobs 2"),
        ("-ignore_crashes=1", ""),
        ("-merge=0", ""),
    ],
)
def test_a_flag_of_libfuzzer_becomes_its_option_or_has_no_effect(flag, options):
    assert translated([flag], (), pytest.fail) == options.split()


@pytest.mark.parametrize(
    ("flag", "command"),
    [("-merge=1", "fuzz corpus prune"), ("-minimize_crash=1", "triage minimize")],
)
def test_a_flag_that_does_not_fuzz_is_rejected_with_its_command(flag, command):
    with pytest.raises(FarmError, match=command):
        translated([flag], (), print)


def test_a_misspelled_flag_after_dashes_is_not_passed_to_the_harness():
    with pytest.raises(FarmError, match="did you mean -max_len"):
        translated(["x", "--", "-max_lne=4"], (), print)


@pytest.mark.integration
def test_a_crash_keeps_the_arguments_of_its_harness(farm):
    done = farm.fuzz("run", "fuzz_unit.py", "old/d", "--", "--unit", "kg")
    assert done.code == 1, done.stderr
    (crash,) = farm.crashes
    assert farm.fuzz("replay", crash).code == 1
    assert farm.fuzz("replay", crash, "fuzz_unit.py", "--", "--unit", "g").code == 0
    settings = '[tool.fuzzfarm.arguments]\n"fuzz_unit.py" = ["--unit", "g"]'
    (farm.project / "pyproject.toml").write_text(settings)
    assert farm.fuzz("replay", "old/d", "fuzz_unit.py").code == 0
    assert farm.fuzz("replay", crash).code == 1


@pytest.mark.nightly
def test_triage_and_the_gate_work_with_the_arguments_of_a_harness(farm):
    arguments = ("--", "--unit", "kg", "--note", "a b&c=d?#@==1 " * 30)
    (farm.project / "old/d").unlink()
    assert farm.fuzz("run", "fuzz_unit.py", "old", "--executions", "99", *arguments).code == 1
    (crash,) = farm.crashes
    assert farm.triage("minimize", crash).code == 0
    assert "[tool.fuzzfarm.arguments]" in farm.triage("keep", crash).stderr
    assert "10 of 10 replays failed" in farm.triage("verify", crash).stdout
    assert "python fuzz_unit.py --unit kg" in farm.triage("show", crash).stdout
    test = farm.project / "test_exported.py"
    test.write_text(farm.triage("export", crash, "--format", "pytest").stdout)
    command = [sys.executable, "-m", "pytest", test.name]
    ran = subprocess.run(command, cwd=farm.project, capture_output=True, text=True, check=False)
    assert "IndexError" in ran.stdout
    gate = Farm(farm.home.with_name("ci"), farm.project)
    assert gate.fuzz("gate", "fuzz_unit.py", "--executions", "9", *arguments).code == 1
    settings = '[tool.fuzzfarm.arguments]\n"." = ["--unit", "kg"]'
    (farm.project / "pyproject.toml").write_text(settings)
    assert gate.fuzz("gate", "fuzz_unit.py", "--executions", "9").code == 1


@pytest.mark.integration
def test_a_harness_that_exits_at_its_start_is_quoted(farm):
    done = farm.fuzz("run", "fuzz_unit.py", "--executions", "9", "--jobs", "1")
    assert done.code == 2
    assert 'required: --unit": if it needs arguments, put them after --' in done.stdout


@pytest.mark.nightly
def test_each_folder_in_the_testdata_of_go_runs_on_its_function(tmp_path):
    require("go")
    project = shutil.copytree(test_go.BOOKS, tmp_path / "books")
    variables = json.loads(test_go.go("env", "-json", "GOCACHE", "GOPATH").stdout)
    farm, top = Farm(tmp_path / "home", project, variables=variables), "ledger/testdata/fuzz"
    for name in ("FuzzObey/fatal", "FuzzObey/rest", "FuzzBook/fatal"):
        path = project / top / name
        path.parent.mkdir(parents=True, exist_ok=True)
        value = f'string("{path.name}")' if "Obey" in name else "bool(true)"
        path.write_text(f"go test fuzz v1\n{value}\n")
    found = results(farm.fuzz("replay", top, "./ledger", "--json"))
    assert found == {
        f"{top}/FuzzBook/fatal": "not-run",
        f"{top}/FuzzObey/fatal": "failed",
        f"{top}/FuzzObey/rest": "passed",
    }
    assert f"{top}/FuzzObey/fatal fails" in farm.fuzz("run", "./ledger:FuzzObey", "-runs=0").stderr


@pytest.mark.nightly
def test_a_cargo_fuzz_target_replays_a_folder(tmp_path):
    require("cargo")
    project = rust_server.write(tmp_path / "server")
    variables = {name: it for name, it in os.environ.items() if name.startswith(("CARGO", "RUST"))}
    farm = Farm(tmp_path / "home", project, variables={**variables, "HOME": os.environ["HOME"]})
    assert farm.fuzz("run", "header", "--executions", "3000", "--", "--unused").code == 1
    (project / "old").mkdir()
    shutil.copy(next(farm.home.glob("crashes/crash-*/input")), project / "old/bad")
    (project / "old/good").write_text("plain")
    found = results(farm.fuzz("replay", "header", "old", "--json"))
    assert found == {"old/bad": "failed", "old/good": "passed"}
    assert farm.fuzz("run", "header", "old", "--", "-runs=0").code == 1


@pytest.mark.integration
def test_a_file_that_is_no_test_case_does_not_pass_a_hypothesis_test(farm):
    code = "import hypothesis as h\n@h.given(h.strategies.none())\ndef test_x(it): assert it"
    (farm.project / "test_x.py").write_text(code)
    (farm.project / "none/case").write_bytes(b"test_x.py::test_x\0")
    found = results(farm.fuzz("replay", "test_x.py", "none", "old/a", "--json"))
    assert found == {"none/case": "failed", "old/a": "not-run"}


@pytest.mark.nightly
def test_a_binary_replays_a_folder_with_its_arguments(farm):
    require("clang")
    command = ["clang", "-g", "-fsanitize=fuzzer,address", "-xc", "-", "-o", farm.project / "bin"]
    subprocess.run(command, input=PROGRAM, text=True, check=True)
    for number in range(300):
        (farm.project / f"old/c{number}").write_text(str(number))
    found = results(farm.fuzz("replay", "./bin", "old", "--json", "--", "strict"))
    assert [name for name, it in found.items() if it != "passed"] == ["old/b", "old/d"]
    assert len(found) == 305
    assert farm.fuzz("run", "./bin", "old/d", "--", "strict").code == 1
    assert farm.fuzz("replay", *farm.crashes).code == 1
