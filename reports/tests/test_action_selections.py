"""The action treats native targets, and names with unusual characters, as GitHub requires."""

import os
import subprocess

import pytest
import yaml

from fuzzfarm.harness.changes.changed_files import changes
from fuzzfarm.reports.action import artifacts, native
from fuzzfarm.reports.action.action_inputs import ActionInputs, read, within_job_limit
from fuzzfarm.reports.nightly import jobs
from fuzzfarm.reports.tests.player import ROOT, Github
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.libfuzzer.tests import rust_server
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import BUG, FIX, commit, edit, require
from fuzzfarm.triage.tests.github_server import TOKEN, serving

TEST = {"scripts/test_a.py": "import hypothesis\n"}
GO = {
    "go.mod": "module a\n",
    "p/a_test.go": 'package p\nimport "testing"\nfunc FuzzA(f *testing.F) { f.Fuzz(nil) }\n',
}
SERVER = {"pyproject.toml": '[tool.fuzzfarm.servers.mine]\ntarget = "wire"\ncommand = ["./a"]\n'}
PROGRAMS = """[tool.fuzzfarm.subjects]
sql = { command = ["target/debug/examples/sql"], build = "cargo build --example sql" }
path = { command = ["node", "fuzz/path.mjs"] }
"""
PROGRAM = {"pyproject.toml": PROGRAMS}
MIXED = {"pyproject.toml": f'{PROGRAMS}resp = "mylib:parse"\n'}
WORKFLOW = """
jobs:
  fuzz:
    steps:
      - uses: actions/checkout@COMMIT
      - uses: OWNER/fuzzfarm@COMMIT
        with: {select: "fuzz/fuzz_targets/header.rs --executions 3000", name: "fuzz/a:b,c"}
"""


@pytest.fixture
def server(tmp_path, monkeypatch):
    folder = rust_server.write(tmp_path / "server")
    monkeypatch.chdir(folder)
    return folder


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")


@pytest.mark.parametrize("mode", ["hunt", "gate"])
@pytest.mark.parametrize(
    ("select", "files", "has_python"),
    [
        ("", {"requirements.txt": "absent-q\n", "scripts/release.py": ""}, False),
        ("--executions 5", {}, False),
        ("fuzz --executions 5", TEST, False),
        ("fuzz/fuzz_targets/header.rs fuzz/corpus/header", TEST, False),
        ("./p:FuzzA", GO | TEST, False),
        ("./...", GO, False),
        ("wire@mine", SERVER | TEST, False),
        ("", PROGRAM, False),
        ("sql path:total", MIXED | TEST, False),
        ("sql@program:sql", MIXED, False),
        ("sql@reference", PROGRAM, True),
        ("sql resp", MIXED, True),
        ("", MIXED, True),
        ("", TEST, True),
        ("fuzz scripts", TEST, True),
        ("fuzz --pytest scripts", TEST, True),
        ("fuzz resp", {}, True),
        ("json:loads", {}, True),
        ("", {"pyproject.toml": '[tool.fuzzfarm]\ntargets = ["absent_q"]\n'}, True),
    ],
)
def test_python_code_in_a_selection_is_recognized(server, mode, select, files, has_python):
    write(server, files)
    inputs = read({"FUZZFARM_SELECT": select, "FUZZFARM_MODE": mode})
    assert native.contents(inputs).has_python == has_python


def test_cargo_uses_the_cache_and_takes_its_files_for_outdated(server, tmp_path):
    inputs = read({"RUNNER_TEMP": str(tmp_path)})
    selected, cache = native.contents(inputs), inputs.build_cache / "cargo"
    write(cache, {"release/header": ""})
    assert native.use_cache(inputs, selected, {})["CARGO_TARGET_DIR"] == str(cache)
    assert (cache / "release/header").stat().st_mtime < (server / "src/lib.rs").stat().st_mtime
    assert "CARGO_TARGET_DIR" not in native.use_cache(inputs, selected, {"CARGO_TARGET_DIR": "x"})


def test_the_build_cache_follows_the_dependencies_and_not_the_sources(server):
    first = native.cache_key(read({}), {})
    edit(server / "src/lib.rs", BUG, FIX)
    assert native.cache_key(read({}), {}) == first
    write(server, {"fuzz/Cargo.lock": "version = 4\n"})
    assert native.cache_key(read({}), {}) not in ("", first)
    assert native.cache_key(read({"FUZZFARM_SELECT": "resp"}), {}) == ""


def test_a_native_job_has_time_for_its_build(server):
    job, *_ = jobs.plan(discover(), jobs.NightlySettings(minutes=10))
    assert job.timeout_minutes == 10 + 15 + 60
    inputs = read({"FUZZFARM_MINUTES": "300"})
    assert within_job_limit(inputs, {}, print, builds=True).minutes == 360 - 15 - 60


def test_only_a_program_with_a_build_gets_time_for_it(server):
    write(server, {"pyproject.toml": PROGRAMS.replace('sql" }', 'sql", min-rate = 1000 }')})
    planned = jobs.plan(discover(), jobs.NightlySettings(("sql", "path"), minutes=10))
    assert planned[1].text == "sql:throughput"
    assert [job.timeout_minutes for job in planned] == [10 + 15 + 60, 45 + 15 + 60, 10 + 15]
    selected = [native.contents(read({"FUZZFARM_SELECT": job.text})) for job in planned]
    assert [code.builds for code in selected] == [True, True, False]


def test_cargo_builds_a_program_where_its_command_expects_it(server, tmp_path):
    write(server, PROGRAM)
    inputs = read({"RUNNER_TEMP": str(tmp_path)})
    selected = native.contents(inputs)
    assert selected.native
    assert "CARGO_TARGET_DIR" not in native.use_cache(inputs, selected, {})


def test_the_gate_counts_a_lock_file_only_if_it_is_tracked(server):
    (server / ".gitignore").unlink()
    commit(server, "Begin")
    write(server, {"fuzz/Cargo.lock": "a", "fuzz/target/release/header": ""})
    assert changes(server, "HEAD", {}).files == ()
    subprocess.run(["git", "add", "fuzz/Cargo.lock"], check=True)
    assert changes(server, "HEAD", {}).files == (server / "fuzz/Cargo.lock",)


def names_of(name, folder):
    step = yaml.safe_load((ROOT / "action.yml").read_bytes())["runs"]["steps"][0]
    output = folder / "output"
    output.write_text("")
    variables = {**os.environ, "NAME": name, "GITHUB_OUTPUT": str(output)}
    subprocess.run(["bash", "-eo", "pipefail", "-c", step["run"]], env=variables, check=True)
    return dict(line.split("=", 1) for line in output.read_text().splitlines())


@pytest.mark.integration
def test_each_name_gets_its_own_valid_artifact_and_cache_key(tmp_path):
    found = {character: names_of(f"a{character}b", tmp_path) for character in '-/\\:"<>*?,\n'}
    assert found["-"] == {"job": "a-b", "artifact": "fuzzfarm-a-b"}
    assert found["/"]["job"] == "a/b"  # its cache entries stay valid
    assert len({it["artifact"] for it in found.values()}) == len(found)
    assert all(it["artifact"].replace("-", "").isalnum() for it in found.values())
    assert not any("," in it["job"] for it in found.values())


def test_an_artifact_is_known_by_the_name_of_its_job(tmp_path):
    inputs = read({"RUNNER_TEMP": str(tmp_path)})
    write(inputs.arrived, {f"fuzzfarm-a-b-1/{artifacts.NAME}": "a/b"})
    assert list(artifacts.arrived(inputs)) == ["a/b"]


@pytest.mark.nightly
def test_a_rust_job_ignores_python_files_and_keeps_its_build(server, tmp_path):
    require("cargo", "clang")
    write(server, {".python-version": "3.10\n", "requirements.txt": "./absent\n"})
    commit(server, "Begin")
    with serving(repo="me/server") as github:
        hub = Github(tmp_path / "hub", github.url, TOKEN, github.repo)
        first = hub.play(server, WORKFLOW)["fuzz"]
        assert first.outputs["new-crashes"] == "1", first.log
        assert len(list(hub.folder.glob("artifacts/1/fuzzfarm-fuzz-a-b-c-*/reports"))) == 1
        (entry,) = hub.cache("", "fuzzfarm/build-cache").iterdir()
        assert list(entry.glob("cargo/*/release/header"))

        edit(server / "src/lib.rs", BUG, FIX)
        commit(server, "Fix")
        for file in entry.rglob("*"):  # as if a job on the old commit had ended just now
            os.utime(file, (2**32, 2**32))
        second = hub.play(server, WORKFLOW)["fuzz"]
    assert (second.failed, second.outputs["corpus"]) == (False, "restored"), second.log
    assert "Failed to save" not in second.log


@pytest.mark.parametrize(
    ("select", "has_consent"),
    [
        ((), False),
        (("shop.main:app", "path@wsgi://web:app", "kv@mine"), False),
        (("kv@tcp://127.0.0.1:6379",), True),
    ],
)
def test_only_an_address_in_the_selection_allows_changes_to_a_server(select, has_consent, tmp_path):
    assert ActionInputs(select, "hunt", None, "none", "all", tmp_path).has_consent is has_consent
