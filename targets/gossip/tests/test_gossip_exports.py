"""The exported test of each bug gives the verdict of a replay."""

import pytest

from fuzzfarm.targets.gossip import reference
from fuzzfarm.targets.gossip.tests import samples, wrapped_reference
from fuzzfarm.targets.gossip.tests.test_gossip_findings import BUGS, found_with
from fuzzfarm.targets.gossip.tests.test_gossip_injected_bugs import wrapped
from fuzzfarm.targets.gossip.tests.test_gossip_machine import SHOWN, play
from fuzzfarm.targets.tests import exports, findings, machine_findings
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.targets.toolkit.rules import Severity

pytestmark = pytest.mark.integration


def test_the_bugs_of_the_samples(tmp_path, monkeypatch):
    bugs = []
    for node, declarations, name, steps, group in BUGS:
        found = found_with(name, node, declarations, steps, monkeypatch)
        source = findings.source_of(found)
        assert (found.rule, *found.needs) == group
        assert (found.severity is Severity.SECURITY) == (name == "secret")
        assert findings.own_lines(source) <= machine_findings.MOST_LINES
        bugs.append(
            exports.Bug(name, source, [node.__module__, samples.__name__], {"$GOSSIP_BUG": name})
        )
    monkeypatch.delenv("GOSSIP_BUG")

    assert exports.wrong_verdicts(tmp_path, bugs) == []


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
