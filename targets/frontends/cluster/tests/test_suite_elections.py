"""The election scenarios of the cluster suite, on Redis with a primary that never changes."""

import pytest

from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.suite import elections, registry
from fuzzfarm.targets.mysql_proxy.tests.conftest import need
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

COMMAND = "redis-server --bind {address} --dir {dir} --protected-mode no"
FOLLOW = ["--replicaof", "{first}", "6379"]


def redis(*promises, **changes):
    usual = {
        "command": (*COMMAND.split(), "--repl-diskless-sync-delay", "0"),
        "arguments": {"first": [], "found": FOLLOW, "restart": FOLLOW},
        "client": "resp://{address}:6379",
    }
    return ClusterSettings("redis", promises=promises, **usual | changes)


@pytest.fixture
def play(monkeypatch):
    need("redis-server")
    monkeypatch.setattr(machine_load, "probe", lambda _: machine_load.Load())
    return lambda name, settings: registry.check(f"{name} 0.1".encode(), settings)


@pytest.mark.parametrize(
    ("settings", "fitting"),
    [
        (redis("one-leader"), ["election", "failover", "split-brain"]),
        (redis("durable"), ["failover", "split-brain"]),
        (redis("convergence"), ["replication"]),
        (redis("one-leader", nodes=2), ["election"]),
        (redis("one-leader", faults=("pause",)), ["election", "split-brain"]),
        (redis("one-leader", faults=("stop",)), ["election"]),
    ],
)
def test_a_scenario_needs_its_promises_and_faults(settings, fitting):
    assert [name for name, it in elections.SCENARIOS.items() if not it.unmet(settings)] == fitting


@pytest.mark.integration
def test_writes_reach_the_replicas(play):
    result = play("replication", redis("convergence", "one-leader"))
    assert result.startswith("10 keys written in ")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "promise", "changes", "failure"),
    [
        ("election", "one-leader", {"arguments": {}}, "do not settle on one leader: n1, n2, n3"),
        ("replication", "convergence", {"arguments": {}}, "does not reach every node: n2 lacks"),
        ("split-brain", "one-leader", {}, "does not step down: n1 still leads"),
    ],
)
def test_a_broken_promise_names_the_nodes_and_the_limit(play, name, promise, changes, failure):
    limit = 0.2 if name != "election" else 1.0
    with pytest.raises(Violation, match=rf"{failure}.*limits\.{name}"):
        play(name, redis(promise, limits={name: limit}, **changes))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("promise", "error"),
    [("one-leader", Violation), pytest.param("durable", Undecided, marks=pytest.mark.nightly)],
)
def test_a_missing_successor_is_a_finding_only_if_a_leader_is_promised(play, promise, error):
    with pytest.raises(error):
        play("failover", redis(promise, limits={"failover": 5.0}))


@pytest.mark.integration
def test_a_minority_that_elects_a_leader_fails_at_once(play):
    # n1 leads until the fault, denies it once, and leads again.
    script = 'test $2 = n1 && echo >> $1/asked && test "$(wc -l < $1/asked)" != 3'
    leader = ("sh", "-c", script, "-", "{dir}", "{name}")
    with pytest.raises(Violation, match="a minority elects a leader: n1"):
        play("split-brain", redis("one-leader", leader=leader))


@pytest.mark.integration
def test_without_partitions_the_result_names_the_faults(play):
    result = play("split-brain", redis("durable", "convergence", faults=("kill", "pause")))
    assert "), but n2 killed, n3 paused; n1 acknowledged a write in the minority" in result
    assert "2 acknowledged keys kept; all nodes converge" in result
