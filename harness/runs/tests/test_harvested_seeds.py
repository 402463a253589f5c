"""Every engine tries the project's test inputs, and keeps those that add coverage."""

import dataclasses
import json
import subprocess

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require


def checksum(text):
    """Hide a text from the mutations that use compared values."""
    return sum((at + 1) * 31**at * byte for at, byte in enumerate(text.encode())) % 1_000_000_007


NEW, FAILS = "select new branch", "select the failure"
NOISE = [f"noise number {number:03}" for number in range(60)]
LIBRARY = """import time
def parse(text: str):
    time.sleep({pause_ms} / 1000)
    total = sum((at + 1) * 31**at * byte for at, byte in enumerate(text.encode()[:40]))
    if total % 1_000_000_007 == {new}:
        return text.lower()
    assert total % 1_000_000_007 != {fails}
    return text
"""
HARNESS = """import sys, atheris, lib
def one(data): lib.parse(data.decode(errors="replace"))
atheris.Setup(sys.argv, one)
atheris.Fuzz()
"""
C = """#include <stdlib.h>
#include <unistd.h>
volatile int sink;
int LLVMFuzzerTestOneInput(const unsigned char *data, size_t size) {{
  if ({pause_ms}) usleep({pause_ms} * 1000);
  unsigned long total = 0, power = 1;
  for (size_t at = 0; at < size && at < 40; at++, power = power * 31 % 1000000007)
    total += (at + 1) * power * data[at];
  if (total % 1000000007 == {new}) sink++;
  if (total % 1000000007 == {fails}) abort();
  return 0;
}}"""
GO = """package lib
import ("testing"; "time")
var sink int
func FuzzParse(f *testing.F) {{
	f.Fuzz(func(t *testing.T, strict bool, text string, other []byte, count int) {{
		time.Sleep({pause_ms} * time.Millisecond)
		total, power := 0, 1
		for at := 0; at < len(text) && at < 40; at++ {{
			total += (at + 1) * power * int(text[at])
			power = power * 31 % 1000000007
		}}
		if total % 1000000007 == {new} {{ sink++ }}
		if total % 1000000007 == {fails} {{ panic("found") }}
	}})
}}"""
KEYS = {
    "harness": "fuzz/fuzz_parse.py",
    "function": "lib:parse",
    "c": "build/fuzz_parse",
    "go": ".:FuzzParse",
}
WAYS = pytest.mark.parametrize("way", KEYS)


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def project(tmp_path, way, literals=(), pause_ms=0):
    root = tmp_path / "project"
    values = {"new": checksum(NEW), "fails": checksum(FAILS), "pause_ms": pause_ms}
    listed = ", ".join(map(json.dumps, literals))
    write(root, {"pyproject.toml": "[tool.fuzzfarm]\n"})
    farm = Farm(tmp_path / "home", root)
    if way == "go":
        require("go")
        write(root, {"go.mod": "module example.invalid/lib\n\ngo 1.22\n"})
        write(root, {"fuzz_test.go": GO.format(**values)})
        write(root, {"lib_test.go": f"package lib\nvar cases = []string{{{listed}}}\n"})
        caches = json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
        return dataclasses.replace(farm, variables=caches)
    if way == "c":
        require("clang")
        write(root, {"fuzz/fuzz_parse.c": C.format(**values), "build/.keep": ""})
        write(root, {"tests/cases.c": f"const char *cases[] = {{{listed}}};"})
        command = ["clang", "-g", "-fsanitize=fuzzer", "fuzz/fuzz_parse.c", "-o", KEYS[way]]
        subprocess.run(command, cwd=root, check=True)
        return farm
    write(root, {"lib.py": LIBRARY.format(**values), "fuzz/fuzz_parse.py": HARNESS})
    write(root, {"tests/test_lib.py": f"import lib\nCASES = [{listed}]\n"})
    return farm


def stored(farm, pattern):
    return [path.read_bytes() for path in farm.home.glob(pattern) if path.is_file()]


@pytest.mark.integration
@pytest.mark.nightly_cases("go")
@WAYS
def test_a_useful_literal_is_kept_and_a_failing_file_is_a_finding(tmp_path, way):
    farm = project(tmp_path, way, [*NOISE, NEW])
    write(tmp_path / "project", {"tests/data/bad.txt": FAILS})
    done = farm.fuzz("run", KEYS[way], "--jobs", "1", "--executions", "100", "--seed", "1")
    assert done.code == 1, done.stdout + done.stderr
    assert "seeds: 62 to try from tests and examples" in done.stdout + done.stderr
    assert any(FAILS.encode() in it for it in stored(farm, "crashes/*/input"))
    corpus = stored(farm, f"corpus/*/*/{'?' * 64}")
    assert any(NEW.encode() in it for it in corpus)
    assert sum(it.startswith(b"noise") or b'string("noise' in it for it in corpus) < 20


@pytest.mark.integration
@pytest.mark.nightly_cases("c", "go")
@WAYS
def test_a_job_without_seeds_names_the_setting_that_adds_them(tmp_path, way):
    farm = project(tmp_path, way)
    run = ("run", KEYS[way], "--jobs", "1", "--executions", "20")
    done = farm.fuzz(*run)
    advice = f'no seeds; to add some, write "{KEYS[way]}" = ["FOLDER"] in [tool.fuzzfarm.seeds]'
    assert (done.code, advice in done.stdout + done.stderr) == (0, True), done.stdout + done.stderr

    settings = f'[tool.fuzzfarm.seeds]\n"{KEYS[way]}" = ["saved"]\n"other:parse" = ["other"]\n'
    write(tmp_path / "project", {"pyproject.toml": settings})
    done = farm.fuzz(*run)
    assert done.code == 2
    assert "saved in [tool.fuzzfarm.seeds] is not a folder" in done.stderr

    write(tmp_path / "project", {"saved/bad": FAILS})
    done = farm.fuzz(*run)
    assert (done.code, "seeds: 1 in saved" in done.stdout + done.stderr) == (1, True)


@pytest.mark.integration
@pytest.mark.parametrize("folder", ["saved", "tests/data"])
def test_the_gate_uses_saved_folders_and_test_files(tmp_path, folder):
    farm, root = project(tmp_path, "harness"), tmp_path / "project"
    broken = (root / "lib.py").read_text()
    write(root, {"pyproject.toml": '[tool.fuzzfarm]\nseeds = ["saved"]\n', "saved/good": "good"})
    write(root, {"lib.py": broken.replace("assert", "_ ="), f"{folder}/bad": FAILS})
    git = ["git", "-c", "user.name=A", "-c", "user.email=a@example.invalid"]
    for arguments in (["init", "-q"], ["add", "."], ["commit", "-qm", "base"]):
        subprocess.run([*git, *arguments], cwd=root, check=True)
    write(root, {"lib.py": broken})
    done = farm.fuzz("gate", KEYS["harness"], "--base", "HEAD", "--executions", "200")
    assert done.code == 1, done.stdout + done.stderr


@pytest.mark.integration
def test_a_built_in_target_starts_from_the_files_of_the_users_project(tmp_path):
    farm = project(tmp_path, "function")
    write(tmp_path / "project", {"tests/queries/bad.sql": FAILS})
    done = farm.fuzz("run", "sql:total@lib:parse", "--jobs", "1", "--executions", "50")
    assert any(FAILS.encode() in it for it in stored(farm, "crashes/*/input")), done.stdout


@pytest.mark.nightly
@WAYS
def test_slow_code_is_tested_although_most_guesses_cannot_run(tmp_path, way):
    farm = project(tmp_path, way, [f"noise {number}" for number in range(400)], pause_ms=200)
    write(tmp_path / "project", {"saved/long": "a seed that is longer than the guesses"})
    done = farm.fuzz("run", KEYS[way], "--jobs", "1", "--seconds", "12", "--seeds", "saved")
    assert done.code == 0, done.stdout + done.stderr
