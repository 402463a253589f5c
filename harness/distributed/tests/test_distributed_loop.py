"""The coordinator's loop, with the real hub and merger, scripted nodes and a simulated clock."""

import contextlib
import types
from concurrent.futures import Future

import pytest

from fuzzfarm.harness.distributed.coordinator import loop, roster
from fuzzfarm.harness.distributed.coordinator.nodes import (
    ClusterMember,
    NoReplyError,
    SchedulerLostError,
)
from fuzzfarm.harness.distributed.messages import NodeError, NodeReport, decode_order, encode_report
from fuzzfarm.harness.distributed.results.exchange import Hub
from fuzzfarm.harness.distributed.results.merging import Merger
from fuzzfarm.harness.events import events
from fuzzfarm.harness.output.console import Console
from fuzzfarm.harness.planning.options import Stop
from fuzzfarm.harness.planning.planning import planned
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.runs.account import settled
from fuzzfarm.reports.action.public_events import screen

JOB, OTHER = "resp:parse@reference", "resp:parse@hiredis"


class Cluster:
    """Nodes that answer at once. `script(name, order)` may raise, or return the ended jobs."""

    def __init__(self, *names, script=lambda *_: ()):
        self.names, self.script, self.orders = list(names), script, []
        self.missing, self.unusable, self.held = {}, {}, {}
        self.now_s, self.is_lost, self.stop = 0.0, False, Stop()

    def clock(self):
        self.now_s += 0.1 if self.names else 1.0
        return self.now_s

    def members(self):
        if self.is_lost:
            raise SchedulerLostError("the scheduler at tls://secret-host:8786 is gone")
        return [ClusterMember(f"tls://{name}:1", name, 4) for name in self.names]

    def submit(self, address, handler, message, _timeout_s):
        name, future = address.removeprefix("tls://").removesuffix(":1"), Future()
        try:
            future.set_result(self._slice(name, message) if handler == "slice" else name.encode())
        except NodeError as error:
            future.set_exception(error)
        return future

    def _slice(self, name, message):
        order = decode_order(message)
        self.orders.append((name, order))
        ended = tuple(self.script(name, order) or ())
        active_s = 3.0 * (order.number + 1)
        figures = (1000 * (order.number + 1), 300.0, 50, 60, 5, 0, 0.0, active_s)
        kinds = (events.JobStarted(1, 0, None), events.JobReady(0.1), events.Progress(*figures))
        final = events.JobFinished(figures[0], 50, 60, 5, 0, active_s, 1.0, 0.0, None, 0, 0)
        pending = [(job, event) for job in order.weights for event in kinds]
        self.held[name] = order.weights or self.held.get(name, ())
        pending += [(job, final) for job in (self.held[name] if order.is_last else ended)]
        if order.is_last:
            pending.append((None, events.RunFinished("budget", 0, (), (), (), 1.0)))
        lines = [events.to_json(events.Envelope("node", 1.0, *one)) for one in pending]
        return encode_report(NodeReport(order.number, lines, ended, order.is_last))

    def survey(self, call):
        name = call("name", b"", 1.0).decode()
        if name in self.unusable:
            raise NodeError(self.unusable[name])
        return types.SimpleNamespace(missing=self.missing.get(name, {}), workspace="w")

    deliver = survey

    def of(self, kind):
        return [it.event for it in self.envelopes if isinstance(it.event, kind)]


def inline_thread(target, args, daemon):
    return types.SimpleNamespace(start=lambda: target(*args))


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setattr(loop, "LOOK_S", 0.004)
    # A real thread could take any length of simulated time.
    monkeypatch.setattr(roster, "threading", types.SimpleNamespace(Thread=inline_thread))
    monkeypatch.delenv("FUZZ_REQUIRE", raising=False)

    def run(cluster, selections=(JOB,), jobs=None, **fields):
        fields = fields or {"seconds": 60}
        request = RunRequest(selections=selections, home=tmp_path, jobs=1, seed=7, **fields)
        with planned(request, "fuzz run --distribute tls://secret-host:8786", print) as plan:
            cluster.plan, cluster.request = plan, request
            with contextlib.closing(Hub(plan)) as hub:
                parts = loop.LoopParts(cluster, cluster, hub, Merger(plan, hub))
                coordinator = loop.Coordinator(parts, cluster.stop, jobs, cluster.clock)
                cluster.envelopes = list(settled(plan, coordinator.events()))
        assert isinstance(cluster.envelopes[0].event, events.RunStarted)
        return cluster.envelopes[-1].event[:2]

    return run


@pytest.mark.integration
def test_each_node_gets_its_own_seed_the_job_limit_and_a_last_order(run):
    cluster = Cluster("a", "b")
    assert run(cluster, jobs=2) == ("budget", 0)
    last = dict(cluster.orders)
    assert [order.is_last for order in last.values()] == [True, True]
    assert len({order.request["seed"] for order in last.values()}) == 2
    assert {order.request["jobs"] for _, order in cluster.orders} == {2}
    assert cluster.orders[0][1].left_s == pytest.approx(60, abs=1)


@pytest.mark.integration
def test_a_lost_node_is_named_and_is_used_again_when_it_answers(run, capsys):
    def script(name, order):
        if name == "secret-host" and order.number == 2 and not failed:
            failed.append(order)
            raise NoReplyError("it did not answer")

    failed, cluster = [], Cluster("a", "secret-host", script=script)
    assert run(cluster, seconds=300) == ("budget", 0)
    assert cluster.of(events.NodeLost) == [("secret-host", "it did not answer")]
    assert sorted(it.node for it in cluster.of(events.NodeJoined)) == ["a", *["secret-host"] * 2]
    console = Console()
    for envelope in cluster.envelopes:
        console.receive(envelope)
    printed = capsys.readouterr()
    assert "node secret-host was lost: it did not answer" in printed.err
    assert "2 nodes with 8 cores took part; lost and back: secret-host" in printed.out
    assert b"secret-host" not in screen(cluster.envelopes, ()).text()


def test_a_finite_job_moves_to_a_node_that_joins_after_its_node_is_lost(run):
    def script(name, order):
        if name == "a":
            cluster.names[:] = ["b"]
            raise NoReplyError("it left the cluster")
        return order.weights

    cluster = Cluster("a", script=script)
    assert run(cluster, executions=1000) == ("executions", 0)
    assert [name for name, order in cluster.orders if JOB in order.weights] == ["a", "b"]


@pytest.mark.integration
def test_a_node_whose_slices_always_fail_gets_a_bounded_number_of_attempts(run):
    def script(name, order):
        if name == "b":
            raise NodeError("its disk is full")

    cluster = Cluster("a", "b", script=script)
    assert run(cluster, seconds=300) == ("budget", 0)
    assert len(cluster.of(events.NodeLost)) == 3


@pytest.mark.integration
@pytest.mark.parametrize(("selection", "code"), [(OTHER, 3), ("resp:parse@hired*", 0)])
def test_a_job_that_no_node_can_run_is_rejected_at_once(run, selection, code):
    cluster = Cluster("a", "b")
    cluster.missing = {name: {OTHER: "it lacks hiredis"} for name in "ab"}
    assert run(cluster, (JOB, selection), seconds=200) == ("budget", code)
    assert cluster.of(events.JobRefused) == [("no node can run it: it lacks hiredis", 3, not code)]
    kinds = [type(envelope.event) for envelope in cluster.envelopes]
    assert kinds.index(events.JobRefused) < kinds.index(events.JobFinished)
    assert not any(OTHER in order.weights for _, order in cluster.orders)


def test_a_node_that_can_run_nothing_is_left_out_and_gets_no_order(run):
    cluster = Cluster("a", "b")
    cluster.missing = {"b": {JOB: "it lacks redis"}}
    assert run(cluster) == ("budget", 0)
    assert cluster.of(events.NodeLeftOut) == [("b", "it can run none of the jobs: it lacks redis")]
    assert {name for name, _ in cluster.orders} == {"a"}


def test_a_run_without_a_usable_node_ends_at_once(run):
    cluster = Cluster("a")
    cluster.unusable = {"a": "it has another version"}
    assert run(cluster, seconds=1e6) == ("cluster-lost", 3)
    assert cluster.of(events.NodeLeftOut) == [("a", "it has another version")]


@pytest.mark.parametrize("lost", ["nodes", "scheduler"])
def test_a_run_that_loses_its_cluster_keeps_its_results_and_fails(run, lost):
    def script(name, order):
        if order.number == 3:
            cluster.names.clear()
            cluster.is_lost = lost == "scheduler"
            raise NoReplyError("it left the cluster")

    cluster = Cluster("a", script=script)
    assert run(cluster, seconds=1e4) == ("cluster-lost", 3)
    assert [end.executions for end in cluster.of(events.JobFinished)] == [3000]
    assert len(cluster.of(events.NodeLost)) == (lost == "nodes")
    assert cluster.now_s < 2 * loop.ABSENCE_S
    assert b"secret-host" not in screen(cluster.envelopes, ()).text()


def test_an_interrupted_run_collects_the_last_reports(run):
    cluster = Cluster("a", script=lambda _, order: order.number == 1 and cluster.stop.request())
    assert run(cluster, seconds=1e4) == ("interrupted", 130)
    assert [order.is_last for _, order in cluster.orders] == [False, False, True]


def test_jobs_at_a_plateau_are_taken_from_all_nodes(run):
    cluster = Cluster("a", "b")
    assert run(cluster, (JOB, OTHER), until_plateau=30) == ("plateau", 0)
    assert [end.plateau_s for end in cluster.of(events.JobFinished)] == [30, 30]
    assert all(end.active_s >= 30 for end in cluster.of(events.JobFinished))
    assert all(end.chance_new_branch <= 0.25 for end in cluster.of(events.JobFinished))
    assert sum("plateau" in it.message for it in cluster.of(events.Noticed)) == 2
