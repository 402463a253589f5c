"""The build of another revision cannot change the working tree, and ends in time."""

import json
import signal
import time

import psutil
import pytest

from fuzzfarm.harness.jobs.dependencies.revision import revision_of
from fuzzfarm.harness.revisions import revision_builds
from fuzzfarm.harness.sandbox import landlock
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests import programs
from fuzzfarm.harness.tests.farm import PATIENCE_S, finish, pause
from fuzzfarm.targets.toolkit.binaries import builds


@pytest.fixture
def tree(tmp_path):
    root = tmp_path / "tree"
    for name in ("node_modules/left-pad/index.js", "packages/own/index.js"):
        (root / name).parent.mkdir(parents=True)
        (root / name).write_text("today")
    (root / "node_modules/relative").symlink_to("../packages/own")
    (root / "node_modules/absolute").symlink_to(root / "packages/own")
    (tmp_path / "base/packages/own").mkdir(parents=True)
    return root


def build(tree, command):
    checkout, scratch = tree.with_name("base"), tree.with_name("scratch")
    revision = revision_of(tree, checkout, Home(scratch), scratch)
    with revision_builds.entered(revision, revision_builds.Packages.NODE):
        builds.run(builds.in_shell(command, checkout, {}), scratch)
    return checkout


def contents(folder):
    return {file: file.read_text() for file in folder.rglob("*") if file.is_file()}


def has_ended(file):
    deadline_s = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline_s:
        try:
            if psutil.Process(int(file.read_text())).status() == psutil.STATUS_ZOMBIE:
                return True
        except psutil.NoSuchProcess:
            return True
        pause(0.02)
    return False


@pytest.mark.parametrize("mode", ["on", "off"])
def test_a_build_reads_the_installed_packages_and_changes_only_copies(tree, monkeypatch, mode):
    monkeypatch.setenv("FUZZ_SANDBOX", mode)
    before = contents(tree)
    script = """
        cp node_modules/left-pad/index.js seen
        echo base > node_modules/relative/index.js
        echo base > node_modules/absolute/other.js
        rm -r node_modules/*
    """
    checkout = build(tree, script)
    assert contents(tree) == before
    assert (checkout / "seen").read_text() == "today"
    assert {file.name for file in contents(checkout / "packages/own")} == {"index.js", "other.js"}


@pytest.mark.skipif(landlock.abi() < landlock.MINIMUM_ABI, reason="the kernel lacks Landlock")
def test_a_build_cannot_write_to_the_working_tree_by_its_path_except_to_a_cache(tree, monkeypatch):
    monkeypatch.setenv("GOCACHE", str(tree / ".cache"))
    build(tree, 'echo kept > "$GOCACHE/entry"; mktemp -u')
    before = contents(tree)
    with pytest.raises(builds.BuildError, match=r"Read-only|Permission denied"):
        build(tree, f"echo base > {tree}/packages/own/index.js")
    assert contents(tree) == before


@pytest.mark.skipif(landlock.abi() < landlock.MINIMUM_ABI, reason="the kernel lacks Landlock")
@pytest.mark.parametrize(
    ("variable", "script"),
    [
        ("VIRTUAL_ENV", 'cd "$VIRTUAL_ENV"; echo base > program'),
        ("PATH", 'cd "${PATH%%:*}"; echo base > program'),
        ("OUT", 'echo base > "$OUT/program"'),
    ],
)
def test_a_build_cannot_replace_what_the_user_has_installed(tree, monkeypatch, variable, script):
    program = tree.with_name("installed") / "program"
    program.parent.mkdir()
    program.write_text("today")
    program.chmod(0o755)
    monkeypatch.setenv(variable, str(program.parent), prepend=":" if variable == "PATH" else None)
    with pytest.raises(builds.BuildError, match=r"Read-only|Permission denied"):
        build(tree, script)
    assert program.read_text() == "today"


@pytest.mark.skipif(not psutil.LINUX, reason="only Linux can adopt a daemon")
def test_a_daemon_ends_with_the_build_that_has_started_it(tree):
    checkout = build(tree, "setsid sleep 3600 & echo $! > daemon")
    assert has_ended(checkout / "daemon")


@pytest.fixture
def slow_base(tmp_path):
    """Return a project with a program, whose build never ends on the base."""
    farm = programs.project_of(tmp_path, programs.SQL_IN_C)
    endless = f"setsid sleep 3600 & echo $! > {tmp_path}/draft; mv {tmp_path}/draft {tmp_path}/pid"
    (farm.project / "wait.sh").write_text(f"{endless}; wait\n")
    programs.replace(farm.project / "pyproject.toml", 'build = "', 'build = "sh wait.sh; ')
    programs.commit(farm)
    (farm.project / "wait.sh").write_text("true\n")
    programs.replace(farm.project / "keel.c", "// further calls", "// Further calls.")
    return farm


@pytest.mark.integration
@pytest.mark.parametrize(
    "command", [("gate", "--base", "main", "--minutes"), ("diff", "main", "--seconds")], ids=str
)
def test_the_budget_ends_the_build_of_the_base(slow_base, tmp_path, command):
    done = slow_base.fuzz(*command, "8s", "--json")
    end = json.loads(done.stdout.splitlines()[-1])
    assert (done.code, end["exit_code"]) == (3, 3), done.stdout + done.stderr
    assert 7 < end["wall_s"] <= done.wall_s
    assert not (tmp_path / "pid").exists() or has_ended(tmp_path / "pid")


@pytest.mark.integration
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_a_signal_to_the_gate_ends_the_build_of_the_base(slow_base, tmp_path, number):
    process = slow_base.start("gate", "--base", "main")
    while not (tmp_path / "pid").exists() and process.poll() is None:
        pause(0.02)
    process.send_signal(number)
    done = finish(process, 0.0)
    assert done.code in (130, -signal.SIGKILL)
    assert "passed" not in done.stdout
    assert has_ended(tmp_path / "pid")
