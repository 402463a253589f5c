"""Whole trials on Redis with a fixed primary, which has some properties and lacks others."""

import pytest

from fuzzfarm import FarmError, MissingError
from fuzzfarm.targets.frontends.cluster.promises import leaders, linearizable, replicas
from fuzzfarm.targets.frontends.cluster.schedules import parse
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.tests.relays import need_namespaces
from fuzzfarm.targets.frontends.cluster.trials import TOO_FEW, run_trial
from fuzzfarm.targets.mysql_proxy.tests.conftest import need
from fuzzfarm.targets.toolkit import machine_load

REDIS = (
    "redis-server",
    "--bind",
    "{address}",
    "--dir",
    "{dir}",
    "--protected-mode",
    "no",
    "--save",
    "",
    "--repl-diskless-sync-delay",
    "0",
)
REPLICA = ["--replicaof", "{first}", "6379"]


@pytest.fixture(autouse=True)
def _idle_machine(monkeypatch):
    """Short limits apply only to states that last, so the machine's load must not excuse them."""
    monkeypatch.setattr(machine_load, "probe", lambda _: machine_load.Load())


def redis(**changes):
    usual = {
        "command": REDIS,
        "arguments": {"first": [], "found": REPLICA, "restart": REPLICA, "join": REPLICA},
        "client": "resp://{address}:6379",
        "promises": ("convergence",),
    }
    return ClusterSettings("redis", **usual | changes)


def trial(steps, **changes):
    need("redis-server")
    return run_trial(redis(**changes), parse(steps.replace(";", "\n")))


def summaries(verdict):
    assert verdict.death is None
    return [it.summary for it in verdict.broken] or list(verdict.undecided)


@pytest.mark.integration
def test_a_replica_may_lose_its_disk_but_a_majority_may_not():
    promises = ("convergence", "durable", "one-leader")
    verdict = trial("0.3 wipe n2; 0.3 wipe n1; 0.5 end", promises=promises)
    assert summaries(verdict) == []
    assert verdict.counts["ok"] >= 5
    texts = [event.text.partition(":")[0] for event in verdict.timeline]
    assert {"wipe n2", "skipped wipe n1", "start n2"} <= {*texts}


@pytest.mark.integration
def test_a_cluster_that_is_never_healthy_is_one_line_with_its_output():
    with pytest.raises(MissingError, match=r"port 6380.*last output is n1") as caught:
        trial("0 end", nodes=1, client="resp://{address}:6380", start_seconds=5)
    assert "\n" not in str(caught.value)


@pytest.mark.nightly
def test_a_replica_that_is_cut_off_serves_stale_reads():
    need_namespaces()
    verdict = trial("0.5 partition n2 | others; 3 end", promises=("linearizable",))
    assert summaries(verdict) == [linearizable.STALE_READ]
    assert len(verdict.broken[0].operations) <= 5


@pytest.mark.integration
def test_the_faults_last_until_a_leader_in_a_minority_is_overdue():
    verdict = trial("0 kill n2 n3; 0.1 end", promises=("one-leader",), limits={"step-down": 1})
    assert summaries(verdict) == [leaders.IN_MINORITY]


@pytest.mark.integration
def test_a_replica_that_returns_on_its_own_diverges():
    arguments = {"first": [], "found": REPLICA}
    # The same limit applies to the writes that must succeed first.
    verdict = trial("0.5 kill n2; 1 end", arguments=arguments, limits={"convergence": 15})
    assert summaries(verdict) == [replicas.DIVERGED]


CLIENT = """
import threading
from fuzzfarm.targets.toolkit.wire.resp_client import Talk

class Base:
    def __init__(self, address):
        self.talk = Talk((address, 6379))
    def read(self, key):
        return self.talk.ask(b"GET", key.encode())
    def write(self, key, value):
        if not key.startswith("marker"):
            self.trouble()
        self.talk.ask(b"SET", key.encode(), value.encode())

class Blocks(Base):
    def trouble(self):
        threading.Event().wait()

class Typo(Base):
    def trouble(self):
        typo

class Quotes(Base):
    def read(self, key):
        return str(super().read(key))

class Ends(Base):
    def trouble(self):
        self.talk.ask(b"SHUTDOWN")
"""


def with_client(name, folder, limit_s=60):
    (folder / "trouble.py").write_text(CLIENT)
    changes = {"nodes": 1, "promises": ("durable",), "limits": {"durable": limit_s}}
    return trial("1 end", project=str(folder), client=f"trouble:{name}", **changes)


@pytest.mark.integration
def test_a_bug_in_the_client_stops_the_trial(tmp_path):
    with pytest.raises(FarmError, match="write raises NameError"):
        with_client("Typo", tmp_path)


@pytest.mark.integration
def test_a_client_that_garbles_values_is_no_finding(tmp_path):
    with pytest.raises(MissingError, match="'None' in place of None"):
        with_client("Quotes", tmp_path)


@pytest.mark.integration
def test_a_node_that_exits_is_a_death(tmp_path):
    assert "exit code 0" in str(with_client("Ends", tmp_path).death)


@pytest.mark.integration
def test_a_client_that_blocks_is_undecided(tmp_path):
    assert summaries(with_client("Blocks", tmp_path, limit_s=15)) == [f"durable: {TOO_FEW}"]
