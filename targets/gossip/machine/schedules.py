"""Schedules that showed bugs in real clusters: too long to be met by chance."""

from __future__ import annotations

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from fuzzfarm.targets.gossip.machine.places import Place
from fuzzfarm.targets.gossip.machine.steps import KEYS, NOTICED_S, PLACES, YEAR_S, Clients
from fuzzfarm.targets.gossip.subjects import FORGET_S, GRACE_S


class Schedules(Clients):
    """Mishaps that come in the worst order."""

    has_outlived = False

    @precondition(lambda self: not self.has_outlived)  # it takes as long as twenty other steps
    @rule(one=PLACES, polite=st.booleans())
    def outlive(self, one: int, polite: bool) -> None:
        """A node is gone for good, and another one begins anew a little later: so they forget it at
        different times."""
        self.has_outlived = True
        self.cluster.settle()
        if polite:
            self.leave(one, calm=False)
        else:
            self.kill(one)
        self.cluster.run(NOTICED_S)
        self.cluster.settle()
        late = self.cluster.running[-1]
        self.restart(self.cluster.places.index(late), moves=False)
        self.cluster.stay_calm(NOTICED_S, but=late)
        self.cluster.stay_calm(FORGET_S)
        self.cluster.must_have_forgotten()

    @rule(one=PLACES, moves=st.booleans(), years=st.integers(0, 2))
    def upgrade(self, one: int, moves: bool, years: int) -> None:
        """A node says goodbye and is back a moment later, in a cluster that has run for years."""
        for number in range(len(self.cluster.places) if years else 0):
            self.set_clock(number, years * YEAR_S)
        self.leave(one, calm=False)
        self.cluster.run(1.0)
        self.restart(one, moves)

    @rule(one=PLACES, other=PLACES, key=KEYS, late=st.booleans())
    def take_turns(self, one: int, other: int, key: str, late: bool) -> None:
        """A key has a value of one node, a small and a large one of another, whose clock may be
        late, and is deleted by the first. All have heard of each before the next."""
        second = self.target(one, other)
        if late:
            self.set_clock(second, -60.0)
        for writer, size in ((one, 1), (second, 1), (second, 2000)):
            self.write(writer, key, size, None)
            self.cluster.settle()
        self.delete(one, key)
        self.cluster.settle()

    @rule(one=PLACES, key=KEYS)
    def end_unannounced(self, one: int, key: str) -> None:
        """A value ends while its writer stands still."""
        self.write(one, key, 1, 4.0)
        self.cluster.run(3.0)
        self.pause(one)
        self.cluster.run(3.0)

    @rule(one=PLACES)
    def burst(self, one: int) -> None:
        """More small entries than a byte counts travel in one datagram."""
        self.write_many(one, 300, 1)
        self.cluster.settle()

    @rule(one=PLACES, other=PLACES, dies=st.booleans())
    def answer_late(self, one: int, other: int, dies: bool) -> None:
        """An answer is overtaken by a later one, or reaches another life of who asked."""
        if not self.can_write(one):
            return
        writer = self.place(one)
        self.cluster.promises.write(writer, "x", 1)
        self.cluster.settle()
        if not writer.host.is_running:
            return
        self.leave_alone(writer, self.place(self.target(one, other)))  # a third would know better
        link = self.link(one, other)
        self.delay(one, other, 2.5)
        self.cluster.promises.write(writer, "y", 1)
        self.cluster.run(2.0)
        if dies:
            self.restart(self.target(one, other), moves=False)
        else:
            link.delay_s = 0.001
            self.cluster.promises.write(writer, "y", 1)
        self.cluster.run(4.0, step_s=0.2)
        self.cluster.settle()  # the next restart would wipe out the traces

    @rule(one=PLACES, other=PLACES, key=KEYS, much=st.booleans())
    def miss_deletion(self, one: int, other: int, key: str, much: bool) -> None:
        """A node is away while a key is deleted, for longer than deletions are remembered. With
        much to tell, a third one begins anew, and hears some of the writer and the rest of it."""
        if not self.can_write(one):
            return
        writer, places = self.place(one), self.cluster.places
        away = places[self.target(one, other)]
        if much:
            self.fill(writer, range(150), 400)
        self.cluster.promises.write(writer, key, 1)
        if much:
            self.fill(writer, range(150, 300), 400)
        self.cluster.settle()
        self.cluster.world.network.part(
            [away.host.address], [place.host.address for place in places if place is not away]
        )
        if writer.host.is_running:
            self.cluster.promises.delete(writer, key)
        self.cluster.run(GRACE_S + 5)
        others = [place for place in places if place is not writer and place is not away]
        if much and others:
            new = others[0]
            self.restart(places.index(new), moves=False)
            self.leave_alone(new, writer)
            self.cluster.world.waits(lambda: writer.name in new.node.members(), 10.0)
            self.leave_alone(new, away)
            self.cluster.run(10.0)
        self.cluster.settle()

    def leave_alone(self, *together: Place) -> None:
        """Some nodes reach one another, and nobody else."""
        network = self.cluster.world.network
        network.heal()
        rest = [place.host.address for place in self.cluster.places if place not in together]
        network.part([place.host.address for place in together], rest)
