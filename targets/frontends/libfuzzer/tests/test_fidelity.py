"""A binary behaves under fuzzfarm as it does under plain libFuzzer."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import shutil
import subprocess

import pytest

from fuzzfarm.harness.engines.libfuzzer.binary import Binary
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.frontends.libfuzzer import TARGET
from fuzzfarm.targets.frontends.libfuzzer.describing import describe
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

SIGNALS = pathlib.Path(__file__).with_name("signals.c")
MUTATOR = """\
#include <stdlib.h>
#include <string.h>

static size_t framed(char *data, size_t size, size_t most) {
  if (most < 4096) exit(1); /* libFuzzer does not limit the length for a custom mutator */
  memset(data, '-', size);
  data[0] = '<', data[size - 1] = '>';
  return size;
}

size_t LLVMFuzzerCustomMutator(char *data, size_t size, size_t most, unsigned seed) {
  return framed(data, 2 + seed % 50, most);
}

size_t LLVMFuzzerCustomCrossOver(const char *one, size_t size, const char *other,
                                 size_t other_size, char *data, size_t most, unsigned seed) {
  return framed(data, 100, most);
}

static void reject_frame(void) { abort(); }

int LLVMFuzzerTestOneInput(const char *data, size_t size) {
  if (size && (data[0] != '<' || data[size - 1] != '>')) reject_frame();
  if (size == 100) abort();
  return 0;
}
"""
HELPERS = """\
#include <stdlib.h>

static void die(void) { abort(); }
static void fatal(void) { die(); }
static void assert_failed(void) { fatal(); }
static void my_assert(int holds) { if (!holds) assert_failed(); }

static void read_header(size_t size) { my_assert(size != 1); }
static void read_body(size_t size) { my_assert(size != 2); }

int LLVMFuzzerTestOneInput(const char *data, size_t size) {
  read_header(size);
  read_body(size);
  return 0;
}
"""
LEAKS = """\
#![no_main]
use std::hint::black_box;

#[inline(never)]
fn forget_key(data: &[u8]) { black_box(Box::leak(data.to_vec().into_boxed_slice())); }

#[inline(never)]
fn forget_value(data: &[u8]) { black_box(Box::leak(data[1..].to_vec().into_boxed_slice())); }

#[no_mangle]
unsafe extern "C" fn LLVMFuzzerTestOneInput(start: *const u8, size: usize) -> i32 {
    match std::slice::from_raw_parts(start, size) {
        data @ [b'k', _, ..] => forget_key(data),
        data @ [b'v', _, ..] => forget_value(data),
        _ => {}
    }
    0
}
"""


@pytest.fixture
def farm(tmp_path, monkeypatch):
    project = tmp_path / "project"
    (project / "target_seed_corpus").mkdir(parents=True)
    (project / "pyproject.toml").touch()
    monkeypatch.chdir(project)
    return Farm(tmp_path / "home", project)


def run(farm, executions, *seeds):
    for number, data in enumerate(seeds):
        (farm.project / "target_seed_corpus" / str(number)).write_bytes(data)
    return farm.fuzz("run", "./target", "--jobs", "1", "--executions", str(executions))


def crashes(farm):
    """Return the function and the state of each crash of the last run."""
    found = farm.said("CrashFound")
    return sorted((it["title"].split(" in ")[1].split(": ")[0], it["state"]) for it in found)


@pytest.mark.nightly
def test_rust_leaks_are_found_unless_the_user_switches_them_off(farm):
    require("clang", "rustc")
    query = ["clang", "-###", "-fsanitize=fuzzer", "-x", "c", os.devnull]
    words = subprocess.run(query, capture_output=True, text=True, check=True).stderr.split('"')
    links = (next(it for it in words if "clang_rt.fuzzer" in it), "-lstdc++", "-lm", "-lc")
    coverage = ("level=4", "inline-8bit-counters", "pc-table")
    pathlib.Path("target.rs").write_text(LEAKS)
    command = ["rustc", "-g", "-O", "-Zsanitizer=address", "-Cforce-frame-pointers", "target.rs"]
    command += ["-Cpasses=sancov-module", *(f"-Clink-arg={it}" for it in links)]
    command += [f"-Cllvm-args=-sanitizer-coverage-{it}" for it in coverage]
    subprocess.run(command, env={**os.environ, "RUSTC_BOOTSTRAP": "1"}, check=True)
    pathlib.Path("target.options").write_text("[asan]\ndetect_odr_violation=0\n")
    quiet = dataclasses.replace(farm, variables={"ASAN_OPTIONS": "detect_leaks=0"})
    assert run(quiet, 100, b"key", b"value").code == 0
    assert run(farm, 100).code == 1
    assert crashes(farm) == [(f"target::forget_{it}", "confirmed") for it in ("key", "value")]


@pytest.mark.parametrize(
    ("variables", "section", "wants_leaks"),
    [
        ({"ASAN_OPTIONS": "detect_leaks=0"}, "strict_memcmp=1", False),
        ({"ASAN_OPTIONS": "detect_leaks=0"}, "detect_leaks=1", True),
        ({"ASAN_OPTIONS": "verbosity=0 detect_leaks='no'"}, "strict_memcmp=1", False),
        (
            {"ASAN_OPTIONS": "verbosity=0", "LSAN_OPTIONS": "detect_leaks=0"},
            "detect_leaks=1",
            False,
        ),
    ],
)
@pytest.mark.usefixtures("farm")
def test_the_options_file_follows_the_users_options(monkeypatch, variables, section, wants_leaks):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    shutil.copy(shutil.which("true"), "target")
    pathlib.Path("target.options").write_text(f"[asan]\n{section}\n")
    binary = Binary(describe("target").described.settings, TARGET.checks["fuzz"])
    options = binary.environment(leaks=True)["ASAN_OPTIONS"]
    assert f":{variables['ASAN_OPTIONS']}:{section}:" in options
    assert binary.wants_leaks == wants_leaks


def build(*flags, source=SIGNALS, sanitizers="fuzzer,address"):
    require("clang")
    command = ["clang", "-g", f"-fsanitize={sanitizers}", *flags, source, "-o", "target"]
    subprocess.run(command, check=True)


def habits(letters):
    return [f"{it}{it.upper()}{it}!".encode() for it in letters]


def starts(farm):
    (log,) = farm.home.glob("runs/*/jobs/*/0/log.txt")
    return log.read_text(errors="replace").count("INFO: Seed: ")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("flag", "sanitizers"),
    [
        ("-DWHEN=INITIALIZATION", "fuzzer,address"),
        pytest.param("-DWHEN=INITIALIZATION", "fuzzer", marks=pytest.mark.nightly),
        pytest.param("-DWHEN=FIRST_USE", "fuzzer,address", marks=pytest.mark.nightly),
        pytest.param("-DSTYLE=0", "fuzzer,address", marks=pytest.mark.nightly),
    ],
)
def test_a_target_keeps_its_signal_handlers_and_the_library(farm, flag, sanitizers):
    build(flag, sanitizers=sanitizers)
    done = run(farm, 50, *habits("gbsdaptfz"))
    assert crashes(farm) == [("real_bug", "confirmed")]
    assert starts(farm) == 1, done.stdout


@pytest.mark.nightly
def test_a_target_that_takes_the_breakpoints_runs_without_the_library(farm):
    build("-DWHEN=CONSTRUCTOR")
    run(farm, 50, *habits("gbsz"))
    assert crashes(farm) == [("real_bug", "confirmed")]


@pytest.mark.integration
def test_a_failure_that_needs_the_library_is_no_crash(farm):
    build()
    done = run(farm, 50, *habits("l"))
    assert (done.code, farm.crashes) == (0, {})
    assert done.stdout.count("failed only with the library") == 1
    assert "in dislike_library" in done.stdout
    assert farm.fuzz("replay", "target_seed_corpus/0", "./target").code == 0


@pytest.mark.nightly
def test_a_target_that_closes_the_librarys_pipe_loses_no_crash(farm):
    build()
    assert "closes files that it did not open" in run(farm, 50, *habits("c")).stdout
    assert crashes(farm) == [("real_bug", "confirmed")]


@pytest.mark.nightly
@pytest.mark.parametrize(("lifetime", "executions"), [(40, 45), (5000, 5100)])
def test_the_library_is_not_blamed_for_state_from_earlier_inputs(farm, lifetime, executions):
    build(f"-DLIFETIME={lifetime}")
    done = run(farm, executions, b"plain")
    assert crashes(farm) == [("wear_out", "flaky")]
    assert "library" not in done.stdout


@pytest.mark.nightly
@pytest.mark.parametrize("variables", [{}, {"FUZZ_NO_PRELOAD": "1"}], ids=["library", "plain"])
def test_a_bug_does_not_hide_another_that_fails_through_the_same_helpers(farm, variables):
    pathlib.Path("target.c").write_text(HELPERS)
    build(source="target.c")
    run(dataclasses.replace(farm, variables=variables), 10, b"a", b"ab", b"abc")
    assert crashes(farm) == [("read_body", "confirmed"), ("read_header", "confirmed")]


@pytest.mark.nightly
def test_a_custom_mutator_makes_all_inputs(farm):
    pathlib.Path("target.c").write_text(MUTATOR)
    build(source="target.c")
    run(farm, 3000, b"<>")
    assert crashes(farm) == [("LLVMFuzzerTestOneInput", "confirmed")]
    (crash,) = farm.crashes
    assert farm.triage("minimize", crash).code == 0
    assert [*farm.crashes] == [crash]
