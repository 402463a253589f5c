"""A fork of a template behaves like a new interpreter, and is used only where it does."""

import json
import os
import signal
import subprocess
import sys

import pytest

from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.tests.farm import PATIENCE_S
from fuzzfarm.targets.support.platform import IS_LINUX, host
from fuzzfarm.targets.support.processes import python_children, templates
from fuzzfarm.targets.support.tests.test_processes import modules_with

pytestmark = pytest.mark.skipif(not IS_LINUX, reason="templates need Linux")

DESCRIBE = """
import atexit, json, os, signal, sys, traceback
from fuzzfarm.targets.support.platform import host

streams = (sys.stdin, sys.stdout, sys.stderr)
atexit.register(print, json.dumps({
    "arguments": [sys.argv, sys.orig_argv],
    "folder": os.getcwd(),
    "variables": dict(os.environ),
    "path": sys.path,
    "parent": os.getppid(),
    "is leader": os.getpgrp() == os.getpid(),
    "descriptors": {fd: os.get_inheritable(fd) for fd in sorted(host.descriptors())},
    "streams": [(repr(stream), stream.errors, stream.seekable()) for stream in streams],
    "input": sys.stdin.read(),
    "stack": [frame.name for frame in traceback.extract_stack()],
    "handlers": [str(signal.getsignal(number)) for number in range(1, 32)],
    "hash": hash("text"),
    "libraries": sorted({name.split(".")[0] for name in sys.modules} - sys.stdlib_module_names),
}))
"""


@pytest.fixture
def variables(tmp_path, monkeypatch):
    """Enable templates in this process, and yield the environment for `command`."""
    (tmp_path / "child.py").write_text("def main(arguments):\n    exec(arguments[0], {})\n")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    monkeypatch.setattr(templates, "_state", templates._State())
    early_start.use_template(has_many_children=True)
    yield early_start.variables(sys.executable)
    templates.close()


def command(code):
    return early_start.command("child", code)


def is_forked(variables, code="pass"):
    child = python_children.start(command(code), env=variables)
    assert child.wait(PATIENCE_S) == 0
    return isinstance(child, python_children.ForkedChild)


def test_a_fork_looks_like_a_new_interpreter(variables, tmp_path):
    found = {}
    with (tmp_path / "child.py").open() as kept:
        for may_fork in (True, False):
            child = python_children.start(
                command(DESCRIBE),
                may_fork=may_fork,
                env=variables,
                cwd=tmp_path,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                pass_fds=[kept.fileno()],
                process_group=0,
            )
            with child.stdin:
                child.stdin.write(b"request")
            with child.stdout:
                found[type(child)] = json.load(child.stdout)
            assert child.wait(PATIENCE_S) == 0
    assert found[python_children.ForkedChild] == found[subprocess.Popen]
    assert found[subprocess.Popen]["input"] == "request"


def test_each_fork_is_clean_and_reports_its_own_end(variables):
    def run(code, data=b""):
        return python_children.run(command(code), PATIENCE_S, data, env=variables)

    assert run("import sys; sys.mark = 1; sys.exit(int(input()))", b"7").returncode == 7
    failed = run("import sys; sys.mark")
    assert (failed.returncode, "AttributeError" in failed.stderr) == (1, True)
    assert run("import os; os.kill(os.getpid(), 15)").returncode == -signal.SIGTERM
    before = host.children(os.getpid())
    with pytest.raises(subprocess.TimeoutExpired):
        python_children.run(command("import signal; signal.pause()"), 0.01, env=variables)
    assert host.children(os.getpid()) == before


@pytest.mark.integration
@pytest.mark.core
def test_a_child_under_other_conditions_does_not_come_from_the_same_template(variables):
    assert is_forked(variables | {"TOKEN": "removed later"})
    lacks_token = "assert b'removed later' not in open('/proc/self/environ', 'rb').read()"
    assert [is_forked(variables, lacks_token) for _ in range(2)] == [False, True]
    before = os.umask(0o057)
    try:
        assert not is_forked(variables, "import os; assert os.umask(0) == 0o057")
    finally:
        os.umask(before)


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    "code",
    [
        "import _thread, signal; _thread.start_new_thread(signal.pause, ())",
        "log = open(__file__)",
        "import os, sys; '--template' in sys.argv and os._exit(1)",
    ],
    ids=["thread", "file", "death"],
)
def test_a_template_that_is_not_clean_gives_way_to_new_interpreters(variables, tmp_path, code):
    (tmp_path / "sitecustomize.py").write_text(code)
    assert [is_forked(variables) for _ in range(2)] == [False, False]


def test_no_other_module_starts_python():
    starts = r"(subprocess\.\w+|running\.run|posix_spawn)\(\s*\[?\*?"
    python = r"(sys\.executable|python\b|early_start\.command|module_command)"
    found = {path for path in modules_with(starts + python) if "/bench/" not in path}
    assert found == {"triage/export/harness_tests.py"}  # that code runs without fuzzfarm
