"""cargo-fuzz folders: how they are named, built and fuzzed."""

from __future__ import annotations

import json
import os
import pathlib
import shutil

import pytest

from fuzzfarm.harness.planning import libfuzzer_arguments, planning
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.reports.nightly import jobs
from fuzzfarm.targets.discovery.own_code import selections_of
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.libfuzzer import cargo_build, cargo_toolchain
from fuzzfarm.targets.frontends.libfuzzer.tests import rust_server
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import (
    BUG,
    FIX,
    TARGETS,
    commit,
    edit,
    require,
)
from fuzzfarm.targets.support.errors import FarmError, MissingError

HEADER = "libfuzzer:fuzz@cargo://fuzz?bin=header"
FUZZ = ("--jobs", "1", "--executions", "3000")


@pytest.fixture
def server(tmp_path, monkeypatch):
    monkeypatch.chdir(rust_server.write(tmp_path / "server"))
    for name in ("RUSTFLAGS", cargo_toolchain.ENCODED, "CARGO_TARGET_DIR"):
        monkeypatch.delenv(name, raising=False)
    return tmp_path / "server"


def built(server, name="header"):
    (selected,) = select(selections_of(name), discover())
    return cargo_build.prepare(selected, server.parent / "home").subject.described.settings


@pytest.mark.parametrize("text", ["fuzz", "fuzz/", ".", "fuzz/Cargo.toml", "fuzz/fuzz_targets"])
def test_a_folder_stands_for_all_its_targets(server, text):
    assert selections_of(text) == tuple(HEADER.replace("header", name) for name in TARGETS)


@pytest.mark.parametrize("text", ["header", "../fuzz:header", "../fuzz/fuzz_targets/header.rs"])
def test_one_target_is_named_from_any_folder(server, monkeypatch, text):
    monkeypatch.chdir("src")
    assert selections_of(text) == (HEADER,)


@pytest.mark.parametrize("text", ["header", "fuzz/fuzz_targets/header.rs"])
def test_a_corpus_folder_may_follow_a_target(server, text):
    divided = libfuzzer_arguments.divided([text, "fuzz/corpus/header"])
    assert divided == ((text,), (pathlib.Path("fuzz/corpus/header"),))


def test_a_target_has_its_own_corpus_and_dictionary(server):
    (server / "fuzz/fuzz_targets/header.dict").write_text('":"\n')
    header, query = (it.subject for it in select([HEADER, *selections_of("query")], discover()))
    assert header.described.settings["seeds"] == [str(server / "fuzz/corpus/header")]
    assert header.inputs.dictionary == str(server / "fuzz/fuzz_targets/header.dict")
    assert (query.described.settings["seeds"], query.inputs.dictionary) == ([], None)


def test_each_target_is_a_nightly_job_even_without_git(server):
    shutil.rmtree(".git")
    planned = jobs.plan(discover(), jobs.settings())
    assert [job.select for job in planned] == [(f"fuzz/fuzz_targets/{it}.rs",) for it in TARGETS]


@pytest.mark.parametrize(
    ("text", "more", "message"),
    [
        ("src/lib.rs", "", "is not a cargo-fuzz target"),
        ("libfuzzer:fuzz@cargo://fuzz?bin=x", "", "its targets are frame, header"),
        ("fuzz", "[package.metadata.fuzzfarm]\nsanitizer = 'x'", "use auto, address"),
        ("fuzz", "[[", "Cargo.toml cannot be read"),
    ],
)
def test_a_mistake_is_explained(server, text, more, message):
    with (server / "fuzz/Cargo.toml").open("a") as file:
        file.write(more)
    with pytest.raises(FarmError, match=message):
        select(selections_of(text), discover())


def test_a_missing_cargo_is_explained(server, monkeypatch):
    monkeypatch.setenv("PATH", str(server))
    with pytest.raises(MissingError, match="building fuzz needs cargo, which is not on PATH"):
        built(server)


def test_the_flags_of_the_configuration_apply_unless_the_variable_is_set(server, monkeypatch):
    monkeypatch.setenv("CARGO_HOME", str(server / "none"))
    (server / ".cargo").mkdir()
    (server / ".cargo/config.toml").write_text('build.rustflags = ["--cfg", "tokio_unstable"]')
    assert cargo_toolchain.user_flags(server / "fuzz", "x") == ["--cfg", "tokio_unstable"]
    monkeypatch.setenv("RUSTFLAGS", "--cfg other")
    assert cargo_toolchain.user_flags(server / "fuzz", "x") == ["--cfg", "other"]


@pytest.mark.parametrize(
    ("file", "text", "is_full"),
    [
        ("fuzz/Cargo.toml", "[profile.release]\ndebug = 1", False),
        ("fuzz/Cargo.toml", "[profile.release]\ndebug = true", True),
        ("fuzz/Cargo.toml", "[profile.release.package.server]\ndebug = 'full'", True),
        ("Cargo.toml", "[profile.release]\ndebug = 2", False),
        ("Cargo.toml", "[workspace]\n[profile.release]\ndebug = 2", True),
        ("Cargo.toml", "[workspace]\nexclude = ['fuzz']\n[profile.release]\ndebug = 2", False),
        (".cargo/config.toml", "profile.release.debug = 2", True),
        (".cargo/config.toml", "build.rustflags = ['-C', 'debuginfo=2']", True),
        (".cargo/config.toml", "build.rustflags = ['-Cdebuginfo=0']", False),
    ],
)
def test_full_debug_information_is_kept_if_it_is_set(server, monkeypatch, file, text, is_full):
    monkeypatch.setenv("CARGO_HOME", str(server / "none"))
    (server / ".cargo").mkdir()
    with (server / file).open("a") as opened:
        opened.write(text)
    flags = cargo_toolchain.user_flags(server / "fuzz", "x")
    assert cargo_toolchain.wants_full_debug_info(server / "fuzz", flags) == is_full


@pytest.mark.parametrize(
    "dependency",
    [
        'libfuzzer-sys = { version = "0.15", package = "libafl_libfuzzer" }',
        'libafl_libfuzzer = "0"',
    ],
)
def test_a_folder_that_uses_libafl_is_rejected_before_the_build(server, dependency):
    edit(server / "fuzz/Cargo.toml", 'libfuzzer-sys = { path = "libfuzzer-sys" }', dependency)
    with pytest.raises(FarmError, match=r"^fuzz/Cargo\.toml uses LibAFL, .* `libfuzzer-sys = "):
        built(server)


@pytest.mark.nightly
def test_libafl_is_recognized_in_the_binary(server):
    require("cargo", "clang")
    (server / "fuzz/fuzz_targets/header.rs").write_text('fn main() { panic!("libafl_bolts") }')
    with pytest.raises(FarmError, match="uses LibAFL"):
        built(server)
    (binary,) = server.glob("fuzz/target/*/release/header")
    with pytest.raises(FarmError, match="header uses LibAFL"):
        selections_of(str(binary))


@pytest.mark.nightly
def test_a_panic_is_found_located_and_fixed(tmp_path):
    require("cargo", "clang")
    farm = Farm(tmp_path / "home", rust_server.write(tmp_path / "server", ("header",)))
    done = farm.fuzz("run", *FUZZ)
    assert done.code == 1, done.stderr
    (crash,) = farm.crashes
    assert "cargo fuzz run header " in farm.triage("show", crash).stdout
    (result,) = json.loads(farm.triage("export", "--format", "sarif").stdout)["runs"][0]["results"]
    location = result["locations"][0]["physicalLocation"]
    assert (location["artifactLocation"]["uri"], location["region"]["startLine"]) == (
        "src/lib.rs",
        5,
    )

    target = farm.project / "fuzz/fuzz_targets/header.rs"
    edit(target, "header(data)", "header(&data[..0])")
    assert "not the code under test" in farm.triage("verify", crash, "--times", "1").stdout
    edit(target, "header(&data[..0])", "header(data)")

    edit(farm.project / "src/lib.rs", BUG, "missing")
    failed = farm.triage("verify", crash)
    assert failed.code == 3  # the crash could not be verified
    assert "cannot find value `missing`" in failed.stderr
    assert "error[E0425]" in pathlib.Path(failed.stderr.split()[-1]).read_text()
    edit(farm.project / "src/lib.rs", "missing", FIX)
    farm.triage("verify", crash)
    assert farm.crashes[crash]["state"] == "fixed"


@pytest.mark.integration
def test_a_workspace_with_features_and_flags_is_built(server, monkeypatch):
    require("cargo", "clang")
    with (server / "Cargo.toml").open("a") as file:
        file.write('[workspace]\nmembers = ["fuzz"]\n[profile.release]\nlto = true\nstrip = true\n')
    with (server / "fuzz/Cargo.toml").open("a") as file:
        file.write('required-features = ["own"]\n[features]\nown = []\nall = []\n')
        file.write('default = ["usual"]\nusual = []\n')
        file.write('[package.metadata.fuzzfarm]\nfeatures = ["all"]\nsanitizer = "none"\n')
        file.write("default-features = false\n")
    with (server / "fuzz/fuzz_targets/range.rs").open("a") as file:
        file.write('#[cfg(not(all(mine, fuzzing, feature = "all")))]\ncompile_error!("flags");\n')
        file.write('#[cfg(feature = "usual")]\ncompile_error!("default features");\n')
    (server / "fuzz/fuzz_targets/frame.rs").write_text("not Rust")
    monkeypatch.setenv("RUSTFLAGS", "--cfg mine")
    monkeypatch.setenv("CARGO_TARGET_DIR", "my output")
    binary = pathlib.Path(built(server, "range")["binary"])
    assert binary.is_relative_to(server / "my output")
    assert b"__libfuzzer_sys_run" in binary.read_bytes()
    assert b"__asan_init" not in binary.read_bytes()
    assert str(server / "src/range.rs") in built(server)["compiled"]
    with pytest.raises(FarmError, match=r"build of fuzz/fuzz_targets/frame\.rs failed: error"):
        built(server, "frame")


RUSTC_WITHOUT_SANITIZERS = """#!/bin/sh
if [ "$*" = "--print sysroot" ]; then dirname "$0"; else exec rustc "$@"; fi
"""


@pytest.mark.integration
def test_a_toolchain_without_the_sanitizer_builds_with_a_warning(server, monkeypatch, capsys):
    require("cargo", "clang")
    (server / "rustc").write_text(RUSTC_WITHOUT_SANITIZERS)
    (server / "rustc").chmod(0o755)
    monkeypatch.setenv("RUSTC", str(server / "rustc"))
    assert b"__asan_init" not in pathlib.Path(built(server)["binary"]).read_bytes()
    assert "building fuzz without AddressSanitizer" in capsys.readouterr().err


CARGO_FUZZ = """#!/bin/sh
echo "$@" >> "$(dirname "$0")/calls"
for name in level=4 inline-8bit-counters pc-table trace-compares; do
    RUSTFLAGS="-Cllvm-args=-sanitizer-coverage-$name $RUSTFLAGS"
done
export RUSTFLAGS="-Cpasses=sancov-module -Cdebug-assertions -Zsanitizer=$8 $RUSTFLAGS"
exec cargo build --manifest-path "$4/Cargo.toml" --target "$6" --release --bins \\
    --config 'profile.release.debug="line-tables-only"'
"""


def install_cargo_fuzz(folder, monkeypatch):
    (folder / "cargo-fuzz").write_text(CARGO_FUZZ)
    (folder / "cargo-fuzz").chmod(0o755)
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")


@pytest.mark.integration
def test_cargo_fuzz_builds_all_targets_once_if_it_is_installed(server, monkeypatch, tmp_path):
    require("cargo", "clang")
    install_cargo_fuzz(tmp_path, monkeypatch)
    for name in TARGETS:
        assert b"__asan_init" in pathlib.Path(built(server, name)["binary"]).read_bytes()
    (call,) = (tmp_path / "calls").read_text().splitlines()
    assert call.startswith(f"fuzz build --fuzz-dir {server / 'fuzz'} --target ")


@pytest.mark.nightly
@pytest.mark.parametrize("has_cargo_fuzz", [False, True])
def test_an_inlined_method_keeps_its_type(server, monkeypatch, tmp_path, has_cargo_fuzz):
    require("cargo", "clang")
    if has_cargo_fuzz:
        install_cargo_fuzz(tmp_path, monkeypatch)
    monkeypatch.setenv("CARGO_PROFILE_RELEASE_DEBUG", "0")
    edit(server / "src/range.rs", "self.last.saturating_sub(self.first)", "self.last - self.first")
    edit(server / "src/range.rs", "    pub fn", "    #[inline(always)] pub fn")
    farm = Farm(tmp_path / "home", server)
    assert farm.fuzz("run", "range", *FUZZ).code == 1
    (crash,) = farm.crashes
    assert "Range::length" in farm.triage("show", crash).stdout


SAME_PANIC = """
use std::ptr::copy_nonoverlapping;

unsafe fn left(at: *mut u8, size: usize) { copy_nonoverlapping(at.add(1), at, size + 2) }
unsafe fn right(at: *mut u8, size: usize) { copy_nonoverlapping(at, at.add(2), size + 3) }

pub fn header(data: &[u8]) -> usize {
    let mut room = [0u8; 64];
    let (at, size) = (std::hint::black_box(room.as_mut_ptr()), data.len() % 8);
    unsafe { if data.starts_with(b"L") { left(at, size) } else { right(at, size) } }
    size
}
"""


@pytest.mark.nightly
def test_the_compiler_does_not_join_two_panics(server, tmp_path):
    require("cargo", "clang")
    edit(server / "src/lib.rs", "pub fn header", f"{SAME_PANIC}pub fn unused")
    (server / "fuzz/corpus/header/left").write_text("L")
    farm = Farm(tmp_path / "home", server)
    farm.fuzz("run", "header", "-runs=0")
    stacks = [crash["example"]["failure"]["frames"] for crash in farm.crashes.values()]
    assert sorted(stack[-1]["function"] for stack in stacks) == ["server::left", "server::right"]


@pytest.mark.nightly
def test_a_crash_shows_the_typed_input(server, tmp_path):
    require("cargo", "clang")
    edit(server / "src/range.rs", "self.last.saturating_sub(self.first)", "self.last - self.first")
    farm = Farm(tmp_path / "home", server)
    assert farm.fuzz("run", "range", *FUZZ).code == 1
    (crash,) = farm.crashes
    assert "Range {" in farm.triage("show", crash).stdout


@pytest.mark.nightly
def test_the_gate_fuzzes_the_targets_that_are_built_from_a_changed_file(server, tmp_path):
    require("cargo", "clang")
    edit(server / "src/lib.rs", BUG, FIX)
    commit(server, "Begin")
    farm = Farm(tmp_path / "home", server)
    changes = {
        "src/main.rs": (),
        "fuzz/corpus/header/three": ("header",),
        "fuzz/fuzz_targets/query.rs": ("query",),
        "src/range.rs": TARGETS,
    }
    for name, expected in changes.items():
        with (server / name).open("a") as file:
            file.write("// changed\n")
        done = farm.fuzz("gate", "--base", "HEAD", "--json", "--jobs", "1", "--executions", "20")
        assert done.code == 0, done.stderr
        events = map(json.loads, done.stdout.splitlines())
        chosen = [it["target"] for it in events if it["event"] == "TargetChosen" and it["runs"]]
        assert chosen == [f"fuzz:{it}" for it in expected]
        commit(server, name)


@pytest.mark.nightly
def test_bisect_reaches_revisions_that_are_older_than_the_fuzz_folder(tmp_path):
    require("cargo", "clang")
    server = rust_server.write(tmp_path / "server", ("header",))
    (server / "fuzz").rename(tmp_path / "fuzz")
    edit(server / "src/lib.rs", BUG, FIX)
    commit(server, "Begin")
    edit(server / "src/lib.rs", FIX, BUG)
    bad = commit(server, "Break")
    (tmp_path / "fuzz").rename(server / "fuzz")
    commit(server, "Fuzz")
    farm = Farm(tmp_path / "home", server)
    farm.fuzz("run", *FUZZ)
    (crash,) = farm.crashes
    done = farm.triage("bisect", crash, "--json")
    assert json.loads(done.stdout)["first_bad"] == bad, done.stderr


def test_a_project_without_cargo_still_runs_its_python_harness(server, monkeypatch):
    monkeypatch.setenv("PATH", str(server))
    assert HEADER in planning.selected((), ())
    (server / "fuzz_x.py").write_text("import atheris\natheris.Setup([], len)\natheris.Fuzz()\n")
    warnings = []
    chosen = planning.selected((), (), warn=warnings.append)
    assert chosen == ("pyharness:atheris@file://fuzz_x.py",)
    assert warnings[0].endswith("./fuzz:range: cargo is not on PATH")
