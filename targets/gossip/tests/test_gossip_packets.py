"""Generated mDNS packets are mostly valid, include long pointer chains, and reach every build."""

from __future__ import annotations

import random
import sys

import pytest

from fuzzfarm.targets.gossip.inputs import grammar
from fuzzfarm.targets.gossip.subjects import zeroconf as adapter
from fuzzfarm.targets.toolkit import drawing

zeroconf = pytest.importorskip("zeroconf")


@pytest.fixture(scope="module")
def made() -> list[bytes]:
    """Return a thousand packets that each fit into a datagram."""
    draw = drawing.from_random(random.Random(1))
    return [grammar.build(draw)[:8972] for _ in range(1000)]


def test_most_packets_are_valid(made) -> None:
    """zeroconf parses them, and finds every record type that it supports."""
    read = [zeroconf.DNSIncoming(data) for data in made]
    kinds = {record.type for packet in read for record in packet.answers()}
    assert kinds == {
        grammar.A,
        grammar.AAAA,
        grammar.CNAME,
        grammar.PTR,
        grammar.SRV,
        grammar.TXT,
        grammar.HINFO,
        grammar.NSEC,
    }
    assert sum(packet.valid for packet in read) > 800


@pytest.mark.integration
def test_some_pointer_chains_exceed_the_recursion_limit(made) -> None:
    """Each pointer in such a chain points backwards, as strict parsers require."""

    def links(data: bytes) -> int:
        depth: dict[int, int] = {}
        for at in range(len(data) - 1):
            to = int.from_bytes(data[at : at + 2]) - grammar.POINTER
            if 0 <= to < at:
                depth[at] = depth.get(to, 0) + 1
        return max(depth.values(), default=0)

    longest = [links(data) for data in made]
    assert sum(length > 1000 for length in longest) > 20
    # A chain's length is a power of two. A name that points to the chain adds one link.
    assert sum(length in (1025, 2049, 4097) for length in longest) > 10


def test_pure_python_and_compiled_builds_both_parse_a_packet(made) -> None:
    """The pure Python build stays imported, so that it is the one that is instrumented."""
    sources, compiled = adapter.builds("zeroconf")
    assert sys.modules["zeroconf._protocol.incoming"].__file__.endswith(".py")
    assert isinstance(sources.DNSIncoming.answers, type(lambda: None))
    assert not isinstance(compiled.DNSIncoming.answers, type(lambda: None))
    results = [adapter.zeroconf()(data) for data in made[:50]]
    assert all(len(one[1]) == len(other[1]) for one, other in results)
    assert any(one[1] for one, _ in results)


def test_a_package_without_compiled_parts_is_imported_once() -> None:
    import sqlparse

    assert adapter.builds("sqlparse") == (sqlparse,)
