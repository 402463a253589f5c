"""Orders of events that showed bugs in real clusters: too long to be met by chance."""

from __future__ import annotations

from hypothesis import strategies as st
from hypothesis.stateful import rule

from fuzzfarm.targets.sqlite_cluster.machine.cluster import STEP_S
from fuzzfarm.targets.sqlite_cluster.machine.steps import HOSTS, LONG_S, Steps
from fuzzfarm.targets.toolkit.world.hosts import Host
from fuzzfarm.targets.toolkit.world.marks import mark

SLOW_S = 0.2
"""Virtual seconds that all takes on a slow network; an answer has four ways to go."""
PATIENT_S = 35.0
"""Virtual seconds behind which the most patient of five nodes wants to lead."""
MANY = 250
"""Number of rows that nodes do not send all together."""
ELECTED_S = 60.0
"""Virtual seconds within which there is a new primary, when most nodes are there."""


class Schedules(Steps):
    """Mishaps that come in the worst order."""

    def healthy(self, number: int) -> tuple[Host, list[Host]]:
        """The primary of a cluster that has settled, and the others, from one of them on."""
        self.cluster.settle()
        (primary,) = self.cluster.primaries
        mark(primary.name, self.cluster.world.loop.time())
        others = [host for host in self.cluster.hosts if host is not primary]
        first = number % len(others)
        return primary, others[first:] + others[:first]

    @rule(number=HOSTS)
    def return_late(self, number: int) -> None:
        """A replica that was cut off for long returns. The primary stays who it is."""
        primary, (away, *_) = self.healthy(number)
        epoch = self.epoch(primary)
        self.cluster.cut_off(away)
        self.cluster.run(LONG_S)
        self.cluster.world.network.heal()
        self.cluster.run(LONG_S)
        self.must_lead(primary, epoch, away)

    @rule(number=HOSTS)
    def begin_alone(self, number: int) -> None:
        """A node starts while it is cut off: it has never heard of the others."""
        host = self.host(number)
        self.cluster.cut_off(host)
        self.cluster.start(host)
        self.cluster.run(LONG_S)

    @rule(number=HOSTS)
    def return_early(self, number: int) -> None:
        """A primary is back before it has noticed that it was cut off, and clients have gone on
        writing to it. Meanwhile a replica that had stood still for long was elected."""
        primary, (first, *_) = self.healthy(number)
        self.cluster.world.network.part([primary.address], [first.address])
        first.pause()
        self.cluster.run(PATIENT_S)
        self.cluster.cut_off(primary)
        self.cluster.write(primary)
        self.cluster.run(6.0)  # the others would not vote earlier, and it would notice later
        first.resume()
        self.cluster.successor(primary, 2.0)
        self.cluster.world.network.heal()
        self.cluster.write(primary)
        self.cluster.run(4.0, STEP_S)

    @rule(number=HOSTS)
    def stand_at_once(self, number: int) -> None:
        """A primary dies, and all others notice it in the same moment, on a slow network."""
        primary, others = self.healthy(number)
        primary.kill()
        for host in others:
            host.pause()
        self.cluster.run(PATIENT_S)
        self.cluster.slow_down(SLOW_S)
        for host in others:
            host.resume()
        self.cluster.run(5.0, STEP_S)

    @rule(number=HOSTS, fate=st.sampled_from(("stays", "restarts", "loses its disk")))
    def change_majority(self, number: int, fate: str) -> None:
        """Most nodes have a row. All of them die but one, which may have to begin anew, and those
        come back that have never heard of the row."""
        primary, others = self.healthy(number)
        informed = [primary, *others][: self.cluster.majority]
        away = others[self.cluster.majority - 1 :]
        self.cluster.cut_off(*away)
        self.cluster.write(primary)
        self.cluster.run(0.5)
        last = informed.pop(number % len(informed))
        for host in informed:
            host.kill()
        if fate == "restarts":
            self.cluster.start(last)
        elif fate == "loses its disk":
            self.cluster.wipe(last)
        self.cluster.world.network.heal()
        self.cluster.run(LONG_S)

    @rule(number=HOSTS)
    def copy_in_part(self, number: int) -> None:
        """A node with an empty disk has got some of the rows when all those die that have them all,
        and others come back that have few."""
        primary, others = self.healthy(number)
        copy, *informed = others[: self.cluster.majority - 1]
        self.cluster.cut_off(*others[self.cluster.majority - 1 :])
        for _ in range(MANY):
            self.cluster.write(primary)
        self.cluster.run(1.0)
        self.cluster.wipe(copy)
        self.cluster.slow_down(SLOW_S)
        database = self.cluster.nodes[copy].database
        self.cluster.world.waits(lambda: bool(database.log), LONG_S)
        for host in (primary, *informed):
            host.kill()
        self.cluster.world.network.heal()
        self.cluster.run(LONG_S)

    @rule(number=HOSTS)
    def lead_in_turn(self, number: int) -> None:
        """Two primaries fail, one after the other, each with a row that nobody else has. The first
        one leads again, until the second one is back."""
        first, others = self.healthy(number)
        self.cluster.cut_off(first)
        self.cluster.write(first)
        self.cluster.slow_down(SLOW_S)
        second = self.cluster.successor(first, ELECTED_S)
        if second is None:
            return
        self.cluster.write(second)
        self.cluster.run(0.01)
        away = [host for host in others if host is not second][self.cluster.majority - 1 :]
        for host in (second, *away):
            host.kill()
        self.cluster.run(3.0)
        self.cluster.world.network.heal()
        if self.cluster.successor(second, ELECTED_S) is first:
            self.cluster.run(3.0)
            first.kill()
        self.cluster.start(second)
        self.cluster.successor(first, ELECTED_S)
        self.cluster.run(3.0)

    @rule(number=HOSTS)
    def restart_voters(self, number: int) -> None:
        """A new primary is cut off, and those who have elected it begin anew."""
        old, _ = self.healthy(number)
        old.kill()
        new = self.cluster.successor(old, ELECTED_S)
        if new is not None:
            self.cluster.cut_off(new)
            for host in self.cluster.hosts:
                if host is not new:
                    self.cluster.start(host)
            self.cluster.run(LONG_S)
