"""Another revision runs its own workspace packages, and the versions that its lock file names."""

import os
import shutil
import time

import pytest

from fuzzfarm.harness.changes import checkout
from fuzzfarm.harness.jobs.dependencies import node_manifests, node_packages
from fuzzfarm.harness.jobs.dependencies.revision import DependencyError, Mismatch, revision_of
from fuzzfarm.harness.revisions.revision_builds import Packages
from fuzzfarm.harness.revisions.tests.checked_out import base_of, commit, run, write
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests import programs
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require
from fuzzfarm.targets.toolkit.binaries import builds

pytestmark = pytest.mark.integration
NODE = Packages.NODE | Packages.NODE_WORKSPACE
MANAGERS = ("npm", "pnpm@9.15.9", "yarn@1.22.22", "bun@1.5.0")
INSTALL = {"npm": (), "pnpm": ("--no-frozen-lockfile",), "yarn": (), "bun": ()}


@pytest.fixture
def tree(tmp_path):
    require("node", "npm")
    write(tmp_path / "tree", {".gitignore": "node_modules\ndist\n"})
    return tmp_path / "tree"


@pytest.fixture(params=MANAGERS)
def manager(request, tmp_path, monkeypatch):
    """Return the name of a package manager, which is installed for the test if it is not npm."""
    require("npm")
    name = request.param.partition("@")[0]
    if name != "npm":
        run(tmp_path, "npm", "install", "--prefix", "tools", request.param)
        monkeypatch.setenv("PATH", str(tmp_path / "tools/node_modules/.bin"), prepend=os.pathsep)
    return name


def value(folder, name):
    return run(folder, "node", "--print", f"require('{name}')")


def version(folder, name):
    return run(folder, "node", "--print", f"require('{name}/package.json').version")


def exporting(text):
    return f"module.exports = '{text}';\n"


def install(tree, manager="npm"):
    run(tree, manager, "install", *INSTALL[manager])


def workspace(manager, ms_version):
    own = "workspace:*" if manager == "pnpm" else "*"
    return {
        "package.json": {"private": True, "workspaces": ["packages/*"]},
        "pnpm-workspace.yaml": "packages: ['packages/*']\n",
        "packages/app/package.json": {
            "name": "app",
            "version": "1.0.0",
            "dependencies": {"@shop/digest": own, "ms": ms_version},
        },
        "packages/digest/package.json": {"name": "@shop/digest", "version": "1.0.0"},
    }


def mismatches(tree, lock):
    checkout.copy_of_working_tree.cache_clear()
    copy = revision_of(
        tree, tree, Home(tree.with_name("home")), tree.with_name("logs")
    ).working_copy()
    return {*node_packages.mismatches(copy, copy.checkout / lock.name)}


def tarball(tree, release, source, name="tiny"):
    """Pack a release of a package into the project."""
    folder = tree.with_name(f"{name}-{release}")
    manifest = {"name": name, "version": release, "main": "index.mjs"}
    write(folder, {"package.json": manifest, "index.mjs": source})
    run(tree, "npm", "pack", str(folder))


@pytest.mark.nightly
def test_the_base_has_its_own_workspace_packages_and_versions(tree, manager):
    write(tree, workspace(manager, "2.1.2") | {"packages/digest/index.js": exporting("base")})
    install(tree, manager)
    commit(tree)
    write(tree, {"packages/digest/index.js": exporting("today")})
    with base_of(tree, NODE, "packages/app", "shared") as app:
        assert (value(app, "@shop/digest"), version(app, "ms")) == ("base", "2.1.2")
    assert not tree.with_name("home").exists(), "equal lock files need no installation"

    write(tree, workspace(manager, "2.1.3"))
    lock = node_manifests.lock_in(tree)
    before = lock.read_bytes()
    install(tree, manager)
    assert mismatches(tree, lock) == set()
    for name in ("installed", "kept"):
        shutil.rmtree(tree.with_name("scratch"), ignore_errors=True)
        with base_of(tree, NODE, "packages/app", name) as app:
            assert (value(app, "@shop/digest"), version(app, "ms")) == ("base", "2.1.2")
        assert tree.with_name("scratch").exists() == (name == "installed"), "a build has a log"
        shutil.rmtree(tree.with_name(name))
    assert version(tree / "packages/app", "ms") == "2.1.3"

    write(tree, workspace(manager, "2.1.2"))
    lock.write_bytes(before)
    assert mismatches(tree, lock) == {Mismatch("ms", "2.1.3", "2.1.2")}


def test_a_third_party_package_loads_the_workspace_package_of_the_base(tree):
    write(tree, {"package.json": {"workspaces": ["own"]}, "own/package.json": {"name": "own"}})
    write(tree, {"own/index.js": exporting("base")})
    install(tree)
    commit(tree)
    write(tree, {"node_modules/plugin/index.js": "module.exports = require('own');"})
    write(tree, {"own/index.js": exporting("today")})
    with base_of(tree, NODE) as base:
        assert value(base, "plugin") == "base"


def test_workspace_packages_are_built_in_the_order_of_their_dependencies(tree):
    def package(name, source, needs):
        build = "mkdir -p dist && node --print \"'module.exports=' + require('./source')\""
        manifest = {"name": name, "main": "dist/index.js", "dependencies": needs}
        manifest["scripts"] = {"build": f"{build} > dist/index.js"}
        return {f"{name}/package.json": manifest, f"{name}/source.js": f"module.exports={source}"}

    write(tree, {"package.json": {"workspaces": ["lower", "higher"]}})
    write(tree, package("higher", "require('lower') + 1", {"lower": "*"}) | package("lower", 1, {}))
    install(tree)
    commit(tree)
    write(tree, package("lower", 10, {}))
    run(tree, "npm", "run", "build", "--workspaces")
    with base_of(tree, NODE) as base:
        assert (value(base, "higher"), value(tree, "higher")) == ("2", "11")


def test_packages_are_shared_at_any_depth_but_not_the_generated_glue(tree):
    write(tree, {"web/package.json": {"dependencies": {"tiny": "1"}}, "web/fuzz/glue.mjs": ""})
    write(tree, {"web/node_modules/tiny/index.js": exporting("shared")})
    write(tree, {"web/fuzz/node_modules/fuzzfarm/index.js": ""})
    commit(tree)
    with base_of(tree, NODE) as base:
        assert value(base / "web", "tiny") == "shared"
        assert not (base / "web/fuzz/node_modules").exists()
        builds.run(builds.in_shell("rm -r web/node_modules/*", base, {}), tree.with_name("logs"))
    assert value(tree / "web", "tiny") == "shared"


@pytest.fixture
def uninstallable(tree):
    """Return a project in `web`, whose base needs an archive that Git does not have."""
    write(tree, {"web/package.json": {"dependencies": {"tiny": "file:absent.tgz"}}, "api/a": ""})
    commit(tree)
    write(tree, {"web/package.json": {"dependencies": {"tiny": "2.0.0"}}})
    write(tree, {"web/node_modules/tiny/index.js": ""})
    return tree


def test_a_failed_installation_is_explained_and_not_repeated(uninstallable):
    for _ in range(2):
        shutil.rmtree(uninstallable.with_name("scratch"), ignore_errors=True)
        explained = r"`npm install` for web/package.json failed: npm .*ENOENT.*web/absent.tgz"
        with pytest.raises(DependencyError, match=explained), base_of(uninstallable, NODE):
            pass
    assert not uninstallable.with_name("scratch").exists()


def test_an_installation_ends_at_the_deadline(uninstallable):
    late = pytest.raises(builds.BuildTimeoutError, match=r"`npm install` .* did not end in time")
    with late, builds.until(time.monotonic()), base_of(uninstallable, NODE):
        pass


@pytest.mark.parametrize(("packages", "project"), [(NODE, "api"), (Packages.PYTHON, "")], ids=str)
def test_the_packages_of_another_project_or_language_are_left_out(uninstallable, packages, project):
    with base_of(uninstallable, packages, project):
        assert not (uninstallable.with_name("base") / "web/node_modules").exists()


@pytest.fixture
def farm(tmp_path):
    """Return a project whose subject is a dependency. Its second release forgets exponents."""
    require("npm")
    farm = programs.project_of(tmp_path, programs.SQL_IN_JAVASCRIPT)
    correct = programs.SQL_IN_JAVASCRIPT.source
    faulty = correct.replace(r"(?:[eE][+-]?\d+)?", "")
    assert faulty != correct
    write(farm.project, {"index.mjs": 'export * from "tiny";\n', "package.json": {}})
    write(farm.project, {".gitignore": "node_modules\n"})
    for release, source in (("1.0.0", correct), ("2.0.0", faulty), ("2.0.1", faulty)):
        tarball(farm.project, release, source)
    run(farm.project, "npm", "install", "./tiny-1.0.0.tgz")
    programs.commit(farm)
    return farm


def gate(farm):
    return farm.fuzz("gate", "--base", "HEAD", "--jobs", "1", "--executions", "100")


@pytest.mark.nightly
def test_the_gate_fails_only_for_the_upgrade_that_brings_a_bug(farm):
    run(farm.project, "npm", "install", "--package-lock-only", "./tiny-2.0.0.tgz")
    done = gate(farm)
    assert done.code == 3, done
    assert "it asks for tiny 2.0.0, but 1.0.0 is installed" in done.stdout + done.stderr

    run(farm.project, "npm", "ci")
    done = gate(farm)
    assert (done.code, "as new, because" in done.stderr) == (1, False), done

    programs.commit(farm)
    run(farm.project, "npm", "install", "./tiny-2.0.1.tgz")
    done = gate(farm)
    assert (done.code, "old (the base has it too)" in done.stdout) == (0, True), done


@pytest.mark.nightly
def test_a_base_that_cannot_be_installed_excuses_no_bug(farm):
    run(farm.project, "npm", "install", "./tiny-2.0.0.tgz")
    programs.replace(farm.project / "package.json", "{", '{"scripts": {"prepare": "node no.js"},')
    programs.commit(farm)
    write(farm.project, {"no.js": ""})
    run(farm.project, "npm", "install", "./tiny-2.0.1.tgz")
    done = gate(farm)
    assert done.code == 1, done
    assert "`npm ci` for package-lock.json failed: Error: Cannot find module 'no.js'" in done.stderr


@pytest.mark.nightly
def test_bisect_finds_the_commit_with_the_upgrade(farm):
    run(farm.project, "npm", "install", "./tiny-2.0.0.tgz")
    upgrade = programs.commit(farm)
    run(farm.project, "npm", "install", "./tiny-2.0.1.tgz")
    programs.commit(farm)
    assert farm.fuzz("run", "sql", "--jobs", "1", "--executions", "100").code == 1
    crash = min(farm.home.glob("crashes/crash-*")).name
    done = farm.triage("bisect", crash, "--git", ".")
    assert f"first bad {upgrade[:12]}" in done.stdout, done
