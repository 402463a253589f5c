"""What a run concludes from blocked attempts, and which processes it leaves."""

from __future__ import annotations

import os
import signal
import subprocess
import sys

import pytest

from fuzzfarm.harness.tests import portable
from fuzzfarm.harness.tests.farm import COMMAND, LIMIT_S, ROOT
from fuzzfarm.harness.tests.projects import needs_landlock, snapshot, write_project
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import waits

pytestmark = pytest.mark.integration

REPLACED = """
try: (PROJECT / 'data/file').write_text('new')
except OSError: data = None
data.decode()
"""
CAUSED = {
    "replaced": REPLACED,
    "shell": """
        script = 'mkdir -p data/a/b && echo x > data/a/b/c && mv data/a/b/c data/file'
        assert not os.system(f'{script} && grep -q x data/file && rm data/file && ! ls data/file')
        """,
    "python": """
        code = "import sqlite3; sqlite3.connect('data/new.db').execute('CREATE TABLE t (a)')"
        subprocess.run([sys.executable, '-S', '-c', code], capture_output=True, check=True)
        """,
    "native": "if LIBC.creat(bytes(PROJECT / 'data/file'), 0o600) < 0: os.abort()",
}
GENUINE = {
    "after": "with contextlib.suppress(OSError): open('data/file', 'w')\nraise KeyError(1)",
    "child": "os.system('echo x > data/file'); subprocess.run(['false'], check=True)",
}


def with_file(project):
    (project.folder / "data").mkdir()
    (project.folder / "data/file").write_text("precious")
    return project


def for_every_input(project):
    code = project.folder / "mine/code.py"
    code.write_text(code.read_text().replace("if not data.startswith(b'the')", "if False"))
    return project


@needs_landlock
def test_a_failure_is_a_crash_only_if_it_stays_without_the_block(tmp_path):
    project = with_file(write_project(tmp_path, CAUSED | GENUINE))
    before = snapshot(project.folder)
    run = project.run("mine", executions=2)
    crashed = {it["job"].removeprefix("mine:").partition("@")[0] for it in run.of("CrashFound")}
    assert (run.code, crashed) == (1, set(GENUINE))
    settings = {name: run.of("AttemptBlocked", name)[0]["setting"] for name in CAUSED}
    assert settings == {
        "replaced": 'write = ["file:data/file"]',
        "shell": 'write = ["data/a"]',
        "python": "",
        "native": 'write = ["file:data/file"]',
    }
    assert snapshot(project.folder) == before


def test_a_replaced_error_is_recognized_without_landlock(tmp_path):
    project = with_file(write_project(tmp_path, {"one": REPLACED, "after": GENUINE["after"]}))
    run = project.run("mine", executions=2, FUZZ_SANDBOX="python")
    assert [it["job"] for it in run.of("CrashFound")] == ["mine:after@own"]
    assert (project.folder / "data/file").read_text() == "precious"


WRITE = "open('data/file', 'wb').write(data)"
STOPPED = {
    "skips": f"try:\n    {WRITE}\n    sorted(data)\nexcept OSError: pass",
    "returns": f"try: {WRITE}\nexcept OSError as error:\n    str(error); return\nsorted(data)",
    "only": f"with contextlib.suppress(OSError): {WRITE}",
}
WORKING = {
    "after": f"try: {WRITE}\nexcept OSError: pass\nsorted(data)",
    "before": f"sorted(data)\ntry: {WRITE}\nexcept OSError: pass",
    "rarely": f"if sum(data) % 8 == 7: {WRITE}",
}


def test_a_job_that_catches_every_block_is_healthy_only_if_it_works(tmp_path):
    project = for_every_input(with_file(write_project(tmp_path, STOPPED | WORKING)))
    run = project.run("mine", executions=100)
    assert {it["job"] for it in run.of("JobNotTested")} == {f"mine:{it}@own" for it in STOPPED}
    assert run.code == 3


@needs_landlock
def test_a_job_whose_child_is_always_blocked_is_not_healthy(tmp_path):
    check = "subprocess.run('echo x > data/file', shell=True, check=True)"
    project = for_every_input(with_file(write_project(tmp_path, {"one": check})))
    run = project.run("mine", executions=20)
    assert (run.code, run.of("CrashFound"), len(run.of("JobNotTested"))) == (3, [], 1)


@pytest.mark.core
def test_a_run_warns_once_without_landlock(tmp_path):
    project = write_project(tmp_path, {"one": "pass"})
    words = "-m http.server -b 127.0.0.1 -d mine {port}"
    with (project.folder / "pyproject.toml").open("a") as file:
        file.write("[tool.fuzzfarm.servers.own]\ntarget = 'wire'\nseeds = 'mine/corpus/seeds'\n")
        file.write(f"command = {[sys.executable, *words.split()]}\n")
    for selection, free in (("wire@own", "servers"), ("mine", "C extensions")):
        run = project.run(selection, FUZZ_SANDBOX="python")
        (warning,) = (it["message"] for it in run.of("Noticed") if "Landlock" in it["message"])
        assert ("only the Python guard is active" in warning, free in warning) == (True, True)


DAEMON = """
if not (PROJECT / 'out/pid').exists():
    script = f'setsid env -i sleep 3600 & echo $! > {PROJECT}/out/new; mv {PROJECT}/out/new out/pid'
    subprocess.run(script, shell=True)
"""


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGKILL])
def test_a_daemon_does_not_outlive_the_run(tmp_path, ending):
    project = write_project(tmp_path, {"one": DAEMON})
    project.allow('write = ["out"]')
    command = [sys.executable, "-P", "-c", COMMAND.format("harness"), "run", "mine", "--jobs", "1"]
    variables = os.environ | {"PYTHONPATH": str(ROOT), "TMPDIR": str(project.temporary)}
    variables["FUZZ_HOME"] = str(tmp_path / "state")
    path = project.folder / "out/pid"
    with subprocess.Popen(command, cwd=project.folder, env=variables) as process:
        try:
            assert any(path.exists() for _ in waits.polls(LIMIT_S))
            daemon = host.exit_of(int(path.read_text()))
        finally:
            process.send_signal(ending)
    has_ended = daemon.wait(0 if ending == signal.SIGINT else LIMIT_S)
    daemon.close()
    assert has_ended


@needs_landlock
@pytest.mark.nightly
def test_an_import_whose_child_is_blocked_names_the_sandbox(tmp_path):
    project = with_file(write_project(tmp_path, {}))
    (project.folder / "app.py").write_text(
        "import subprocess\n"
        "subprocess.run(['touch', 'data/new'], check=True)\n"
        "def parse(text: str): pass\n"
    )
    done = project.command("run", "app:parse", "--executions", "2")
    assert done.returncode in (2, 3)
    assert "if the sandbox blocked a write" in done.stdout + done.stderr


def test_a_private_copy_works_without_linux(tmp_path):
    check = "open('data/file', 'a').close(); assert os.path.getsize('data/file')"
    project = with_file(write_project(tmp_path, {"one": check}))
    assert project.run("mine", executions=2, **portable.variables(tmp_path)).code == 0
