"""A finding of a node is a few steps of a simulation, and a short test."""

import re
import time

import pytest

from fuzzfarm.targets.gossip.explaining.explainer import assess
from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.subjects.reference import reference
from fuzzfarm.targets.gossip.tests import samples
from fuzzfarm.targets.gossip.tests.test_gossip_own_code import HEALS, PUBLISHER, REPLICA, SOON
from fuzzfarm.targets.tests import findings, machine_findings
from fuzzfarm.targets.tests.machine_findings import transcript
from fuzzfarm.targets.toolkit.explanations import FailedCase
from fuzzfarm.targets.toolkit.source_lines import Part

NOISE = [("lose", 0, 1, 2, True), ("wait", 5.0), ("settle",)]
KILL = [*NOISE, ("kill", 0)]
PARTITION = [("part", 1), ("wait", 40.0)]
CUTS = [("cut", 0, 0), ("cut", 0, 1), ("cut", 1, 1), ("cut", 2, 0), ("wait", 40.0)]
OUT_OF_REACH = ("converges", "a node that is out of reach")


class Trusting(samples.Replica):
    def __init__(self, name, seeds, secret):
        super().__init__(name, seeds)
        self.secret = b"" if samples.has_bug("secret") else secret

    def tick(self):
        copies = 9 if samples.has_bug("flood") else 1
        return [(peer, (self.secret, data)) for peer, data in super().tick()] * copies

    def receive(self, data, sender, now):
        if data[0] == self.secret:
            super().receive(data[1], sender, now)

    def live_nodes(self, now):
        live = super().live_nodes(now)
        if samples.has_bug("types") and len(live) < len(self.seen):
            return "nobody"
        return {name: name in live for name in self.seen} if samples.has_bug("lists") else live


def found_with(bug, node, declarations, steps, monkeypatch):
    monkeypatch.setenv("GOSSIP_BUG", bug)
    return machine_findings.played("gossip", node, declarations, [("begin", 3, 17), *steps])


def test_a_story_has_only_the_steps_that_it_needs(monkeypatch):
    found = found_with("heal", samples.Heartbeats, HEALS, [*NOISE, *PARTITION], monkeypatch)

    assert transcript(found).splitlines()[2:] == [
        ">>> cluster = Simulation(Heartbeats, converges_within=20, detects_within=12, heals=True)",
        '>>> cluster.start("a", "b")',
        ">>> cluster.settle()",
        "True",
        '>>> cluster.partition("a")',
        ">>> cluster.run(12)",
        "True",
        ">>> cluster.settle()",
        "False",
        ">>> cluster.views()",
        "{'a': ['a'], 'b': ['b']}",
    ]
    assert found.expected == "the view ['a', 'b'] on every node"
    assert found.line.code.startswith("return {name: time.monotonic() - seen < 10")
    assert found.line.part is Part.RETURNED


def test_a_long_story_keeps_only_the_failure_that_it_needs(monkeypatch):
    steps = [("wait", 300.0), ("wait", 300.0), *CUTS, *NOISE, ("restart", 0, False), *CUTS]
    found = found_with("restart", samples.Heartbeats, HEALS, steps, monkeypatch)

    calls = re.findall(r">>> cluster\.(\w+)", transcript(found))
    assert calls == ["start", "run", "restart", "run", "settle", "views"]


BUGS = [
    (samples.Heartbeats, SOON, "ghost", KILL, ("converges", "a node that stops")),
    (samples.Heartbeats, HEALS, "heal", PARTITION, OUT_OF_REACH),
    (samples.Heartbeats, HEALS, "heal", CUTS, OUT_OF_REACH),
    (
        samples.Heartbeats,
        SOON,
        "restart",
        [("wait", 300.0), ("restart", 0, False)],
        ("converges", "a restart"),
    ),
    (samples.Replica, REPLICA, "leave", [("leave", 0, True)], ("leaves", "a graceful leave")),
    (
        samples.Replica,
        REPLICA,
        "tie",
        [("write_at_once", 0, 1, "x")],
        ("replicates", "a second writer"),
    ),
    (
        samples.Replica,
        REPLICA,
        "tombstone",
        [("take_turns", 1, 1, "x", False)],
        ("replicates", "a deletion"),
    ),
    (
        samples.Publisher,
        PUBLISHER,
        "version",
        [("take_turns", 1, 1, "x", False)],
        ("replicates", "a second writer"),
    ),
    (samples.Publisher, PUBLISHER, "lose", [("write_at_once", 0, 1, "x")], ("replicates",)),
    (samples.OverUdp, SOON, "raises", PARTITION, ("", OUT_OF_REACH[1])),
    (
        Trusting,
        f"{PUBLISHER}&secret=true",
        "secret",
        [("stranger",), ("wait", 5.0)],
        ("keeps-out", "a stranger"),
    ),
    (Trusting, f"{PUBLISHER}&max-rate=5", "flood", [], ("max-rate",)),
    (Trusting, f"{PUBLISHER}&idle-rate=5", "flood", [], ("idle-rate",)),
    (
        Trusting,
        f"{PUBLISHER}&forgets-after=5",
        "lists",
        [("outlive", 0, False)],
        ("forgets", "a node that stops"),
    ),
    (Trusting, PUBLISHER, "types", KILL, ("result-types", "a node that stops")),
]
"""The samples with their declarations, bugs and steps, and the rule and needs of each finding."""


@pytest.mark.parametrize("fix", ["Unforgiving", "OverUdp"])
def test_the_test_passes_with_another_protocol(fix, monkeypatch, request):
    found = found_with("ghost", samples.Heartbeats, SOON, KILL, monkeypatch)

    assert findings.passes(findings.source_of(found, ("Heartbeats", fix)), request)


def test_a_simulation_keeps_its_first_problem_and_gives_the_clock_back(monkeypatch):
    monkeypatch.setenv("GOSSIP_BUG", "lose")
    before_s = time.time()
    with Simulation(samples.Replica, map="eventual") as cluster:
        cluster.start("a", "b")
        cluster.write("a", "x")
        assert not cluster.settle()
        assert not cluster.run(1)
        assert cluster.problem.startswith("all nodes lose a value")
        with pytest.raises(ValueError, match="no node 'c' was started"):
            cluster.kill("c")
    assert time.time() >= before_s


def test_the_reference_keeps_its_usual_report():
    assert assess(FailedCase("machine", b"", reference(), ValueError())) is None


@pytest.mark.integration
def test_the_test_and_the_session_run_without_hypothesis(tmp_path, monkeypatch):
    found = found_with("ghost", samples.Heartbeats, SOON, KILL, monkeypatch)
    tests = {("ghost", value): findings.source_of(found) for value in ("ghost", "fixed")}

    assert machine_findings.pasted(found) == found.session[-1].outcome
    passes = machine_findings.verdicts(tmp_path, "GOSSIP_BUG", tests)
    assert passes == {("ghost", "ghost"): False, ("ghost", "fixed"): True}
