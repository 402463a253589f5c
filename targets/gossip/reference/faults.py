"""The bugs that can be injected into the reference node. Most have occurred in real clusters."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS: Final[Mapping[str, Fault]] = MappingProxyType(
    {
        # State synchronization
        "part-is-all": Fault("a partial update counts as complete, so the rest never arrives"),
        "count-in-a-byte": Fault("more than 255 entries in a datagram are counted modulo 256"),
        "takes-gaps": Fault("a reply to an earlier request is applied despite a version gap"),
        "back-in-versions": Fault("a delayed reply restores overwritten values"),
        "hears-old-tales": Fault("a node that missed a deletion reintroduces the entry"),
        "forgets-without-trace": Fault("a node that was away never learns of purged deletions"),
        "tells-all-at-once": Fault("a reply exceeds the datagram size and never arrives"),
        # Membership
        "keeps-who-has-left": Fault("members that left gracefully are never forgotten"),
        "learns-the-forgotten": Fault("nodes reintroduce a dead member to one another forever"),
        "hearsay-is-life": Fault("a node that first learns of a dead member considers it alive"),
        "goodbye-is-for-ever": Fault("a member that left and rejoined still counts as gone"),
        "refuses-the-future": Fault("an incarnation over a year newer than the node's is ignored"),
        "takes-its-old-life": Fault("a restarted node adopts its previous incarnation number"),
        "lives-by-the-second": Fault("a node that restarts within a second keeps its incarnation"),
        "stays-in-the-past": Fault("a node that restarts with its clock set back is ignored"),
        "name-keeps-address": Fault("a member that returns at a new address keeps its old one"),
        "lives-by-the-wall-clock": Fault("the failure detector is misled by wall-clock changes"),
        "gives-up-sending": Fault("a node stops sending forever after one send error"),
        "forgets-who-is-away": Fault("only live members are contacted, so partitions never heal"),
        "does-not-hear-goodbyes": Fault("a member that left counts as alive until it times out"),
        "rumours-without-end": Fault("a member's departure is gossiped forever"),
        "trusts-strangers": Fault("datagrams with the wrong secret are accepted"),
        # The store
        "deletes-only-its-own": Fault("deleting a key that another node wrote has no effect"),
        "first-come-wins": Fault("nodes pick different winners for writes in one millisecond"),
        "trusts-its-clock": Fault("a write from a node with a slow clock is lost"),
        "waits-for-the-writer": Fault(
            "an expired value stays readable until its writer deletes it"
        ),
        "small-copy-stays": Fault("a large value does not replace a small one"),
    }
)
