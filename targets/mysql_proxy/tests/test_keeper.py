"""The process that supervises MariaDB uses the shared folder, and always exits with its command."""

import os
import re
import subprocess
import sys

import pytest

from fuzzfarm.targets.discovery.requirements import program

KILLED_DURING_THE_START = """
import glob, os, threading
from fuzzfarm.targets.mysql_proxy.backends.shared import backends
asking = threading.Thread(target=backends)
asking.start()
while not glob.glob(os.environ["FUZZ_SHARED_TMP"] + "/fuzzfarm-mariadb-*/data/primary"):
    assert asking.is_alive()
    asking.join(0.01)
os.kill(os.getpid(), 9)
"""


@pytest.mark.integration
@pytest.mark.core
def test_a_command_that_is_killed_while_the_servers_start_leaves_nothing(servers, tmp_path):
    private, shared = tmp_path / "private", tmp_path / "shared"
    private.mkdir()
    shared.mkdir()
    variables = {**os.environ, "TMPDIR": str(private), "FUZZ_SHARED_TMP": str(shared)}
    command = [sys.executable, "-c", KILLED_DURING_THE_START]
    assert subprocess.run(command, env=variables, timeout=300, check=False).returncode == -9
    gone = 'while [ -n "$(ls -A)" ]; do sleep 0.05; done'
    subprocess.run(["sh", "-c", gone], cwd=shared, timeout=300, check=True)
    assert [*private.iterdir()] == []


UNDER_A_LIMIT = """
from fuzzfarm.harness.workers import limits
from fuzzfarm.targets.mysql_proxy.backends.shared import backends
limits.limit_memory(64)
print(*(open(f"/proc/{pid}/limits").read() for pid in backends().pids))
"""


@pytest.mark.integration
@pytest.mark.core
def test_the_installer_and_the_servers_do_not_inherit_a_memory_limit(servers, tmp_path):
    installer = tmp_path / "mariadb-install-db"
    real = program(installer.name)
    installer.write_text(
        f'#!/bin/sh\ncat /proc/self/limits > {tmp_path}/limits\nexec {real} "$@"\n'
    )
    installer.chmod(0o755)
    variables = {**os.environ, "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    command = [sys.executable, "-c", UNDER_A_LIMIT]
    done = subprocess.run(command, env=variables, capture_output=True, text=True, check=True)

    limits = done.stdout + (tmp_path / "limits").read_text()
    pairs = re.findall(r"Max address space +(\S+) +(\S+)", limits)
    assert [soft == hard for soft, hard in pairs] == [True] * 3
