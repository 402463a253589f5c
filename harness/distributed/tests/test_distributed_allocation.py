"""The allocation of jobs to nodes: properties of one decision, and of whole simulated runs."""

from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fuzzfarm.harness.distributed.coordinator.allocation import MOST_JOBS
from fuzzfarm.harness.distributed.coordinator.job_board import JobBoard, Work
from fuzzfarm.harness.distributed.messages import SLICE_S


@st.composite
def clusters(draw, kinds):
    """Draw jobs, and nodes as (host, cores, jobs that they cannot run)."""
    jobs = [
        Work(f"j{number}", draw(st.sampled_from([0.2, 1.0, 3.0])), *draw(st.sampled_from(kinds)))
        for number in range(draw(st.integers(1, 25)))
    ]
    missing = st.sets(st.sampled_from([job.name for job in jobs]))
    nodes = st.tuples(st.sampled_from("abc"), st.integers(1, 3), missing)
    return jobs, dict(enumerate(draw(st.lists(nodes, min_size=1, max_size=5))))


PARALLEL, EXCLUSIVE = (False, False, True), (False, False, False)
COUNTED, SUITE, SCHEDULES = (True, False, True), (True, True, False), (False, True, False)


class Simulation:
    def __init__(self, jobs, nodes, budget_s=600.0):
        self.board, self.now_s, self.held = JobBoard(jobs, budget_s), 0.0, {}
        self.jobs, self.nodes = {job.name: job for job in jobs}, dict(nodes)
        self.time, self.starts, self.found = Counter(), Counter(), Counter()
        for node, (host, cores, missing) in nodes.items():
            self.board.add(node, host, cores)
            self.board.exclude(node, missing)

    def round(self):
        for node in self.nodes:
            shares = self.board.assign(node, self.now_s)
            self.starts.update(shares.keys() - self.held.get(node, {}).keys())
            self.held[node] = shares
            self.time.update(shares)
            self.check(node)
        self.now_s += SLICE_S
        self.board.account(SLICE_S, self.found.__getitem__)

    def check(self, node):
        (host, cores, missing), shares = self.nodes[node], self.held[node]
        assert not missing & shares.keys()
        assert len(shares) <= MOST_JOBS * cores
        assert sum(shares.values()) <= cores + 1e-6
        for name, share in shares.items():
            job = self.jobs[name]
            others = [it for it, held in self.held.items() if it != node and name in held]
            assert share == 1 if job.needs_core else share > 0
            assert not (job.is_finite and others)
            assert job.is_parallel or all(self.nodes[it][0] != host for it in others)

    def lose(self, node):
        self.board.remove(node)
        del self.nodes[node], self.held[node]

    def runnable(self):
        return {name for name in self.jobs if any(name not in it[2] for it in self.nodes.values())}


@pytest.mark.integration
@settings(max_examples=60, deadline=None)
@given(clusters([PARALLEL, EXCLUSIVE, COUNTED, SUITE, SCHEDULES]), st.randoms(use_true_random=True))
def test_no_assignment_breaks_a_rule_while_jobs_end_and_nodes_are_lost(cluster, random):
    run = Simulation(*cluster, budget_s=20)
    for _ in range(12):
        run.round()
        node = random.choice(list(run.nodes))
        ended = [name for name in run.held[node] if random.random() < 0.3]
        assert run.board.end(node, ended) == set(ended)
        host, cores, missing = run.nodes[node]
        run.nodes[node], run.held[node] = (host, cores, missing | set(ended)), {}
        run.found[random.choice(list(run.jobs))] += 10
        if len(run.nodes) > 1 and random.random() < 0.2:
            run.lose(node)


@pytest.mark.integration
@settings(max_examples=40, deadline=None)
@given(clusters([PARALLEL, EXCLUSIVE]))
def test_every_job_that_can_run_gets_time(cluster):
    run = Simulation(*cluster, budget_s=30)
    for _ in range(40):
        run.round()
    assert run.time.keys() == run.runnable()
    assert set(run.board.homeless()) == run.jobs.keys() - run.runnable()


@pytest.mark.integration
@settings(max_examples=60, deadline=None)
@given(clusters([COUNTED, SUITE]))
def test_finite_jobs_run_exactly_once(cluster):
    run = Simulation(*cluster)
    for _ in run.jobs:
        run.round()
        for node, shares in run.held.items():
            run.board.end(node, list(shares)[:1])
    assert run.starts == dict.fromkeys(run.runnable(), 1)
    assert set(run.board.unfinished) == set(run.board.homeless())


def identical(nodes, cores=1):
    return {number: (f"host{number}", cores, set()) for number in range(nodes)}


def test_a_finite_job_starts_again_elsewhere_when_its_node_is_lost():
    run = Simulation([Work("suite", 1.0, *SUITE)], identical(2))
    run.round()
    assert run.held == {0: {"suite": 1}, 1: {}}
    assert not run.board.end(1, ["suite"]), "only its own node can end it"
    run.lose(0)
    run.round()
    assert run.held == {1: {"suite": 1}}


@pytest.mark.integration
@pytest.mark.parametrize(("nodes", "jobs"), [(1, 3), (2, 2), (2, 12), (10, 5), (50, 30)])
def test_time_follows_discoveries_and_workers_stay_warm(nodes, jobs):
    run = Simulation([Work(f"j{number}") for number in range(jobs)], identical(nodes))
    for number in range(60):
        if number == 30:
            run.time.clear()
            run.starts.clear()
        run.found["j0"] += 100
        run.round()
    others = [run.time[f"j{number}"] for number in range(1, jobs)]
    assert 2 < run.time["j0"] / (sum(others) / len(others)) < 4
    assert min(others) > max(others) / 3
    assert run.time.total() == pytest.approx(30 * nodes), "no core is idle"
    assert not run.starts
