"""A finding names the exception with which a node has failed on its peer's message."""

import pytest

from fuzzfarm.targets.gossip.explaining import caught_errors
from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.tests import raising_nodes as nodes
from fuzzfarm.targets.gossip.tests.test_gossip_own_code import HEALS, REPLICA, machine_of, play
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import findings, machine_findings, machines
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.source_lines import Part

RAISING = [nodes.Plain, nodes.Datagrams, nodes.Queued, nodes.Streams]
ALL = [*RAISING, nodes.PlainCatching, nodes.Catching]
DAMAGE = f"{HEALS}&survives-damage=true"


def found_with(bug, node, declarations, steps, request):
    """Return the finding for some steps, whose test must fail until the bug is fixed."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("GOSSIP_BUG", bug)
        found = machine_findings.played("gossip", node, declarations, [("begin", 3, 17), *steps])
        assert not findings.passes(findings.source_of(found), request)
    assert findings.passes(findings.source_of(found), request)
    return found


@pytest.mark.nightly_cases("value-ValueError-Streams", "own-ProtocolError-Plain")
@pytest.mark.integration
@pytest.mark.parametrize("node", ALL)
@pytest.mark.parametrize(
    ("bug", "kind"), [("value", "ValueError"), ("own", "ProtocolError"), ("accident", "KeyError")]
)
def test_a_finding_has_the_exception_its_line_and_the_message(node, bug, kind, request):
    found = found_with(bug, node, HEALS, [("wait", 300.0)], request)

    assert kind in found.expected
    assert "on the message b'fuzzfarm " in found.expected
    assert found.line.part is Part.RAISED
    assert '"two digits"' in found.line.code


@pytest.mark.integration
def test_a_message_that_is_dropped_in_the_function_of_its_error_is_shown(request):
    found = found_with("one-byte", nodes.Dropping, HEALS, [("wait", 300.0)], request)

    assert "on the message b'fuzzfarm " in found.expected
    assert "struct.pack" in found.line.code


@pytest.mark.parametrize(
    ("body", "handler", "gives_up"),
    [
        ("kind = message['kind']; handle(kind)", "pass", True),
        ("kind = message['kind']", "return", True),
        ("counts[name] += 1", "counts[name] = 1", False),
        ("return members[name]", "return None", False),
    ],
)
def test_a_lookup_with_a_default_drops_no_message(body, handler, gives_up, tmp_path):
    file = tmp_path / "node.py"
    file.write_text(f"def receive():\n try:\n  {body}\n except KeyError:\n  {handler}\n")

    assert caught_errors._gives_up(str(file), 3) is gives_up


@pytest.mark.integration
@pytest.mark.parametrize(
    ("bug", "step", "text"),
    [
        ("deletion", ("take_turns", 1, 1, "x", False), "an empty value"),
        ("farewell", ("leave", 0, True), "no entries"),
    ],
)
def test_a_rejection_explains_other_symptoms_too(bug, step, text, request):
    found = found_with(bug, nodes.Paging, REPLICA, [step], request)

    assert found.summary.startswith("a node rejects a peer's message with ValueError")
    assert text in found.line.code


@pytest.mark.integration
@pytest.mark.parametrize("node", ALL)
def test_a_node_may_reject_stale_foreign_and_damaged_messages(node):
    declarations = f"{DAMAGE}&secret=true"
    link = {"one": 0, "other": 0}
    steps = [
        ("stranger", {}),
        ("lose", link | {"count": 3, "twice": True}),
        ("delay", link | {"seconds": 3.0}),
        ("wait", {"seconds": 5.0}),
        ("restart", {"one": 0, "moves": False}),
    ]
    play(node, declarations, steps)
    machines.run(machine_of(node, declarations), 5, 1)


@pytest.mark.integration
@pytest.mark.parametrize("node", ALL)
def test_harmless_rejections_are_not_blamed_for_another_bug(node, request):
    found = found_with("ghost", node, HEALS, [("wait", 5.0), ("kill", 0)], request)

    assert found.summary == "a stopped member is considered alive"


def test_a_rejection_keeps_the_crash_key_of_its_symptom(monkeypatch):
    monkeypatch.setenv("GOSSIP_BUG", "own")
    with Simulation(nodes.Plain, converges_within=5, detects_within=5) as cluster:
        cluster.start("a", "b")
        cluster.run(20)
        assert not cluster.settle()
    assert cluster.violation.oracle == "gossip: a member that is there counts as gone"
    assert "ProtocolError: two digits (raising_nodes.py:" in cluster.problem


def test_the_summary_counts_the_rejections_of_a_cluster_that_converges(monkeypatch):
    texts = []
    monkeypatch.setattr(remarks, "remark", texts.append)
    play(nodes.Plain, HEALS, [])
    (text,) = texts
    assert "rejects a peer's message with ProtocolError" in text


def test_an_earlier_exported_test_still_fails_on_any_uncaught_exception():
    with Simulation(nodes.Datagrams) as cluster:
        cluster.start("a", "b")
        with pytest.raises(nodes.ProtocolError):
            cluster.run(2)


@pytest.mark.integration
def test_an_exported_test_has_the_allowed_errors(request):
    declarations = f"{HEALS}&only-allow=ProtocolError"
    found = found_with("value", nodes.Plain, declarations, [("wait", 40.0)], request)

    assert found.session[-1].outcome == "ValueError: two digits"


@pytest.mark.integration
@pytest.mark.parametrize("node", RAISING)
def test_a_damaged_message_must_not_cause_an_accident(node, request):
    assert found_with("short", node, DAMAGE, [], request).needs == ("a damaged message",)


def test_damage_makes_huge_lengths(monkeypatch):
    play(nodes.Framed, DAMAGE, [])
    monkeypatch.setenv("GOSSIP_BUG", "length")
    play(nodes.Framed, HEALS, [])
    with pytest.raises((MemoryError, OverflowError)):
        play(nodes.Framed, DAMAGE, [])


@pytest.mark.integration
def test_a_large_state_must_be_sent_in_parts(request):
    declarations = f"{REPLICA}&max-datagram=512"
    found = found_with("whole", nodes.Paging, declarations, [("outgrow", 0)], request)

    assert (found.rule, *found.needs) == ("fits-datagram", "many keys")


def test_a_datagram_size_beyond_udp_is_rejected():
    with pytest.raises(FarmError, match="give at most 65507"):
        machine_of(nodes.Plain, "max-datagram=70000")
