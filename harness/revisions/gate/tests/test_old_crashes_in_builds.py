"""The gate builds the base of compiled code, to learn whether it has a crash too."""

from __future__ import annotations

import json
import subprocess

import pytest

from fuzzfarm.harness.revisions.gate.tests.test_old_crashes import (
    append,
    assert_new,
    assert_old,
    check_both,
    committed,
    gate,
)
from fuzzfarm.harness.tests import farm as farms
from fuzzfarm.harness.tests.farm import (
    PATIENCE_S,
    git,
)
from fuzzfarm.targets.frontends.libfuzzer.tests import rust_server, test_builds
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, edit, repository, require

GO_TEST = """\
package m

import "testing"

func FuzzLast(f *testing.F) {
	f.Add([]byte("a"))
	f.Fuzz(func(t *testing.T, data []byte) { Last(data) })
}
"""
GO = {
    "go.mod": "module example.test/m\n\ngo 1.22\n",
    "m.go": "package m\n\nfunc Last(data []byte) []byte {\n\treturn data[len(data)+1:]\n}\n",
    "m_test.go": GO_TEST,
}
C = {"src/parse.c": test_builds.SOURCE, "pyproject.toml": test_builds.SETTINGS, ".gitignore": "out"}
LATE_CLOCK = """\
import os, time
usual = time.monotonic
time.monotonic = lambda: usual() + 3600 * os.path.exists({mark!r})
"""
"""The start of a command whose clock jumps by an hour when a file appears."""


@pytest.mark.nightly
def test_a_binary_with_a_build_command(tmp_path):
    require("clang")
    farm = committed(tmp_path, C)
    git(farm.project, "mv", "src/parse.c", "src/read.c")
    edit(farm.project / "pyproject.toml", "src/parse.c", "src/read.c")
    edit(farm.project / "src/read.c", "parse(", "read_row(")
    check_both(farm, "src/read.c", bug=(test_builds.BUG, test_builds.FIX))


@pytest.mark.nightly
def test_a_base_that_does_not_build_or_has_no_build_command(tmp_path):
    require("clang")
    farm = committed(tmp_path, C | {"pyproject.toml": ""})
    append(farm.project / "pyproject.toml", test_builds.SETTINGS)
    assert_old(gate(farm))
    append(farm.project / "src/parse.c", "broken")
    commit(farm.project, "Break the build")
    edit(farm.project / "src/parse.c", "broken", "")
    assert_new(gate(farm), f"see its log {farm.home}/gate/builds/base.log")


@pytest.mark.integration
def test_a_base_whose_build_outlasts_the_time_limit(tmp_path, monkeypatch):
    require("clang")
    farm, mark = committed(tmp_path, C), tmp_path / "building"
    monkeypatch.setattr(farms, "COMMAND", LATE_CLOCK.format(mark=str(mark)) + farms.COMMAND)
    endless = f"grep -q broken src/parse.c && touch {mark} && sleep 3600"
    edit(farm.project / "pyproject.toml", "mkdir", f"{endless}; mkdir")
    append(farm.project / "src/parse.c", "// broken")
    commit(farm.project, "Slow the build down")
    edit(farm.project / "src/parse.c", "// broken", "")
    assert_new(gate(farm, "--minutes", "60"), "the time limit was reached")
    assert farm.wait_until_alone(PATIENCE_S) == []


@pytest.mark.nightly
def test_cargo_fuzz(tmp_path):
    require("cargo", "clang")
    farm = committed(tmp_path, rust_server.files(("header",)))
    check_both(farm, "src/lib.rs", "--executions", "3000", bug=(rust_server.BUG, rust_server.FIX))


@pytest.mark.nightly
def test_go(tmp_path):
    require("go")
    caches = json.loads(subprocess.check_output(["go", "env", "-json", "GOCACHE", "GOPATH"]))
    farm = committed(tmp_path, GO, **caches)
    check_both(farm, "m.go", bug=("(data)+1:", "(data)+0:"))
    commit(farm.project, "Bring the bug back")
    for name in ("m.go", "m_test.go"):
        edit(farm.project / name, "Last", "Tail")
    assert_old(gate(farm))


@pytest.mark.nightly
def test_a_build_may_use_a_submodule_and_ask_git_for_its_version(tmp_path):
    require("clang")
    commit(repository(tmp_path / "library", {"parse.c": test_builds.SOURCE}), "Begin")
    settings = test_builds.SETTINGS.replace("mkdir", "git describe --tags && mkdir")
    farm = committed(tmp_path, {"pyproject.toml": settings, ".gitignore": "out"})
    git(farm.project, "-c", "protocol.file.allow=always", "submodule", "add", "../library", "src")
    commit(farm.project, "Add the library")
    git(farm.project, "tag", "v1")
    append(farm.project / "pyproject.toml")
    assert_old(gate(farm))
