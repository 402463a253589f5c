"""The sandbox lets a cluster use its private network, and opens that range to nothing else."""

import sys

import pytest

from fuzzfarm.harness.tests.projects import MODES, needs_landlock, write_project
from fuzzfarm.targets.frontends.cluster.tests.relays import need_namespaces
from fuzzfarm.targets.frontends.cluster.tests.test_network import IMPORTS, ORDINARY_USER

pytestmark = pytest.mark.integration

EMPTY_NETWORK = ("unshare", "--map-root-user", "--net")
NODE = "('198.51.100.1', 7000)"
NATIVE = "bytes([2, 0, 27, 88, 198, 51, 100, 1]) + bytes(8)"


@needs_landlock
def test_a_sandboxed_cluster_of_an_ordinary_user_can_be_cut(tmp_path):
    need_namespaces()
    check = f"{IMPORTS}assert with_cluster(relays.settings(), relays.tour) == '198 2 True False'"
    run = write_project(tmp_path, {"tour": check}).run("mine", executions=1, before=ORDINARY_USER)
    assert (run.code, run.of("AttemptBlocked")) == (0, [])


@pytest.mark.nightly
@pytest.mark.parametrize("mode", MODES)
def test_the_range_of_the_nodes_stays_blocked_for_sockets_of_the_outer_network(tmp_path, mode):
    need_namespaces()
    carried = "it = socket.socket()\nif not os.fork():\n    LIBC.unshare(0x40000000)\n"
    checks = {
        "plain": f"socket.socket().connect_ex({NODE})",
        "carried": f"{carried}    try: it.connect_ex({NODE})\n    finally: os._exit(0)\nos.wait()",
    }
    if mode == "on" and sys.byteorder == "little":
        checks["native"] = f"LIBC.connect(LIBC.socket(2, 1, 0), {NATIVE}, 16)"
    project = write_project(tmp_path, checks)
    run = project.run("mine", executions=2, before=EMPTY_NETWORK, FUZZ_SANDBOX=mode)
    assert {name for name in checks if run.of("AttemptBlocked", name)} == set(checks)
