"""The bugs that can be injected into the reference node. Most have occurred in real clusters."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault

FAULTS: Final[Mapping[str, Fault]] = MappingProxyType(
    {
        # State synchronization
        "part-is-all": Fault("a part of the news counts as all of it, and the rest never comes"),
        "count-in-a-byte": Fault("more than 255 entries in a datagram are counted modulo 256"),
        "takes-gaps": Fault("an answer to an earlier question counts, though news are missing"),
        "back-in-versions": Fault("an answer that comes late brings back what was overwritten"),
        "hears-old-tales": Fault("who has not heard of a deletion brings the entry back"),
        "forgets-without-trace": Fault("deletions are forgotten, and who was away never hears"),
        "tells-all-at-once": Fault("an answer is larger than a datagram, and never arrives"),
        "trusts-short-lists": Fault("a digest with too few numbers ends a node", checks=("bytes",)),
        # Membership
        "keeps-who-has-left": Fault("members that said goodbye are never forgotten"),
        "learns-the-forgotten": Fault("nodes teach one another a dead member again, for ever"),
        "hearsay-is-life": Fault("a dead member counts as there for whoever first hears of it"),
        "goodbye-is-for-ever": Fault("a member that has left and is back still counts as gone"),
        "refuses-the-future": Fault("a life that began a year after one's own is not believed"),
        "takes-its-old-life": Fault("a node that hears of its earlier life goes on as that one"),
        "lives-by-the-second": Fault(
            "a node that is back within a second seems to be its old self"
        ),
        "stays-in-the-past": Fault("a node whose clock was set back is never heard again"),
        "name-keeps-address": Fault("a member that is back at another address is not found"),
        "lives-by-the-wall-clock": Fault(
            "setting a clock makes others look dead, or alive for long"
        ),
        "gives-up-sending": Fault("a node that once could not send is silent for ever"),
        "forgets-who-is-away": Fault("only members that are there are asked: halves stay apart"),
        "does-not-hear-goodbyes": Fault("who has left counts as there until the silence is long"),
        "rumours-without-end": Fault("news of somebody who left are told for ever"),
        "trusts-strangers": Fault("datagrams of those who do not know the secret count"),
        # The store
        "deletes-only-its-own": Fault("a key that somebody else wrote stays when it is deleted"),
        "first-come-wins": Fault("of two writes in one millisecond, each node takes another"),
        "trusts-its-clock": Fault("a write of a node whose clock is late is lost"),
        "waits-for-the-writer": Fault("a value that has ended is read until its writer says so"),
        "small-copy-stays": Fault("a large value does not replace a small one"),
    }
)
