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
from fuzzfarm.targets.libfuzzer import TARGET
from fuzzfarm.targets.libfuzzer.describing import describe
from fuzzfarm.targets.libfuzzer.tests.rust_server import require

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
