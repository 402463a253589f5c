"""The exported test of each bug gives the verdict of a replay."""

import functools

import pytest

from fuzzfarm.targets.gossip import TARGET, reference
from fuzzfarm.targets.gossip.checks.machine import machine
from fuzzfarm.targets.gossip.tests import samples, wrapped_reference
from fuzzfarm.targets.gossip.tests.raising_nodes import Dropping, Framed, Paging, Plain, Queued
from fuzzfarm.targets.gossip.tests.test_gossip_findings import BUGS, found_with
from fuzzfarm.targets.gossip.tests.test_gossip_injected_bugs import DECLARATIONS, wrapped
from fuzzfarm.targets.gossip.tests.test_gossip_machine import SHOWN, play
from fuzzfarm.targets.gossip.tests.test_gossip_own_code import HEALS, REPLICA, SOON
from fuzzfarm.targets.tests import exports, findings, machine_findings, machines
from fuzzfarm.targets.toolkit import faults, same_failure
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
    (Framed, f"{HEALS}&survives-damage=true", "length", []),
    (Paging, REPLICA, "deletion", [("take_turns", 1, 1, "x", False)]),
    (Paging, REPLICA, "farewell", [("leave", 0, True)]),
    (Paging, f"{REPLICA}&max-datagram=512", "whole", [("outgrow", 0)]),
]
"""The nodes whose bug is an exception on a message, with their declarations, bugs and steps."""
DEADLINES = ("converges-within", "detects-within")
"""The declarations that only keep the stories of the samples short."""
SAMPLE_NEEDS = {
    "heal": ("heals",),
    **dict.fromkeys(("leave", "farewell"), ("leaves-within",)),
    **dict.fromkeys(("tie", "tombstone", "version", "lose", "deletion"), ("map",)),
    "secret": ("secret",),
    "flood": ("max-rate", "idle-rate"),  # each of its two rows declares one
    "lists": ("forgets-after",),
    **dict.fromkeys(("short", "length"), ("survives-damage",)),
    "whole": ("map", "max-datagram"),
}
"""The declarations that the bugs of the samples need. The other bugs need none."""
NEEDS = {
    "part-is-all": ("map",),
    "count-in-a-byte": ("map",),
    "takes-gaps": ("map", "heals"),
    "back-in-versions": ("map",),
    "hears-old-tales": ("map", "heals", "keeps-deletions"),
    "forgets-without-trace": ("map", "heals", "keeps-deletions"),
    "tells-all-at-once": ("map",),
    "keeps-who-has-left": ("forgets-after", "leaves-within"),
    "learns-the-forgotten": ("forgets-after",),
    "hearsay-is-life": ("forgets-after",),
    "goodbye-is-for-ever": ("leaves-within",),
    "refuses-the-future": ("leaves-within", "clock-jumps"),
    "takes-its-old-life": ("leaves-within",),
    "lives-by-the-second": ("map",),
    "stays-in-the-past": ("clock-jumps",),
    "name-keeps-address": ("map", "moves"),
    "lives-by-the-wall-clock": ("clock-jumps",),
    "gives-up-sending": ("heals",),
    "forgets-who-is-away": ("heals",),
    "does-not-hear-goodbyes": ("leaves-within",),
    "rumours-without-end": ("leaves-within", "max-rate"),
    "trusts-strangers": ("secret",),
    "deletes-only-its-own": ("map",),
    "first-come-wins": ("map",),
    "trusts-its-clock": ("map", "clock-jumps"),
    "waits-for-the-writer": ("map",),
    "small-copy-stays": ("map",),
}
"""The declarations that the story of each injected bug needs."""
FLOOD = ("rumours-without-end", "max-rate")
"""The story that takes minutes without this declaration, because no other rule ends its flood."""


def only(declarations, keys):
    return "&".join(part for part in declarations.split("&") if part.partition("=")[0] in keys)


def needed(declarations, name, without=""):
    """Return the deadlines of a sample, and the declarations that its bug needs."""
    return only(declarations, {*DEADLINES, *SAMPLE_NEEDS.get(name, ())} - {without})


def allows(cluster, steps):
    """Return whether a state machine has all the steps. Some exist only with a feature."""
    return all(getattr(cluster, name) is not None for name, *_ in steps)


def bug_of(found, node, name):
    modules = [node.__module__, samples.__name__]
    return exports.Bug(name, findings.source_of(found), modules, {"$GOSSIP_BUG": name})


@pytest.mark.nightly
def test_the_bugs_of_the_samples(tmp_path, monkeypatch):
    bugs = []
    for node, declarations, name, steps, group in BUGS:
        found = found_with(name, node, needed(declarations, name), steps, monkeypatch)
        source = findings.source_of(found)
        assert (found.rule, *found.needs) == group
        assert (found.severity is Severity.SECURITY) == (name == "secret")
        assert findings.own_lines(source) <= machine_findings.MOST_LINES
        bugs.append(bug_of(found, node, name))
    for node, declarations, name, steps in RAISING:
        found = found_with(name, node, needed(declarations, name), steps, monkeypatch)
        bugs.append(bug_of(found, node, name))
    monkeypatch.delenv("GOSSIP_BUG")

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.parametrize(
    ("node", "declarations", "name", "steps", "key"),
    [
        (node, declarations, name, steps, key)
        for node, declarations, name, steps, *_ in (*BUGS, *RAISING)
        for key in SAMPLE_NEEDS.get(name, ())
        if only(declarations, [key])
    ],
)
def test_the_bug_of_a_sample_needs_each_declaration(
    node, declarations, name, steps, key, monkeypatch
):
    fewer = needed(declarations, name, without=key)
    if allows(machine_findings.machine_of("gossip", node, fewer)[0], steps):
        with pytest.raises(AssertionError, match="the code passes"):
            found_with(name, node, fewer, steps, monkeypatch)


@pytest.mark.parametrize(
    ("node", "declarations", "name"), [row[:3] for row in (*BUGS, *RAISING) if row[0] is not Framed]
)
@pytest.mark.nightly
def test_a_search_with_the_listed_declarations_finds_the_bug(node, declarations, name, monkeypatch):
    monkeypatch.setenv("GOSSIP_BUG", name)

    assert machine_findings.searched(
        "gossip", node, needed(declarations, name), examples=2000
    ).session


def test_a_search_finds_the_huge_length_as_a_lack_of_memory(monkeypatch):
    """Such a failure is never repeated to reduce its story, so a long story has no test."""
    monkeypatch.setenv("GOSSIP_BUG", "length")
    cluster, _ = machine_findings.machine_of("gossip", Framed, f"{SOON}&survives-damage=true")

    with pytest.raises(MemoryError) as raised:
        machines.run(cluster, 300, 1)
    assert not same_failure.can_repeat(raised.value)


def test_every_injected_bug_has_an_exported_test():
    assert {*NEEDS} == {*TARGET.faults}


def injected_bug(name, subject, run):
    with faults.planted(name):
        found = machine_findings.demonstrated("gossip", subject, run)
    assert found.test is not None, (name, found)
    assert name != FLOOD[0] or found.rule == FLOOD[1]
    modules = [wrapped_reference.__name__, reference.__name__]
    return exports.Bug(name, findings.source_of(found), modules, exports.planted(name))


@pytest.mark.nightly
def test_the_injected_bugs(tmp_path):
    bugs = []
    for name, keys in NEEDS.items():
        subject = wrapped(only(DECLARATIONS, keys))
        bugs.append(injected_bug(name, subject, functools.partial(play, name, subject)))

    assert exports.wrong_verdicts(tmp_path, bugs) == []


@pytest.mark.parametrize(
    ("name", "key"), [(name, key) for name in NEEDS for key in NEEDS[name] if (name, key) != FLOOD]
)
def test_an_injected_bug_needs_each_declaration(name, key):
    subject = wrapped(only(DECLARATIONS, {*NEEDS[name]} - {key}))
    if allows(machine(subject), SHOWN[name]):
        with faults.planted(name):
            play(name, subject)
