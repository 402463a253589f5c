"""Build commands: their errors, and the triage of a binary that has one."""

from __future__ import annotations

import json
import os
import pathlib

import pytest

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.revisions.affected import choose
from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.reports.nightly import jobs
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.libfuzzer import build_settings
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, repository, require
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.binaries import builds

BUG, FIX = "size == 3", "size == 3 && 0"
SOURCE = """\
#include <stdlib.h>

__attribute__((noinline)) static void parse(size_t size) {
    if (size == 3) abort();
}

int LLVMFuzzerTestOneInput(const char *data, size_t size) {
    parse(size);
    return 0;
}
"""
COMMAND = "mkdir -p out && clang -g -fsanitize=fuzzer src/parse.c -o out/parse"
SETTINGS = f'[[tool.fuzzfarm.builds]]\ncommand = "{COMMAND}"\nbinaries = ["out/parse"]\n'
FUZZ = ("--jobs", "1", "--executions", "300")


@pytest.fixture
def farm(tmp_path, monkeypatch):
    files = {"src/parse.c": SOURCE, "pyproject.toml": SETTINGS, ".gitignore": "out\n"}
    monkeypatch.chdir(repository(tmp_path / "parser", files))
    return Farm(tmp_path / "home", tmp_path / "parser")


@pytest.mark.parametrize(
    ("command", "kind", "message"),
    [
        ("echo 'a.c:1:2: error: no x'; echo '1 error'; exit 1", FarmError, "a.c:1:2: error: no x:"),
        ("no-such-compiler a.c", MissingError, "no-such-compiler: .*not found"),
        ("true", FarmError, "did not make out/parse"),
    ],
)
def test_a_failed_build_is_one_line_with_its_log(farm, command, kind, message):
    edit(farm.project / "pyproject.toml", COMMAND, command)
    (selected,) = select(selections_of("out/parse"), discover())
    with pytest.raises(kind, match=message) as raised:
        builder.prepare(selected, farm.home)
    assert "\n" not in str(raised.value)
    assert pathlib.Path(str(raised.value).split()[-1]).read_text().startswith("$ sh")


@pytest.mark.integration
def test_the_first_build_provides_seeds_dictionary_and_options(farm):
    require("clang")
    (farm.project / "parse.options").write_text("[libfuzzer]\ntimeout=7\n[asan]\ndetect_leaks=0\n")
    more = "cp parse.options out && touch out/parse.dict && mkdir out/parse_seed_corpus"
    edit(farm.project / "pyproject.toml", COMMAND, f"{COMMAND} && {more}")
    (selected,) = select(selections_of("out/parse"), discover())
    built = builder.prepare(selected, farm.home)
    settings = built.subject.described.settings
    assert built.check.timeout_s == 7
    assert built.subject.inputs.dictionary == str(farm.project / "out/parse.dict")
    assert settings["seeds"] == [str(farm.project / "out/parse_seed_corpus")]
    assert settings["environment"] == {"ASAN_OPTIONS": "detect_leaks=0"}


def test_a_timeout_ends_the_children_of_a_build(tmp_path):
    os.mkfifo(tmp_path / "pipe")
    reader = os.open(tmp_path / "pipe", os.O_RDONLY | os.O_NONBLOCK)
    build = builds.Build("x", ("sh", "-c", "sleep 600 > pipe & wait"), tmp_path, timeout_s=0.2)
    with pytest.raises(builds.BuildTimeoutError, match=r"did not end within 0\.2 s"):
        builds.run(build, tmp_path)
    os.set_blocking(reader, True)
    with os.fdopen(reader, "rb") as pipe:
        assert pipe.read() == b""  # the end comes only when no process has the pipe open


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("[[tool.fuzzfarm.builds]]", "[tool.fuzzfarm.builds]", "must be a list of tables"),
        ('"out/parse"', '"out/*"', "list each binary"),
        ('"out/parse"', "", "at least one of its binaries"),
    ],
)
def test_a_wrong_setting_is_explained(farm, old, new, message):
    edit(farm.project / "pyproject.toml", old, new)
    with pytest.raises(FarmError, match=message):
        build_settings.entries()


@pytest.mark.usefixtures("farm")
def test_a_binary_that_is_not_built_yet_is_a_nightly_job():
    assert [job.select for job in jobs.plan(discover(), jobs.settings())] == [("out/parse",)]
    assert selections_of("out/") == selections_of("out/parse")


@pytest.mark.parametrize(
    ("sources", "changed", "runs"),
    [
        ("", "tools/other.c", True),
        ("", "README.md", False),
        ("", "fuzz/corpus/other/seed", False),
        ('sources = ["src"]', "src/parse.c", True),
        ('sources = ["src"]', "tools/other.c", False),
    ],
)
def test_the_gate_fuzzes_a_binary_if_its_sources_may_have_changed(farm, sources, changed, runs):
    (farm.project / "pyproject.toml").write_text(SETTINGS + sources)
    changes = Changes(root=farm.project, base="HEAD", files=(farm.project / changed,))
    (choice,) = choose(select(selections_of("out/parse"), discover()), (), changes)
    assert choice.runs == runs


@pytest.mark.integration
def test_coverage_builds_a_copy_and_leaves_the_binary_alone(farm):
    require("clang", "llvm-cov")
    done = farm.fuzz("coverage", "--json")
    assert done.code == 0, done.stderr
    record = json.loads(done.stdout)
    (file,) = record["files"]
    assert file["name"] == str(farm.project / "src/parse.c")
    assert (file["branches"], file["all_branches"], record["notes"]) == (1, 2, [])
    assert b"__llvm_covmap" not in (farm.project / "out/parse").read_bytes()


@pytest.mark.integration
@pytest.mark.core
def test_coverage_does_not_repeat_a_build_that_names_the_project(farm):
    require("clang", "llvm-cov")
    edit(farm.project / "pyproject.toml", "-o out/", f"-o {farm.project}/out/")
    done = farm.fuzz("coverage", "out/parse")
    assert done.code == 0, done.stderr
    assert "derived from basic blocks" in done.stderr
    assert b"__llvm_covmap" not in (farm.project / "out/parse").read_bytes()


@pytest.mark.nightly
def test_bisect_skips_a_broken_revision_and_leaves_the_working_tree_alone(farm):
    require("clang")
    source = farm.project / "src/parse.c"
    edit(source, BUG, FIX)
    commit(farm.project, "Begin")
    edit(source, FIX, "size ==")
    broken = commit(farm.project, "Break the build")
    edit(source, "size ==", BUG)
    bad = commit(farm.project, "Add the bug")
    assert farm.fuzz("run", *FUZZ).code == 1
    (crash,) = farm.crashes
    binary = (farm.project / "out/parse").stat()
    done = farm.triage("bisect", crash, "--json")
    assert json.loads(done.stdout)["first_bad"] == bad, done.stderr
    assert f"{broken[:12]} (Break the build): skip" in done.stderr
    assert "expected expression" in (farm.home / f"builds/bisect-{broken[:12]}.log").read_text()
    assert git(farm.project, "status", "--porcelain") == ""
    assert (farm.project / "out/parse").stat().st_mtime_ns == binary.st_mtime_ns


@pytest.mark.nightly
def test_a_kept_input_fails_the_gate_when_the_bug_returns(farm):
    require("clang")
    source = farm.project / "src/parse.c"
    farm.fuzz("run", *FUZZ)
    (crash,) = farm.crashes
    assert "triage keep" in farm.triage("export", crash, "--format", "pytest").line
    assert farm.triage("keep", crash).code == 0
    edit(source, BUG, FIX)
    farm.triage("verify", crash)
    assert farm.crashes[crash]["state"] == "fixed"
    commit(farm.project, "Fix")
    edit(source, FIX, BUG)
    commit(farm.project, "Bring the bug back")
    elsewhere = Farm(farm.home.with_name("other"), farm.project)
    gate = elsewhere.fuzz("gate", "--base", "HEAD~1", *FUZZ)
    assert (gate.code, crash in gate.stdout) == (1, True), gate.stderr
    farm.triage("verify", crash)
    assert farm.crashes[crash]["state"] == "regressed"


@pytest.mark.nightly
def test_bisect_needs_a_command_for_a_binary_without_one(farm):
    require("clang")
    (farm.project / "pyproject.toml").unlink()
    edit(farm.project / "src/parse.c", BUG, FIX)
    commit(farm.project, "Begin")
    edit(farm.project / "src/parse.c", FIX, BUG)
    bad = commit(farm.project, "Add the bug")
    builds.run(builds.in_shell(COMMAND, farm.project, {}), farm.home)
    farm.fuzz("run", "out/parse", *FUZZ)
    (crash,) = farm.crashes
    assert "give the command with --build" in farm.triage("bisect", crash).line
    assert farm.triage("bisect", crash, "--build", "false").code == 2
    (farm.project / "untracked.sh").write_text(COMMAND)
    done = farm.triage("bisect", crash, "--build", 'sh "$FUZZ_PROJECT/untracked.sh"', "--json")
    assert json.loads(done.stdout)["first_bad"] == bad, done.stderr


@pytest.mark.parametrize(
    ("output", "quoted"),
    [
        ("> tsc\n\na.ts(1,5): error TS2322: No.\n\nFound 1 error.", "a.ts(1,5): error TS2322: No."),
        ('✘ [ERROR] Could not resolve "./z"\n\n1 error', '✘ [ERROR] Could not resolve "./z"'),
        (
            "throw err;\nError: Cannot find module 'x'\n  at a (b:1)\n}\n\nNode.js v20.20.2",
            "Error: Cannot find module 'x'",
        ),
        (
            "npm error code ETARGET\nnpm error notarget No matching version.\nnpm error A log",
            "npm error notarget No matching version.",
        ),
        ("go: errors parsing go.mod:\ngo.mod:3: unknown: x\nmore", "go.mod:3: unknown: x"),
        (
            "error: linking with `cc` failed\n  = note: lld: error: undefined symbol: z\nerror: no",
            "error: linking with `cc` failed: lld: error: undefined symbol: z",
        ),
        (
            "error: failed to run custom build command\nCaused by:\n  exit status: 101\n"
            "  thread 'main' panicked at build.rs:1:11:\n  protoc is missing\n  note: run with",
            "error: failed to run custom build command: protoc is missing",
        ),
        (
            "error: failed to get `q`\nCaused by:\n  failed to read `q`\nCaused by:\n  No file",
            "error: failed to get `q`: failed to read `q`: No file",
        ),
    ],
)
def test_the_line_that_explains_a_failed_build_is_quoted(output, quoted):
    assert builds.first_error(output) == quoted
