"""A node that is killed during a connection to its peer is not reported as leaving the sandbox."""

import subprocess
import sys

import pytest

from fuzzfarm.targets.frontends.cluster.tests.relays import need_namespaces

SCRIPT = """
import os, signal, socket, sys, threading
from fuzzfarm.harness.sandbox import policy, seccomp
from fuzzfarm.targets.support import private_networks

answered = threading.Event()

class Killing(seccomp.Monitor):
    def _stays_private(self, thread, descriptor, host):
        os.kill(thread, signal.SIGKILL)
        os.waitid(os.P_PID, thread, os.WEXITED | os.WNOWAIT)
        print("killed")
        return super()._stays_private(thread, descriptor, host)

    def _answer(self, listener):
        try:
            super()._answer(listener)
        finally:
            answered.set()

Killing(sys.argv[1], lambda *attempt: print("blocked", attempt))
if (pid := os.fork()) == 0:
    private_networks.isolate()  # the namespace is empty, so the address leads nowhere
    if seccomp.install(policy.Policy(sys.argv[1], "/", "/"), policy.Rules(["/"])):
        socket.socket().connect_ex((private_networks.NETWORK + ".1", 9))
    os._exit(0)
if os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT).si_status:
    answered.wait(60)
"""


@pytest.mark.integration
@pytest.mark.core
def test_a_call_whose_process_has_died_is_not_reported(tmp_path):
    need_namespaces()
    words = [sys.executable, "-c", SCRIPT, str(tmp_path)]
    done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=True)
    if not done.stdout:
        pytest.skip("this machine does not allow a seccomp listener")
    assert done.stdout == "killed\n"
