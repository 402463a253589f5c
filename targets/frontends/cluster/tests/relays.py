"""Clusters of `relay_node`, and the requests that tests send to them."""

import contextlib
import json
import socket
import sys

import pytest

from fuzzfarm.targets.frontends.cluster.running import can_partition
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.tests import relay_node
from fuzzfarm.targets.support.processes import waits

COMMAND = (sys.executable, "-I", "-S", "-u", relay_node.__file__, "{address}", "{dir}")


def need_namespaces():
    if not can_partition():
        pytest.skip("this machine does not allow network namespaces")


def settings(**changes):
    return ClusterSettings("relays", **{"command": COMMAND, **changes})


def eventually(function):
    for _ in waits.polls(60):
        with contextlib.suppress(OSError):
            if result := function():
                return result
    raise TimeoutError(function)


def ask(node, request="state"):
    def once(text, seconds):
        with socket.socket(type=socket.SOCK_DGRAM) as client:
            client.settimeout(seconds)
            client.connect((node.address, relay_node.PORT))
            client.send(text.encode())
            return json.loads(client.recv(4096))

    eventually(lambda: once("state", 0.1))  # only this request is safe to repeat
    return once(request, 60)


def starts(node):
    """Return the additional arguments of each start since the node's folder was empty."""
    ask(node)
    return (node.folder / "starts").read_text().splitlines()


def arrives(cluster, source, target):
    """Send a datagram, heal, and return whether it has arrived before a later one."""
    before = len(ask(target)["inbox"])
    ask(source, f"send {target.address} during")
    cluster.heal()
    ask(source, f"send {target.address} after")
    eventually(lambda: "after" in ask(target)["inbox"][before:])
    return "during" in ask(target)["inbox"][before:]


def tour(cluster):
    """Let two nodes talk, restart and be cut if they can. Return what has worked, as text."""
    cluster.found(2)
    first, second = cluster.nodes
    cluster.kill(first)
    cluster.start(first)
    seen = [first.address.partition(".")[0], len(starts(first)), arrives(cluster, first, second)]
    if cluster.can_partition:
        cluster.cut([first], [second])
        seen.append(arrives(cluster, first, second))
    cluster.pause(second)
    return " ".join(map(str, seen))
