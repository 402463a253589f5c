"""Processes are read, run and ended in one way, which `support/processes` provides."""

from __future__ import annotations

import os
import pathlib
import re
import subprocess

import pytest

from fuzzfarm.targets.support import processes
from fuzzfarm.targets.support.platform import procfs
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.support.processes.running import run

PACKAGE = pathlib.Path(processes.__file__).resolve().parent
ROOT = PACKAGE.parents[2]
PROCESS_DATA = re.compile(
    r"""/proc/[^/\s"'`]+/(stat|statm|status|schedstat|task|maps|cmdline)["'/]"""
    r"""|["']/proc(/\{[^}]*\})?["']"""
)
OWN_READERS = {
    "harness/sandbox/seccomp.py": "It needs the reason for which a read fails.",
    "targets/kit/writing.py": "The code runs in an exported test, without fuzzfarm.",
    "targets/toolkit/servers/observation.py": "It keeps a file open to read it in each execution.",
    "targets/toolkit/wire/activity.py": "It keeps files open to read them in each execution.",
    "triage/export/harness_tests.py": "The code runs in an exported test, without fuzzfarm.",
}


def modules_with(pattern: str | re.Pattern[str]) -> set[str]:
    """Return the source files outside the platform package that match a pattern."""
    layers = ("fuzzfarm", "harness", "reports", "targets", "triage")
    return {
        str(path.relative_to(ROOT))
        for layer in layers
        for path in (ROOT / layer).rglob("*.py")
        if "tests" not in path.relative_to(ROOT).parts
        and path.parent != PACKAGE.with_name("platform")
        if re.search(pattern, path.read_text(encoding="utf-8"))
    }


@pytest.mark.integration
def test_only_procfs_reads_process_data() -> None:
    assert modules_with(PROCESS_DATA) == OWN_READERS.keys()


@pytest.mark.integration
def test_only_the_guardian_sets_the_subreaper_flag() -> None:
    assert modules_with(r"""SUBREAPER|prctl(\(|["'], )36\b""") == set()


def test_a_process_is_read_whatever_its_name_is(tmp_path: pathlib.Path) -> None:
    program = tmp_path / "a) R 1 (b"
    program.symlink_to("/bin/sh")
    with subprocess.Popen([program], stdin=subprocess.PIPE, process_group=0) as child:
        assert any(procfs.states([child.pid]) == {"S"} for _ in waits.polls(60))
        (stat,) = procfs.stats([child.pid])
        assert (stat.parent, stat.group, stat.session) == (os.getpid(), child.pid, os.getsid(0))
        assert procfs.threads(child.pid) == [child.pid]
        assert procfs.status_value(child.pid, "PPid") == str(os.getpid())
        assert procfs.resident_bytes(child.pid) > 0
        assert child.pid in procfs.descendants(os.getpid())
    assert procfs.stat(child.pid) is None
    assert procfs.resident_bytes(child.pid) == procfs.cpu_s([child.pid]) == 0
    assert procfs.status_value(child.pid, "PPid") == ""


def test_a_command_returns_its_exit_code_and_output(tmp_path: pathlib.Path) -> None:
    script = r'cat; pwd; printf "$WORD\377\r\n" >&2; exit 3'
    done = run(["/bin/sh", "-c", script], 30, folder=tmp_path, environment={"WORD": "a"})
    assert (done.returncode, done.stdout, done.stderr) == (3, f"{tmp_path}\n", "a\ufffd\n")
    assert done.raw_stderr == b"a\xff\r\n"


@pytest.mark.integration
@pytest.mark.parametrize(("end", "own_group"), [("wait", False), ("exit", True)])
def test_a_timeout_kills_what_the_command_started(end: str, own_group: bool) -> None:
    with pytest.raises(subprocess.TimeoutExpired) as caught:
        run(["sh", "-c", f"sleep 100 & echo $!; {end}"], 2, own_group=own_group)
    assert any(not procfs.is_alive(int(caught.value.output)) for _ in waits.polls(60))
