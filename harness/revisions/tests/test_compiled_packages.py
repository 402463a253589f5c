"""Another revision is compiled with its own modules and crates, and never the working tree's."""

import pytest

from fuzzfarm.harness.jobs.dependencies.revision import DependencyError
from fuzzfarm.harness.revisions.revision_builds import Packages
from fuzzfarm.harness.revisions.tests.checked_out import base_of, commit, run, write
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

MAIN = """package main

import (
    "fmt"

    "example.invalid/lib"
)

func main() { fmt.Print(lib.Value) }
"""
MODULE = "module example.invalid/{}\n\ngo 1.22\n"
REPLACED = "require example.invalid/lib v0.0.0\nreplace example.invalid/lib => {}\n"


def library(value):
    source = f'package lib\n\nconst Value = "{value}"\n'
    return {"lib/go.mod": MODULE.format("lib"), "lib/lib.go": source}


@pytest.mark.nightly_cases("relative")
@pytest.mark.integration
@pytest.mark.parametrize(
    "layout", ["relative", "absolute", "ignored vendor", "added vendor", "go.work", "GOWORK"]
)
def test_a_local_go_module_is_that_of_the_base(tmp_path, monkeypatch, layout):
    require("go")
    tree = tmp_path / "tree"
    module = MODULE.format("app")
    if "work" in layout.lower():
        write(tree, {"go.work": "go 1.22\n\nuse ./app\nuse ./lib\n"})
    else:
        module += REPLACED.format(tree / "lib" if layout == "absolute" else "../lib")
    ignored = "go.work\n" if layout == "added vendor" else "go.work\nvendor\n"
    write(
        tree, {".gitignore": ignored, "app/go.mod": module, "app/main.go": MAIN} | library("base")
    )
    commit(tree)
    write(tree, library("today"))
    if layout == "GOWORK":
        monkeypatch.setenv("GOWORK", str(tree / "go.work"))
    if "vendor" in layout:
        run(tree / "app", "go", "mod", "vendor")
        run(tree, "git", "add", "--all")
    with base_of(tree, Packages.COMPILED, "app") as app:
        assert run(app, "go", "run", ".") == "base"
    assert run(tree / "app", "go", "run", ".") == "today"


@pytest.mark.integration
def test_a_crate_keeps_the_versions_of_an_ignored_lock_and_has_its_own_path_dependency(tmp_path):
    require("cargo")
    tree = tmp_path / "tree"
    package = '[package]\nname = "{}"\nversion = "0.1.0"\nedition = "2021"\n'
    needs = f'[dependencies]\nitoa = "1"\nown = {{ path = "{tree}/own" }}\n'
    write(tree, {".gitignore": "target\nCargo.lock\n", "own/Cargo.toml": package.format("own")})
    write(tree, {"app/Cargo.toml": package.format("app") + needs})
    write(tree, {"app/src/lib.rs": "", "own/src/lib.rs": ""})
    commit(tree)
    run(tree / "app", "cargo", "update", "itoa", "--precise", "1.0.5")
    with base_of(tree, Packages.COMPILED, "app") as app:
        used = run(app, "cargo", "tree")
    assert "itoa v1.0.5" in used
    assert f"own v0.1.0 ({app.with_name('own')})" in used


def test_an_ignored_vendor_folder_is_shared_only_while_its_lock_is_the_same(tmp_path):
    tree = tmp_path / "tree"
    write(tree, {".gitignore": "vendor\n", "composer.lock": "1", "vendor/autoload.php": "today"})
    commit(tree)
    with base_of(tree, Packages.COMPILED) as base:
        assert (base / "vendor/autoload.php").read_text() == "today"
    write(tree, {"composer.lock": "2"})
    differs = pytest.raises(DependencyError, match=r"composer\.lock differs")
    with differs, base_of(tree, Packages.COMPILED, name="other"):
        pass
