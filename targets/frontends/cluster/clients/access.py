"""Reaches a node through the client and the commands that the settings name.

Every function here raises FarmError for a mistake in the settings or in the user's client.
"""

from __future__ import annotations

import contextlib
import functools
import re
from collections.abc import Iterable, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.cluster.clients import locations, user_class
from fuzzfarm.targets.frontends.cluster.clients.bounded import BoundedClient
from fuzzfarm.targets.frontends.cluster.clients.resp import RespClient
from fuzzfarm.targets.frontends.cluster.interfaces import (
    Cluster,
    Node,
    Rejected,
    Unreachable,
)
from fuzzfarm.targets.frontends.cluster.settings import TABLE, ClusterSettings
from fuzzfarm.targets.support.errors import FarmError

CALL_S: Final = 5.0
"""The default time limit of one call or command."""
NEEDS: Final = {
    "membership": ("members",),
    "one-leader": ("is_leader",),
    "convergence": ("write", "read"),
    "durable": ("write", "read"),
    "linearizable": ("write", "read"),
}
"""The client's methods that each promise needs."""
_COMMANDS: Final = {"members": "members", "is_leader": "leader"}
"""The setting whose command replaces a method."""


def supports(settings: ClusterSettings, method: str) -> bool:
    """Return whether the client has a method such as `write`, or a command replaces it."""
    if method in _COMMANDS and getattr(settings, _COMMANDS[method]):
        return True
    if "://" in settings.client:
        locations.parse(settings)
        return method != "members"
    return bool(settings.client) and callable(getattr(user_class.load(settings), method, None))


def require(settings: ClusterSettings, methods: Iterable[str], purpose: str) -> None:
    """Raise FarmError unless all methods are supported. `purpose` names what needs them."""
    for method in methods:
        if supports(settings, method):
            continue
        is_class = settings.client and "://" not in settings.client
        fixes = [f"add the method {method} to {settings.client}"] if is_class else []
        if method in _COMMANDS:
            fixes.append(f"set the command `{_COMMANDS[method]}`")
        fix = ", or ".join(fixes) or "set `client`"
        raise FarmError(f"[{TABLE}.{settings.name}]: {purpose} cannot be checked: {fix}")


def connect(cluster: Cluster, node: Node, seconds: float = CALL_S) -> BoundedClient:
    """Return a client for a node. It reconnects when needed, and each call has a time limit.

    A call raises Rejected if it had no effect, and Unreachable if its outcome is unknown.
    """
    settings = cluster.settings
    if "://" not in settings.client:
        make = functools.partial(user_class.load(settings), node.address)
        return BoundedClient(make, seconds, settings.client)
    location = locations.parse(settings)
    if location.scheme == "mysql":
        from fuzzfarm.targets.frontends.cluster.clients.mysql import MysqlClient

        return BoundedClient(lambda: MysqlClient(node.address, location, seconds), seconds)

    def is_node(address: str) -> bool:
        return any(other.address == address for other in cluster.nodes)

    return BoundedClient(lambda: RespClient(node.address, location, seconds, is_node), seconds)


def members(cluster: Cluster, node: Node, seconds: float = CALL_S) -> frozenset[str]:
    """Return the names of the nodes that a node considers alive. Raise Unreachable."""
    if not cluster.settings.members:
        return named_in("\n".join(_ask(cluster, node, "members", seconds)), cluster.nodes)
    code, output = cluster.run(cluster.settings.members, node, seconds)
    if code != 0:
        raise Unreachable(f"the command `members` exits with code {code}")
    return named_in(output, cluster.nodes)


def is_leader(cluster: Cluster, node: Node, seconds: float = CALL_S) -> bool:
    """Return whether a node considers itself the leader. Raise Unreachable."""
    if not cluster.settings.leader:
        return bool(_ask(cluster, node, "is_leader", seconds))
    code, _ = cluster.run(cluster.settings.leader, node, seconds)
    if code not in (0, 1):
        raise Unreachable(f"the command `leader` exits with code {code}")
    return code == 0


def named_in(text: str, nodes: Sequence[Node]) -> frozenset[str]:
    """Return the names of the nodes whose whole name or address occurs in a text.

    An address that several nodes have had stands for the last one, unless the text names another.
    """
    words = set(re.findall(r"[A-Za-z0-9]+", text))
    named = [
        node
        for node in nodes
        if node.name in words
        or (not node.name.isalnum() and re.search(rf"\b{re.escape(node.name)}(?![\w-])", text))
    ]
    addresses = set(re.findall(r"\d+(?:\.\d+){3,}", text)) - {node.address for node in named}
    owners = {node.address: node for node in nodes if node.address in addresses}
    return frozenset(node.name for node in (*named, *owners.values()))


def _ask(cluster: Cluster, node: Node, method: str, seconds: float) -> Any:
    require(cluster.settings, [method], "a node's role" if method == "is_leader" else "membership")
    with contextlib.closing(connect(cluster, node, seconds)) as client:
        try:
            return client.call(method)
        except Rejected as error:
            raise Unreachable(str(error)) from None
