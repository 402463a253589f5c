"""`gossip@MODULE:NAME` passes on correct nodes of both shapes, and finds their bugs."""

import collections
import os
import pathlib
import shutil
import subprocess
import sys
import time

import hypothesis
import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.gossip.checks.machine import machine
from fuzzfarm.targets.gossip.tests import samples
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import machines, own_code
from fuzzfarm.targets.toolkit import remarks, stories
from fuzzfarm.targets.toolkit.oracles import Violation

SOON = "converges-within=20&detects-within=12"
"""Deadlines that keep the histories short."""
HEALS = f"{SOON}&heals=true"
PUBLISHER = "converges-within=25&detects-within=22&heals=true&map=eventual"
REPLICA = f"{PUBLISHER}&leaves-within=2"
ALIVE = "a stopped member is considered alive"
DEAD = "a running member is considered dead"
PARTITION = [("part", {"first": 1}), ("wait", {"seconds": 40.0})]
LATE_RESTART = [("wait", {"seconds": 300.0}), ("restart", {"one": 0, "moves": False})]
WRITES = [("write_at_once", {"one": 0, "other": 1, "key": "x"})]
TURNS = [("take_turns", {"one": 1, "other": 1, "key": "x", "late": False})]


def machine_of(node, declarations=""):
    return machine(own_code.jobs("gossip", node, declarations)[1])


class DeletesMembers(samples.Replica):
    def delete(self, key):
        self.seen.pop(key, None)


@pytest.mark.parametrize(
    ("declaration", "deletes", "asks"),
    [("", False, True), ("&lacks=delete", False, False), ("&provides=delete", True, False)],
)
def test_a_delete_that_keeps_its_key_is_a_question_until_it_is_answered(
    declaration, deletes, asks, monkeypatch
):
    monkeypatch.setattr(remarks, "_counts", collections.Counter())
    _, subject = own_code.jobs("gossip", DeletesMembers, PUBLISHER + declaration)

    assert subject.deletes is deletes
    assert ('>>> node.delete(key="sample")' in remarks.describe()) is asks


def play(node, declarations, steps, *, is_brief=False):
    state = machine_of(node, declarations)()
    state.is_brief = is_brief
    try:
        state.begin(count=3, seed=10)
        for name, arguments in steps:
            getattr(state, name)(**arguments)
    finally:
        state.teardown()


@pytest.mark.integration
@pytest.mark.parametrize(
    ("node", "declarations"),
    [
        (samples.Heartbeats, f"{HEALS}&discovers=true&moves=true&clock-jumps=true"),
        (samples.Unforgiving, SOON),
        (samples.Replica, REPLICA),
        (samples.Publisher, PUBLISHER),
        (samples.OverUdp, f"{HEALS}&stalls=true"),
    ],
)
def test_a_correct_node_passes(node, declarations):
    machines.run(machine_of(node, declarations), 10, 1)


@pytest.mark.parametrize(
    ("node", "declarations", "bug", "steps", "message"),
    [
        (samples.Heartbeats, SOON, "ghost", [("kill", {"one": 0})], ALIVE),
        (samples.Heartbeats, HEALS, "heal", PARTITION, DEAD),
        (samples.Heartbeats, SOON, "restart", LATE_RESTART, DEAD),
        (samples.Replica, REPLICA, "leave", [("leave", {"one": 0, "calm": True})], "gracefully"),
        (samples.Replica, REPLICA, "tie", WRITES, "never agree on the value"),
        (samples.Replica, REPLICA, "lose", WRITES, "all nodes lose a value"),
        (samples.Publisher, PUBLISHER, "version", TURNS, "keep an outdated value"),
        (samples.Replica, REPLICA, "tombstone", TURNS, "keep an outdated value"),
        (samples.OverUdp, SOON, "raises", PARTITION, "10.0.0."),
    ],
    ids=lambda value: value if isinstance(value, str) and value.isalpha() else "",
)
def test_steps_fail_only_with_their_bug(node, declarations, bug, steps, message, monkeypatch):
    play(node, declarations, steps)
    monkeypatch.setenv("GOSSIP_BUG", bug)
    with pytest.raises(KeyError if bug == "raises" else Violation, match=message):
        play(node, declarations, steps)


def test_a_brief_history_lasts_until_its_partition_is_noticed(monkeypatch):
    play(samples.Heartbeats, HEALS, PARTITION[:1], is_brief=True)
    monkeypatch.setenv("GOSSIP_BUG", "heal")
    with pytest.raises(Violation, match=DEAD):
        play(samples.Heartbeats, HEALS, PARTITION[:1], is_brief=True)


def test_healing_is_demanded_only_if_it_is_declared():
    play(samples.Unforgiving, SOON, PARTITION)
    with pytest.raises(Violation, match=DEAD):
        play(samples.Unforgiving, HEALS, PARTITION)


@pytest.mark.parametrize(
    ("node", "declarations", "reason"),
    [
        (samples.has_bug, "", "has no method tick"),
        (samples.WithoutReceivers, "", r"are no \(peer, data\) pairs"),
        (samples.WithRecords, "", "the members are no names"),
        (samples.WithLateRecords, "", "the members are no names"),
        (samples.WithoutSeeds, "", "no parameter `seeds`"),
        (samples.WithConfiguration, "", "unknown argument 'configuration'"),
        (samples.Heartbeats, "leaves-within=5", "has no method leave"),
        (samples.Heartbeats, "map=eventual", "has no method set"),
        (samples.Replica, "map=owned", r"needs set\(key, value, ttl\)"),
    ],
)
def test_a_wrong_shape_gets_the_call_and_the_next_step(node, declarations, reason):
    with pytest.raises(FarmError, match=rf"{reason}.*\n.*fuzz new gossip --for"):
        machine_of(node, declarations)


def test_a_failure_is_a_story_and_the_clock_is_real_afterwards(monkeypatch):
    monkeypatch.setenv("GOSSIP_BUG", "heal")
    notes, before_s = [], time.time()
    monkeypatch.setattr(hypothesis, "currently_in_test_context", lambda: True)
    monkeypatch.setattr(hypothesis, "note", notes.append)
    with pytest.raises(Violation):
        play(samples.Heartbeats, HEALS, PARTITION)
    assert stories.lines_in(notes) == [
        "at 0 s: start a, b, c",
        "at 1 s: all nodes agree",
        "at 1 s: partition a from b, c",
        "at 13 s: heal the network",
        "at 33 s: a considers ['a'] alive, expected ['a', 'b', 'c']",
    ]
    assert time.time() >= before_s


@pytest.mark.nightly
def test_a_crash_is_minimized_and_exported_as_a_test(tmp_path: pathlib.Path):
    project = tmp_path / "project"
    project.mkdir()
    shutil.copy(samples.__file__, project / "nodes.py")
    (project / "pyproject.toml").write_text(
        '[tool.fuzzfarm.subjects]\ngossip = { code = "nodes:Heartbeats", converges-within = 20, '
        "detects-within = 12 }\n"
    )
    farm = Farm(tmp_path / "home", project, variables={"GOSSIP_BUG": "ghost"})
    done = farm.hunt("run", "gossip", "--executions", "150", "--jobs", "1", crashes=1)
    assert 'cluster.start("a", "b", "c")' in done.stdout
    (crash,) = farm.crashes
    minimized = farm.triage("minimize", crash)
    assert minimized.code == 0, minimized.stderr
    (project / "test_it.py").write_text(farm.triage("export", crash, "--format", "pytest").stdout)
    assert len((project / "test_it.py").read_text().splitlines()) <= 60

    (project / "hypothesis.py").write_text("raise ImportError")  # this hides the installed package

    def run_test(bug):
        command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "test_it.py"]
        variables = {**os.environ, "GOSSIP_BUG": bug, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
        return subprocess.run(
            command, cwd=project, env=variables, capture_output=True, text=True, check=False
        )

    assert ALIVE in run_test("ghost").stdout
    fixed = run_test("")
    assert fixed.returncode == 0, fixed.stdout
