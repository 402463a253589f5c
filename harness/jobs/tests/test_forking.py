"""Commands save interpreters by forking, and no verdict is caused by a fork."""

import os
import sys

import pytest
import wasmtime

from fuzzfarm.harness.tests.farm import PATIENCE_S, ROOT, Example, Farm, git, write_project
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import Ended, OtherVersion

pytestmark = [pytest.mark.integration, pytest.mark.core]

NATIVE_THREAD = """
import ctypes, os

libc = ctypes.CDLL(None)
never = ctypes.create_string_buffer(64)
libc.sem_init(never, 0, 0)
libc.pthread_create(ctypes.byref(ctypes.c_ulong()), None, libc.sem_wait, never)
IMPORTER = os.getpid()
"""
THREADED = f"""{NATIVE_THREAD}
def read(data):
    assert os.getpid() == IMPORTER, "the thread is gone"
    if b"!" in data:
        ctypes.string_at(0)

def make():
    return read
"""
WAITING = """
import os, threading

IMPORTER = os.getpid()

def read(data):
    if os.getpid() != IMPORTER or data == b"always":
        threading.Event().wait()

def make():
    return read
"""
LOADER = """
import wasmtime

def load(data):
    try:
        return wasmtime.Module(wasmtime.Engine(), data)
    except wasmtime.WasmtimeError as error:
        raise ValueError(str(error)) from None
"""
OTHER_VERSION = f"""
from fuzzfarm.targets.frontends.pyfunction.oracles.other_version import serve

names = {{}}
serve(lambda code: eval(code, names), load=lambda: exec({NATIVE_THREAD!r}, names))
"""


def farm_with(tmp_path, code, *seeds):
    project = write_project(tmp_path / "project", {"own": Example(code, seeds)})
    return Farm(tmp_path / "home", project)


def test_a_correct_loader_that_calls_wasmtime_does_not_hang(tmp_path):
    (tmp_path / "loader.py").write_text(LOADER)
    (tmp_path / "input").write_bytes(wasmtime.wat2wasm(f"(module {'(func)' * 4})"))
    done = Farm(tmp_path / "home", tmp_path).fuzz("replay", "input", "wasm:load@loader:load")
    assert done.code == 0, done


def test_a_subject_with_a_native_thread_is_not_forked_and_its_death_is_confirmed(tmp_path):
    farm = farm_with(tmp_path, THREADED, b"ok", b"a!")
    done = farm.fuzz("run", "own", "--executions", "5", "--jobs", "1")
    ((crash, record),) = farm.crashes.items()
    assert (done.code, record["state"], "SIGSEGV" in record["title"]) == (1, "confirmed", True)
    assert farm.triage("minimize", crash).code == 0
    assert farm.crashes[crash]["state"] == "minimized"


@pytest.mark.parametrize(("data", "code"), [("in a fork", 0), ("always", 1)])
def test_a_wait_is_a_hang_only_if_a_new_interpreter_waits_too(tmp_path, data, code):
    farm = farm_with(tmp_path, WAITING)
    (farm.project / "input").write_text(data)
    done = farm.fuzz("replay", "input", "own")
    assert (done.code, "hang in" in done.stdout) == (code, bool(code)), done


def test_another_version_keeps_its_native_thread_after_a_death():
    other = OtherVersion([sys.executable, "-c", OTHER_VERSION], os.environ)

    def evaluate(code, is_last=False):
        other.ask(code, PATIENCE_S, is_last=is_last)
        return other.answer()

    try:
        assert other.answer() is None
        assert evaluate("os.getpid() == IMPORTER", is_last=True) is True
        assert evaluate("os.kill(os.getpid(), 9)") == Ended("SIGKILL")
        assert evaluate("os.getpid() == IMPORTER") is True
    finally:
        other.close()


@pytest.mark.nightly
@pytest.mark.skipif(sys.platform != "linux", reason="templates need Linux")
def test_a_command_imports_the_code_of_its_workers_once(tmp_path):
    project, starts = tmp_path / "project", tmp_path / "starts"
    project.mkdir()
    source = "def second(text: str):\n    return text.split(',')[1]\n"
    (project / "pairs.py").write_text(source)
    (project / "pyproject.toml").write_text('[tool.fuzzfarm]\nfunctions = ["pairs:second"]\n')
    for words in (["init"], ["add", "."], ["commit", "-m", "first"]):
        git(project, *words)
    (tmp_path / "sitecustomize.py").write_text(
        f"with open({str(starts)!r}, 'a') as file:\n    file.write('.')\n"
    )
    farm = Farm(tmp_path / "home", project, variables={"PYTHONPATH": f"{ROOT}:{tmp_path}"})

    def interpreters(command, *arguments):
        starts.write_text("")
        return command(*arguments).code, len(starts.read_text())

    briefly = ("--executions", "20", "--jobs", "1")
    assert interpreters(farm.fuzz, "run", "pairs:second", *briefly) == (1, 2)
    assert interpreters(farm.triage, "verify", *farm.crashes) == (1, 2)
    (project / "pairs.py").write_text(f"{source}LIMIT = 1\n")
    gate = ("gate", "--base", "HEAD", "--home", str(tmp_path / "gate"), *briefly)
    # The base is asked about the crash at once, and about its further inputs at the end.
    assert interpreters(farm.fuzz, *gate) == (0, 6)
