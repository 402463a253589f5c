"""The check `bytes`: a node must handle any datagram from an authenticated member."""

from __future__ import annotations

from fuzzfarm.targets.gossip.subjects.reference import Reference
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, subject: Reference) -> None:
    """Check that a datagram leaves the node's own entries intact and its versions consistent."""
    state = subject.receive(data)
    if state is None:
        return
    own = {key: entry.value for key, entry in state.own.entries.items()}
    if own != {"own": "1"}:
        raise Violation(
            "gossip: a datagram from another member changes a node's own entries",
            key="gossip: another member changes own entries",
            expected={"own": "1"},
            actual=own,
        )
    for member in state.members.values():
        late = [key for key, entry in member.entries.items() if entry.version > member.top]
        if late:
            raise Violation(
                "gossip: entries are newer than their member's top version and would never spread",
                f"{member.name}: {late}",
                key="gossip: entries that nobody would be told",
            )
    for delta in state.news({}, 1 << 20):
        if not delta.since <= delta.reached <= delta.top:
            raise Violation(
                "gossip: an update about a member has inconsistent version numbers",
                str(delta)[:300],
                key="gossip: news of a member contradict themselves",
            )
