"""The check `bytes`: a node must handle any datagram from an authenticated member."""

from __future__ import annotations

from fuzzfarm.targets.gossip.subjects import Implementation
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, subject: Implementation) -> None:
    """Check that a datagram leaves the node's own entries intact and its versions consistent."""
    state = subject.hear(data)
    if state is None:
        return
    if {key: entry.value for key, entry in state.own.entries.items()} != {"own": "1"}:
        raise Violation("gossip: another member changes own entries", str(state.own.entries))
    for member in state.members.values():
        late = [key for key, entry in member.entries.items() if entry.version > member.top]
        if late:
            raise Violation("gossip: entries that nobody would be told", f"{member.name}: {late}")
    for delta in state.news({}, 1 << 20):
        if not delta.since <= delta.reached <= delta.top:
            raise Violation("gossip: news of a member contradict themselves", str(delta)[:300])
