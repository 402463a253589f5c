"""HashiCorp's `serf` as a subject of the check `members`."""

from __future__ import annotations

from collections.abc import Set
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Node, Unreachable
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.gossip.checks.members.programs import ClusterProgram, Operator

# A system service may be listening on serf's usual ports at all addresses.
_RPC: Final = "-rpc-addr={address}:27373"
SETTINGS: Final = ClusterSettings(
    "serf",
    command=(
        "serf",
        "agent",
        "-node={name}",
        "-bind={address}:27946",
        _RPC,
        "-profile=local",
        "-snapshot={dir}/snapshot",
        "-retry-join={others...}",
        "-retry-interval=1s",
    ),
    peer="{address}:27946",
    members=("serf", "members", _RPC, "-status=alive"),
    leave=("serf", "leave", _RPC),
    promises=("membership",),
)


class SerfOperator(Operator):
    """The administration of serf agents, which join and announce departures themselves."""

    def failed(self, node: Node) -> Set[str]:
        """Return the members that an agent lists as failed or as still leaving."""
        code, output = self.cluster.run(("serf", "members", _RPC, "-status=failed|leaving"), node)
        if code != 0:
            raise Unreachable(f"`serf members` exits with code {code}")
        return access.named_in(output, self.cluster.nodes)


def serf() -> ClusterProgram:
    """Return the `serf` program on PATH, with its fastest timing profile."""
    return ClusterProgram(SETTINGS, SerfOperator, notices_s=6.0)
