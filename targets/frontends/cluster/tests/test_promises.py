"""The rules for members, leaders, minorities and lost disks, on crafted observations."""

import itertools
import pathlib

import pytest

from fuzzfarm.targets.frontends.cluster import generating
from fuzzfarm.targets.frontends.cluster.interfaces import Node
from fuzzfarm.targets.frontends.cluster.playing import in_minority, tolerated_losses
from fuzzfarm.targets.frontends.cluster.promises import leaders, membership
from fuzzfarm.targets.frontends.cluster.settings import FAULTS, ClusterSettings
from fuzzfarm.targets.toolkit import machine_load


@pytest.mark.parametrize(
    ("views", "summary"),
    [
        ({"a": "ab", "b": "ab"}, None),
        ({"a": "b", "b": "a"}, None),
        ({"a": "ab", "b": "b"}, membership.MISSING),
        ({"a": "abc", "b": "abc"}, membership.LINGERING),
    ],
)
def test_members_must_be_exactly_the_running_nodes(views, summary):
    broken = membership.compare({name: set(view) for name, view in views.items()})
    assert (broken and broken.summary) == summary


def watched(monkeypatch, rounds, slowdown=1.0):
    """Return the first violation in rounds of the form (began, ended, leaders, minority)."""
    monkeypatch.setattr(machine_load, "probe", lambda _seconds: machine_load.Load(slowdown))
    suspicions = leaders.Suspicions(ClusterSettings("c", limits={"step-down": 10}))
    seen = (leaders.Round(began, ended, set(a), set(b)) for began, ended, a, b in rounds)
    return next((it.summary for it in map(suspicions.observe, seen) if it), None)


@pytest.mark.parametrize(
    ("rounds", "summary"),
    [
        ([(0, 1, "ab", "a"), (9, 10, "ab", "a"), (12, 13, "b", "a")], None),
        ([(0, 9, "ab", ""), (12, 30, "ab", "")], None),  # slow polls prove only 3 seconds
        ([(0, 1, "ab", ""), (6, 7, "b", ""), (12, 13, "ab", "")], None),
        ([(0, 1, "ab", ""), (12, 13, "bc", "")], None),
        ([(0, 1, "ab", "a"), (12, 13, "ab", "a")], leaders.TWO_LEADERS),
        ([(0, 1, "a", "a"), (12, 13, "a", "a")], leaders.IN_MINORITY),
    ],
)
def test_only_a_lasting_state_breaks_one_leader(monkeypatch, rounds, summary):
    assert watched(monkeypatch, rounds) == summary


def test_a_late_step_down_on_a_busy_machine_is_undecided(monkeypatch):
    rounds = [(0, 1, "a", "a"), (12, 13, "a", "a"), (14, 15, "", "a")]
    with pytest.raises(machine_load.MachineBusyError):
        watched(monkeypatch, rounds, slowdown=5.0)


@pytest.mark.parametrize(
    ("states", "founders", "cuts", "minority"),
    [
        ("running running running", 3, "ab ba ac ca", "a"),
        ("running running running", 3, "ab ac", ""),
        ("running running running", 3, "ab ba", ""),
        ("running down paused", 3, "", "a"),
        ("running running", 2, "ab ba", ""),
        ("running down left", 3, "", ""),
        ("running running down down down", 3, "", ""),
    ],
)
def test_a_minority_must_be_certain(states, founders, cuts, minority):
    pairs = zip("abcde", states.split(), strict=False)
    nodes = [Node(name, "", pathlib.Path(), state) for name, state in pairs]
    assert in_minority(nodes, founders, set(map(tuple, cuts.split()))) == set(minority)


@pytest.mark.parametrize("nodes", range(1, 7))
def test_generated_schedules_lose_as_many_disks_as_trials_tolerate(nodes):
    faults = generating.allowed_faults(ClusterSettings("c", nodes=nodes, faults=FAULTS))
    losses = [
        sum(len(step.nodes) for step in schedule.steps if step.action in ("wipe", "leave"))
        for schedule in itertools.islice(generating.schedules(nodes, faults, 1), 200)
    ]
    assert max(losses) == tolerated_losses(nodes)
