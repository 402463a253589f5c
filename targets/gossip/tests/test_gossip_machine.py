"""The state machine passes on the reference, and a short schedule exposes each injected bug."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.gossip.checks import stress
from fuzzfarm.targets.gossip.checks.machine import machine
from fuzzfarm.targets.gossip.interface import Implementation
from fuzzfarm.targets.gossip.reference import wire
from fuzzfarm.targets.gossip.reference.faults import FAULTS
from fuzzfarm.targets.gossip.reference.store import PREFIX, Store
from fuzzfarm.targets.gossip.subjects.reference import reference
from fuzzfarm.targets.tests import machines
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.oracles import Violation

A, B = {"one": 0}, {"one": 1}
WRITE = ("write", {"size": 1, "ttl": None, "key": "x"})
SETTLE = ("settle", {})
SHOWN = {
    "part-is-all": [("write_many", A | {"count": 300, "size": 400})],
    "count-in-a-byte": [("write_many", A | {"count": 300, "size": 1})],
    "takes-gaps": [("answer_late", A | {"other": 0, "dies": True})],
    "back-in-versions": [("answer_late", A | {"other": 0, "dies": False})],
    "hears-old-tales": [("miss_deletion", A | {"other": 0, "key": "x", "much": True})],
    "forgets-without-trace": [("miss_deletion", A | {"other": 0, "key": "x", "much": False})],
    "lives-by-the-second": [("fail_early", A | {"key": "x", "moves": False})],
    "stays-in-the-past": [("set_clock", A | {"seconds": -60.0}), ("restart", A | {"moves": False})],
    "name-keeps-address": [("fail_early", A | {"key": "x", "moves": True})],
    "lives-by-the-wall-clock": [("set_clock", A | {"seconds": -60.0}), ("kill", B)],
    "gives-up-sending": [("refuse", A | {"other": 0}), ("wait", {"seconds": 5.0})],
    "forgets-who-is-away": [("part", {"first": 2}), ("wait", {"seconds": 40.0})],
    "does-not-hear-goodbyes": [("leave", A | {"calm": True})],
    "rumours-without-end": [("leave", A | {"calm": False}), ("wait", {"seconds": 5.0})],
    "trusts-strangers": [("stranger", {}), ("wait", {"seconds": 5.0})],
    "deletes-only-its-own": [("write", WRITE[1] | A), SETTLE, ("delete", B | {"key": "x"})],
    "first-come-wins": [("write_at_once", A | {"other": 1, "key": "x"})],
    "trusts-its-clock": [
        ("set_clock", A | {"seconds": -60.0}),
        ("write", WRITE[1] | B),
        SETTLE,
        ("write", WRITE[1] | A),
    ],
    "small-copy-stays": [("write", WRITE[1] | A), ("write", WRITE[1] | A | {"size": 2000})],
    "tells-all-at-once": [("write_many", A | {"count": 300, "size": 400})],
    "keeps-who-has-left": [("outlive", A | {"polite": True})],
    "learns-the-forgotten": [("outlive", A | {"polite": False})],
    "hearsay-is-life": [("outlive", A | {"polite": False})],
    "goodbye-is-for-ever": [("upgrade", A | {"moves": False, "years": 0})],
    "refuses-the-future": [("upgrade", A | {"moves": False, "years": 2})],
    "takes-its-old-life": [("upgrade", A | {"moves": False, "years": 0})],
    "waits-for-the-writer": [
        ("write", WRITE[1] | A | {"ttl": 15.0}),
        SETTLE,
        ("pause", A),
        ("wait", {"seconds": 40.0}),
    ],
}
"""The steps that expose each injected bug."""


SMALL = ("takes-gaps",)
"""The injected bugs that need a cluster of two, because a third node would repair the state."""


def play(fault: str, subject: Implementation | None = None) -> None:
    """Run the steps for an injected bug in a small cluster, and wait for convergence."""
    cluster = machine(subject or reference())()
    cluster.begin(count=2 if fault in SMALL else 4, seed=1)
    try:
        for name, terms in SHOWN[fault]:
            getattr(cluster, name)(**terms)
    finally:
        cluster.teardown()


@pytest.mark.parametrize("name", FAULTS)
@pytest.mark.integration
def test_a_schedule_fails_only_with_its_injected_bug(name: str) -> None:
    play(name)
    with faults.planted(name), pytest.raises(Violation):
        play(name)


def test_a_finding_shows_the_allowed_values() -> None:
    with faults.planted("deletes-only-its-own"), pytest.raises(Violation) as caught:
        play("deletes-only-its-own")
    assert caught.value.oracle == "gossip: all agree on a value that is over"
    assert "keep an outdated value: all have '0' for 'x', expected nothing" in str(caught.value)


def test_an_expiring_value_does_not_delete_a_later_write() -> None:
    """The first writer may not yet know that another node has overwritten its value."""
    cluster = machine(reference())()
    cluster.begin(count=3, seed=1)
    try:
        cluster.write(one=0, key="x", size=1, ttl=15.0)
        cluster.settle()
        cluster.part(first=1)
        cluster.write(one=1, key="x", size=1, ttl=None)
        cluster.wait(seconds=5.0)
        cluster.wait(seconds=5.0)
    finally:
        cluster.teardown()


def test_the_replies_to_a_backlog_are_no_flood() -> None:
    cluster = machine(reference())()
    cluster.begin(count=2, seed=0)
    try:
        cluster.pause(one=0)
        cluster.wait(seconds=300.0)
    finally:
        cluster.teardown()


@pytest.mark.integration
def test_the_reference_passes() -> None:
    machines.run(machine(reference()), 8, 1)


@pytest.mark.parametrize(
    ("data", "is_read"),
    [
        (b'[{"b":[5,3,0,0]},[],2]', True),
        (b'[{},[["b",["h",1],5,0,1,1,0,[["k",1,"v"]]]],0]', True),
        (b'[{"a":[9,9,9,9]},[["a",["h",1],9,0,1,1,0,[["own",1,"2"]]]],0]', True),
        (b'[{},[["b",["h",1],5,0,1,1,0,[["k",2,"v"]]]],0]', False),
        (b'[{"b":[5,3,0]},[],0]', False),
        (b'[{"b":[5,3,0,true]},[],0]', False),
        (b"[{},[],Infinity]", False),
        (b"[" * 5000, False),
        (b"\xff", False),
    ],
)
def test_a_datagram_is_parsed_or_ignored(data: bytes, is_read: bool) -> None:
    assert (wire.decode(b"key", wire.sealed(b"key", data)) is not None) is is_read


@pytest.mark.integration
@pytest.mark.parametrize("name", stress.SCENARIOS)
def test_clusters_pass_the_stress_suite(name: str) -> None:
    assert " after " in stress.check(f"{name} 0.2".encode(), reference())
    if name == "many":
        with faults.planted("count-in-a-byte"), pytest.raises(Violation, match="many entries"):
            stress.check(b"many 0.2", reference())


def test_skewed_clocks_may_expire_a_value_at_different_times() -> None:
    """A writer whose clock was set back keeps a value that has expired on all other nodes."""
    cluster = machine(reference())()
    cluster.begin(count=3, seed=3)
    try:
        cluster.write(one=0, key="y", size=1, ttl=15.0)
        cluster.set_clock(one=0, seconds=-365.0 * 86_400)
    finally:
        cluster.teardown()


@pytest.mark.integration
@pytest.mark.parametrize(
    "name", ["forgets-without-trace", "name-keeps-address", "keeps-who-has-left"]
)
def test_a_cached_winner_is_never_stale(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """These schedules purge tombstones, restart a writer and forget one."""
    cached, agreements = Store._last, set()

    def last(store: Store, key: str) -> object:
        agreements.add(cached(store, key) == store._winner(PREFIX + key))
        return cached(store, key)

    monkeypatch.setattr(Store, "_last", last)
    writes = [("write_at_once", A | {"other": 1, "key": "y"}), (WRITE[0], WRITE[1] | A)]
    monkeypatch.setitem(SHOWN, name, [*writes, SETTLE, *SHOWN[name]])
    play(name)
    assert agreements == {True}
