"""The nodes' network can be cut, needs no privileges, and leaves nothing behind."""

import errno
import os
import pathlib
import signal
import socket
import subprocess
import sys

import pytest

from fuzzfarm.targets.frontends.cluster.running import with_cluster
from fuzzfarm.targets.frontends.cluster.tests.relays import (
    arrives,
    eventually,
    need_namespaces,
    settings,
)
from fuzzfarm.targets.support.platform import guardian, procfs

IMPORTS = """
from fuzzfarm.targets.frontends.cluster.running import with_cluster
from fuzzfarm.targets.frontends.cluster.tests import relays
"""
ORDINARY_USER = ("unshare", "--map-user=1000", "--map-group=1000", "--")
LIMITS = "for it in net user; do echo 0 > /proc/sys/user/max_${it}_namespaces; done"
NO_NAMESPACES = ("unshare", "--map-root-user", "sh", "-ec", f'{LIMITS}; exec "$@"', "sh")


@pytest.mark.integration
def test_a_cut_drops_only_its_own_directions():
    def body(cluster):
        cluster.found(3)
        a, b, c = cluster.nodes
        seen = []
        for both in (True, False):
            for source, target in ((a, b), (b, a), (a, c)):
                cluster.cut([a], [b], both=both)
                seen.append(arrives(cluster, source, target))
        return seen

    need_namespaces()
    assert with_cluster(settings(), body) == [False, False, True, False, True, True]


def test_the_router_has_routes_to_the_nodes_only():
    def body(cluster):
        cluster.add()
        return pathlib.Path("/proc/net/route").read_text().splitlines()[1:]

    need_namespaces()
    (route,) = with_cluster(settings(), body)
    assert socket.inet_ntoa(int(route.split()[1], 16).to_bytes(4, sys.byteorder)) == "198.51.100.1"


def test_a_node_that_is_down_refuses_connections():
    def body(cluster):
        with socket.socket() as client:
            return client.connect_ex((cluster.add().address, 7000))

    assert with_cluster(settings(), body) == errno.ECONNREFUSED


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize(
    ("before", "seen"), [(ORDINARY_USER, "198 2 True False"), (NO_NAMESPACES, "127 2 True")]
)
def test_clusters_run_without_privileges_and_without_namespaces(before, seen):
    need_namespaces()
    program = f"{IMPORTS}print(with_cluster(relays.settings(), relays.tour))"
    command = [*before, sys.executable, "-c", program]
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    assert done.stdout.strip() == seen, done.stderr


@pytest.mark.integration
@pytest.mark.parametrize(
    ("send", "number"),
    [(os.killpg, signal.SIGINT), (os.killpg, signal.SIGKILL), (os.kill, signal.SIGKILL)],
)
def test_nothing_stays_behind_after_a_signal(tmp_path, send, number):
    program = f"""{IMPORTS}
def body(cluster):
    relays.tour(cluster)
    cluster.run(["sh", "-c", "touch $TMPDIR/ready; sleep 99"], cluster.nodes[0], 99)
with_cluster(relays.settings(), body)
"""
    command = ["env", "--default-signal", f"TMPDIR={tmp_path}", sys.executable, "-c", program]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL, process_group=0) as owner:
        try:
            eventually((tmp_path / "ready").exists)
            pids = guardian.descendants(owner.pid)
            eventually(lambda: "T" in procfs.states(pids))
        finally:
            send(owner.pid, number)
    eventually(lambda: not any(map(procfs.is_alive, pids)))
    assert [path.name for path in tmp_path.iterdir()] == ["ready"]
