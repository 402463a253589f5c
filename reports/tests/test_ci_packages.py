"""`.ci/install-packages` starts no new service, and leaves none masked.

The real systemctl works on a folder of the test. A script stands in for apt.
"""

import os
import shutil
import subprocess

import pytest

from fuzzfarm.harness.tests.farm import ROOT

SYSTEMCTL = shutil.which("systemctl")
UNIT = "[Service]\nExecStart=/bin/true\n[Install]\nWantedBy=multi-user.target\n"
APT = """
[ "$1" = install ] || exit 0
cp usr/lib/systemd/system/nginx.service usr/lib/systemd/system/serf.service
ln -s /usr/lib/systemd/system/serf.service etc/systemd/system/multi-user.target.wants/
systemctl is-enabled serf
"""


@pytest.mark.integration
@pytest.mark.skipif(SYSTEMCTL is None, reason="this machine has no services to mask")
@pytest.mark.parametrize("code", [0, 100])
def test_a_new_service_is_masked_only_during_the_installation(tmp_path, code):
    def run(*command):
        variables = {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
        return subprocess.run(
            command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False
        )

    programs = {
        "systemctl": f'exec {SYSTEMCTL} --root "{tmp_path}" "$@"',
        "apt-get": f"{APT}exit {code}",
        "apt-cache": "exit 100",
    }
    for name, script in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    (tmp_path / "usr/lib/systemd/system").mkdir(parents=True)
    (tmp_path / "usr/lib/systemd/system/nginx.service").write_text(UNIT)
    run("systemctl", "enable", "nginx")
    run("systemctl", "mask", "etcd")

    done = run(ROOT / ".ci/install-packages")

    assert (done.returncode, done.stdout) == (code, "masked\n")
    states = run("systemctl", "is-enabled", "serf", "nginx", "etcd").stdout.split()
    assert states == ["disabled", "enabled", "masked"]
    assert "masked" not in run("systemctl", "is-enabled", "apache2").stdout
