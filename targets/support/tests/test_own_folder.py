"""Tests of the temporary folders of processes."""

import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time

import pytest

from fuzzfarm.targets.support import temporary_folders as module

PREFIX = "fuzzfarm-test-"
MAKES = f"""
import os, signal, sys
from fuzzfarm.targets.support.temporary_folders import own_folder
folder = own_folder({PREFIX!r})
(folder / "inside").mkdir()
print(folder, flush=True)
if sys.argv[1:] == ["killed"]:
    os.kill(os.getpid(), signal.SIGKILL)
sys.stdin.read()
"""


@pytest.fixture
def temporary(tmp_path, monkeypatch):
    """Set the temporary folder of this process and of its children."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    return tmp_path


def start(*arguments: str) -> tuple[subprocess.Popen[str], pathlib.Path]:
    process = subprocess.Popen(
        [sys.executable, "-c", MAKES, *arguments],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None
    return process, pathlib.Path(process.stdout.readline().strip())


def test_a_folder_goes_with_its_process(temporary):
    process, folder = start()
    assert folder.parent == temporary
    assert (folder / "inside").is_dir()
    process.communicate()
    assert not folder.exists()


@pytest.mark.integration
def test_the_folder_of_a_killed_process_is_removed_when_the_next_is_made(temporary):
    """The folder's age does not matter.

    The folder of a live process stays, even if it is suspended.
    """
    running, used = start()
    running.send_signal(signal.SIGSTOP)
    killed, left = start("killed")
    killed.communicate()
    assert (left / "inside").is_dir()
    own = module.own_folder(PREFIX)
    running.send_signal(signal.SIGCONT)
    assert {*temporary.iterdir()} == {own, used}
    running.communicate()


def test_a_sweep_removes_only_what_the_farm_made(temporary):
    killed, left = start("killed")
    killed.communicate()
    copy = shutil.copytree(left, temporary / "fuzzfarm-test-saved")
    (temporary / "fuzzfarm-test-link").symlink_to(copy)
    # uv leaves an empty `.lock` in each environment, as earlier releases of the farm did.
    for name, changed_s in (
        ("fuzzfarm-venv", 0),
        ("fuzzfarm-mariadb-abcd1234", 0),
        ("fuzzfarm-mariadb-starting", time.time()),
    ):
        (temporary / name).mkdir()
        (temporary / name / ".lock").touch()
        os.utime(temporary / name / ".lock", (changed_s, changed_s))
    module.sweep()
    assert sorted(path.name.removeprefix("fuzzfarm-") for path in temporary.iterdir()) == [
        "mariadb-starting",
        "test-link",
        "test-saved",
        "venv",
    ]
    assert (copy / "inside").is_dir()


HOSTILE = """
import ctypes, os, sys
from fuzzfarm.targets.support.temporary_folders import own_folder
if os.geteuid() == 0:  # without its capabilities, root obeys permissions like any owner
    header = (ctypes.c_uint32 * 2)(0x20080522, 0)
    assert ctypes.CDLL(None).capset(header, (ctypes.c_uint32 * 6)()) == 0
os.chdir(own_folder("fuzzfarm-test-"))
for mode in (0o000, 0o300, 0o500):
    os.makedirs(f"{mode}/inner")
    os.symlink(sys.argv[1], f"{mode}/inner/link")
    os.chmod(f"{mode}/inner", mode)
    os.chmod(str(mode), mode)
for _ in range(sys.getrecursionlimit() + 100):
    os.mkdir("deeper")
    os.chdir("deeper")
"""


@pytest.mark.integration
def test_closed_and_deep_folders_go_and_the_targets_of_links_stay(temporary):
    outside = temporary / "outside"
    outside.mkdir()
    (outside / "file").touch()
    outside.chmod(0o500)
    subprocess.run([sys.executable, "-c", HOSTILE, outside], check=True)
    assert [*temporary.iterdir()] == [outside]
    assert (outside / "file").exists()
    assert outside.stat().st_mode & 0o777 == 0o500
