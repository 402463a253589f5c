"""The base gets Cargo's compiled dependencies, and neither version gets the other's code."""

import subprocess

import pytest

from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.revisions import kept_builds
from fuzzfarm.harness.revisions.project_revisions import Builder
from fuzzfarm.harness.revisions.revision_builds import Packages
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.libfuzzer.tests import rust_server

pytestmark = pytest.mark.integration

PACKAGE = '[package]\nname = "{}"\nversion = "0.1.0"\nedition = "2021"\n'
COUNTING_SCRIPT = """use std::io::Write;
fn main() {
    println!("cargo:rerun-if-env-changed=ENGINE");
    let value = std::env::var("ENGINE").unwrap_or_default();
    std::fs::write(std::env::var("OUT_DIR").unwrap() + "/value", value).unwrap();
    let log = concat!(env!("CARGO_MANIFEST_DIR"), "/builds");
    let mut log = std::fs::File::options().create(true).append(true).open(log).unwrap();
    writeln!(log, "built").unwrap();
}
"""
MAIN = 'fn main() { print!("{}", keel::version()) }\n'
JSON = "cargo build --message-format=json-render-diagnostics"
LAYOUTS = {
    "server": ("target/debug/keel", "cargo build"),
    "example": ("target/debug/examples/x", "cargo build --example x --target-dir target"),
    "crate": ("fuzz/bin/x", f"cd fuzz/x && {JSON}"),
    "shared": ("bin/keel", JSON),
}


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


def engine_in(folder):
    """Write a dependency outside the repository, and return the line for a manifest."""
    value = 'pub const VALUE: &str = include_str!(concat!(env!("OUT_DIR"), "/value"));'
    files = {"Cargo.toml": PACKAGE.format("engine"), "build.rs": COUNTING_SCRIPT}
    write(folder / "engine", {**files, "src/lib.rs": value})
    return f'engine = {{ path = "{folder}/engine" }}\n'


def library(version):
    return f'pub fn version() -> String {{ format!("{version}{{}}", engine::VALUE) }}\n'


def state(folder):
    files = (file for file in folder.rglob("*") if ".git" not in file.parts)
    return {file: (file.stat().st_mtime_ns, file.stat().st_nlink) for file in files}


class Project:
    """A crate whose program prints `base` in the commit, and `change` in the working tree."""

    def __init__(self, folder, layout):
        self.folder = folder
        self.program, build = LAYOUTS[layout]
        farm = programs.empty_project(folder, "rust")
        self.tree = farm.project
        entry = f'target = "wire"\ncommand = ["{self.program}", "{{port}}"]\nbuild = "{build}"\n'
        glue = '[workspace]\n[dependencies]\nkeel = { path = "../.." }\n'
        files = {
            "pyproject.toml": f"[tool.fuzzfarm.servers.mine]\n{entry}",
            "Cargo.toml": f"{PACKAGE.format('keel')}[dependencies]\n{engine_in(folder)}",
            "fuzz/x/Cargo.toml": PACKAGE.format("x") + glue,
            "fuzz/x/.cargo/config.toml": '[build]\ntarget-dir = "../../target"\n',
            "src/lib.rs": library("base"),
        }
        mains = dict.fromkeys(("src/main.rs", "examples/x.rs", "fuzz/x/src/main.rs"), MAIN)
        write(self.tree, files | mains)
        self.commit = programs.commit(farm)
        self.base = folder / "base"
        git(folder, "clone", str(self.tree), str(self.base))
        write(self.tree, {"src/lib.rs": library("change")})

    @property
    def compilations(self):
        return len((self.folder / "engine/builds").read_text().split())

    def of_change(self):
        builder.prepare(select(["wire@mine"], discover())[0], self.folder / "home")
        return subprocess.check_output(self.tree / self.program, text=True)

    def of_base(self):
        name, scratch = select(["wire@mine"], discover())[0].name, self.folder / "scratch"
        home = Home(self.folder / "home")
        revision = Builder(home, name, self.tree, Packages.COMPILED, base=self.commit)
        before = state(self.tree)
        with revision.entered(self.base, scratch):
            revision.built(self.base, scratch)
        assert state(self.tree) == before
        return subprocess.check_output(self.base / self.program, text=True)


@pytest.fixture
def project_of(tmp_path, monkeypatch):
    def make(layout):
        project = Project(tmp_path, layout)
        monkeypatch.chdir(project.tree)
        monkeypatch.delenv("CARGO_TARGET_DIR", raising=False)
        if layout == "shared":
            monkeypatch.setenv("CARGO_TARGET_DIR", str(tmp_path / "shared"))
        return project

    return make


@pytest.mark.parametrize("layout", LAYOUTS)
def test_the_base_compiles_only_its_own_code_although_its_files_are_older(project_of, layout):
    project = project_of(layout)
    assert project.of_change() == "change"
    assert project.of_base() == "base"
    assert project.of_change() == "change"
    assert project.compilations == 1


@pytest.mark.parametrize("setting", ["variable", "target-dir", "build-dir"])
def test_a_shared_folder_does_not_give_the_change_the_code_of_the_base(
    project_of, monkeypatch, tmp_path, setting
):
    project = project_of("shared")
    if setting != "variable":
        monkeypatch.delenv("CARGO_TARGET_DIR")
        write(tmp_path, {".cargo/config.toml": f'[build]\n{setting} = "shared"\n'})
    assert project.of_base() == "base"
    assert not (tmp_path / "shared").exists()
    assert project.of_change() == "change"


def test_a_dependency_that_is_compiled_again_stays_out_of_the_working_tree(project_of, monkeypatch):
    monkeypatch.setenv("FUZZ_SANDBOX", "off")
    project = project_of("server")
    assert project.of_change() == "change"
    monkeypatch.setenv("ENGINE", "!")
    assert project.of_base() == "base!"


@pytest.mark.nightly
def test_the_gate_does_not_compile_the_dependencies_of_a_cargo_fuzz_target(tmp_path):
    rust_server.require("cargo", "clang")
    server = rust_server.write(tmp_path / "server", ("header",))
    manifest = server / "Cargo.toml"
    manifest.write_text(f"{manifest.read_text()}\n[dependencies]\n{engine_in(tmp_path)}")
    rust_server.commit(server, "Begin")
    farm = programs.Farm(tmp_path / "home", server)
    rust_server.edit(server / "src/lib.rs", "pub mod range;", "pub mod range; // A comment.")
    done = farm.fuzz("gate", "--base", "HEAD", "--jobs", "1", "--executions", "20000")
    assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done.stdout
    assert (tmp_path / "engine/builds").read_text() == "built\n"


@pytest.mark.integration
def test_the_program_of_a_crate_without_dependencies_is_kept_without_cargo_s_files(tmp_path):
    farm = programs.project_of(tmp_path, programs.SQL_IN_RUST)
    programs.commit(farm)
    with (farm.project / "src/lib.rs").open("a") as file:
        file.write("// A comment.\n")
    done = farm.fuzz("gate", "sql:total", "--base", "main", "--jobs", "1", "--executions", "20")
    assert done.code == 0, done.stdout + done.stderr
    (kept,) = (farm.home / kept_builds.FOLDER).iterdir()
    assert (kept / "files/fuzz/bin/fuzz_sql").is_file()
    assert not any(kept.rglob("*.rmeta"))
