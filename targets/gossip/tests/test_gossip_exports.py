"""The exported test of each bug gives the verdict of a replay."""

import pytest

from fuzzfarm.targets.gossip import reference
from fuzzfarm.targets.gossip.tests import samples, wrapped_reference
from fuzzfarm.targets.gossip.tests.raising_nodes import Dropping, Paging, Plain, Queued
from fuzzfarm.targets.gossip.tests.test_gossip_findings import BUGS, found_with
from fuzzfarm.targets.gossip.tests.test_gossip_injected_bugs import wrapped
from fuzzfarm.targets.gossip.tests.test_gossip_machine import SHOWN, play
from fuzzfarm.targets.gossip.tests.test_gossip_own_code import HEALS, REPLICA
from fuzzfarm.targets.tests import exports, findings, machine_findings
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.rules import Severity

pytestmark = pytest.mark.integration

RAISING = [
    *(
        (node, HEALS, bug, [("wait", 300.0)])
        for node in (Plain, Queued)
        for bug in ("value", "own", "accident")
    ),
    (Dropping, HEALS, "one-byte", [("wait", 300.0)]),
    (Plain, f"{HEALS}&survives-damage=true", "short", []),
    (Paging, REPLICA, "deletion", [("take_turns", 1, 1, "x", False)]),
    (Paging, REPLICA, "farewell", [("leave", 0, True)]),
    (Paging, f"{REPLICA}&max-datagram=512", "whole", [("outgrow", 0)]),
]
"""The nodes whose bug is an exception on a message, with their declarations, bugs and steps."""


def bug_of(found, node, name):
    modules = [node.__module__, samples.__name__]
    return exports.Bug(name, findings.source_of(found), modules, {"$GOSSIP_BUG": name})


def test_the_bugs_of_the_samples(tmp_path, monkeypatch):
    bugs = []
    for node, declarations, name, steps, group in BUGS:
        found = found_with(name, node, declarations, steps, monkeypatch)
        source = findings.source_of(found)
        assert (found.rule, *found.needs) == group
        assert (found.severity is Severity.SECURITY) == (name == "secret")
        assert findings.own_lines(source) <= machine_findings.MOST_LINES
        bugs.append(bug_of(found, node, name))
    for node, declarations, name, steps in RAISING:
        bugs.append(bug_of(found_with(name, node, declarations, steps, monkeypatch), node, name))
    monkeypatch.delenv("GOSSIP_BUG")

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.parametrize(("node", "declarations", "name"), [row[:3] for row in (*BUGS, *RAISING)])
@pytest.mark.nightly
def test_a_search_with_the_listed_declarations_finds_the_bug(node, declarations, name, monkeypatch):
    monkeypatch.setenv("GOSSIP_BUG", name)

    assert machine_findings.searched("gossip", node, declarations, examples=2000).session


def test_the_injected_bugs(tmp_path):
    subject = wrapped()
    bugs = []
    for name in SHOWN:
        with faults.planted(name):
            found = machine_findings.demonstrated(
                "gossip", subject, lambda name=name: play(name, subject)
            )
        assert found.test is not None, (name, found)
        modules = [wrapped_reference.__name__, reference.__name__]
        bugs.append(exports.Bug(name, findings.source_of(found), modules, exports.planted(name)))

    assert exports.wrong_verdicts(tmp_path, bugs) == []
