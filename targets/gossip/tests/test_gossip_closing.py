"""Every node that was made is closed once, however its history ends."""

import asyncio

import pytest

from fuzzfarm.targets.gossip.simulation import Simulation
from fuzzfarm.targets.gossip.tests import samples
from fuzzfarm.targets.gossip.tests.test_gossip_own_code import SOON, machine_of, play
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.oracles import Violation

made, closed = [], []


@pytest.fixture(autouse=True)
def _no_nodes_yet():
    made.clear()
    closed.clear()


class Closing(samples.Replica):
    def __init__(self, name, seeds, send):
        super().__init__(name, seeds)
        self.send = send
        made.append(self)

    def close(self):
        for peer, data in self.leave():
            self.send(peer, data)
        closed.append(self)


class ClosingSlowly(samples.OverUdp):
    def __init__(self, host, join):
        super().__init__(host, join)
        self.is_closing, self.worker = False, asyncio.create_task(self.work())
        made.append(self)

    async def work(self):
        while not self.is_closing:
            await asyncio.sleep(1)

    async def close(self):
        self.is_closing = True
        await self.worker
        closed.append(self)


def all_were_closed_once():
    return made and sorted(map(id, made)) == sorted(map(id, closed))


@pytest.mark.parametrize("node", [Closing, ClosingSlowly])
def test_killed_replaced_and_running_nodes_are_closed(node):
    steps = [("pause", {"one": 0}), ("wait", {"seconds": 5.0}), ("kill", {"one": 0})]
    play(node, "detects-within=22", [*steps, ("restart", {"one": 1, "moves": False})])
    assert all_were_closed_once()


def test_nodes_are_closed_after_a_violation(monkeypatch):
    monkeypatch.setenv("GOSSIP_BUG", "lose")
    with pytest.raises(Violation):
        play(
            Closing, f"{SOON}&map=eventual", [("write_at_once", {"one": 0, "other": 1, "key": "x"})]
        )
    assert all_were_closed_once()


def test_a_node_that_does_not_fit_is_closed():
    with pytest.raises(FarmError):
        machine_of(Closing, "map=owned")
    assert all_were_closed_once()


def test_closing_does_not_turn_a_kill_into_a_graceful_leave():
    with Simulation(Closing) as cluster:
        cluster.start("a", "b")
        cluster.settle()
        cluster.kill("a")
        cluster.run(3)
        assert closed == made[:1]
        assert cluster.views() == {"b": ["a", "b"]}
