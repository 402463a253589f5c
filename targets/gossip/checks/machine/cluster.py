"""A cluster on a simulated network, and the checks that it converges."""

from __future__ import annotations

import contextlib
import functools
import random
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any, Final

from fuzzfarm.targets.gossip.checks import rules
from fuzzfarm.targets.gossip.checks.machine.model import StoreModel, WrittenValues, describe
from fuzzfarm.targets.gossip.checks.machine.node_errors import NodeErrors
from fuzzfarm.targets.gossip.checks.operation_table import Action
from fuzzfarm.targets.gossip.checks.wording import (
    KEY_DIFFERS,
    STRANGER_JOINS,
    NoStranger,
    SameValues,
    SameViews,
    problem,
    violation,
    wrong_view,
)
from fuzzfarm.targets.gossip.inputs import damage
from fuzzfarm.targets.gossip.interface import OWNED, STRANGER, Implementation, SimulatedMember
from fuzzfarm.targets.kit.operations import StepLog
from fuzzfarm.targets.toolkit import costs, stories
from fuzzfarm.targets.toolkit.oracles import Violation, shown
from fuzzfarm.targets.toolkit.rules import Rule, depends_on
from fuzzfarm.targets.toolkit.world.hosts import Host, World
from fuzzfarm.targets.toolkit.world.links import Link

STABLE_TICKS: Final = 5
"""The ticks for which agreement must last, because updates may still be in transit."""
USUAL_DELAY_S: Final = Link().delay_s
_EXCHANGE: Final = 3
"""The number of datagrams that may follow from one that a paused node has received."""
_MOST_DAMAGED: Final = 60
"""The number of datagrams that get damaged copies in one step."""
_EVENT_CALLBACKS: Final = 2
"""The number of callbacks that cost about as much time as one datagram."""
_EVENT_BYTES: Final = 1000
"""The amount of traffic that costs about as much time as one more datagram."""


class Cluster:
    """The nodes of a cluster and the model of its map. Call `close` at the end.

    A thorough history watches the cluster after every agreement. Any other history does that only
    at its end, and where the model depends on it.
    """

    def __init__(
        self, subject: Implementation, seed: int, *, is_thorough: bool, judges_errors: bool = False
    ) -> None:
        self.log = StepLog[Action]()
        """The steps so far, as the calls of a `Simulation` that repeat them."""
        self._is_in_step = False
        self.note("create", seed=seed, thorough=is_thorough, judge_errors=judges_errors)
        self.world = World(seed)
        self.errors = NodeErrors(self.world, subject.code, judges=judges_errors)
        self.members: list[SimulatedMember] = []
        self._make = subject.make
        self._features = subject.features
        self._is_thorough = is_thorough
        self._is_users = subject.code is not None
        self._now_s = self.world.loop.time
        model = StoreModel if subject.features.map == OWNED else WrittenValues
        self.promises = model(self._now_s, subject.features)
        self.late_s = 0.0
        """The longest link delay since the cluster last converged, in virtual seconds."""
        self._impaired_s: float | None = None
        """The time of the first link failure or pause since the cluster last converged."""
        self._has_bad_links = False
        self._noticed_s = 0.0
        """The time by which the nodes must have noticed every failure so far."""
        self._may_be_split = False
        """Whether a node that does not heal may have given up on a running member."""
        self._owed = 0
        """The datagrams that may exceed the rate, because they answer a resumed node's backlog."""
        self._has_news = True
        """Whether the story has continued since the cluster last converged."""
        self._cleanup = contextlib.ExitStack()
        self._cleanup.enter_context(subject.surroundings(self.world))
        self._cleanup.enter_context(self.world)

    def start(self, names: Sequence[str]) -> None:
        """Start the first nodes."""
        self.note("start", *names)
        hosts = [self.world.host(name) for name in names]
        self.record(f"start {_names(hosts)}")
        depends_on("discovers", "tick")
        for host in hosts:
            seeds = self.hosts if self._features.discovers else hosts
            self.members.append(SimulatedMember(host, self._begin(host, seeds)))

    def age(self, seconds: float) -> None:
        """Let a new cluster run. The search is charged at the end, so that steps still follow."""
        before = costs.spent()
        self.run(seconds)
        cost = costs.spent() - before
        costs.charge(-cost)
        self._cleanup.callback(costs.charge, cost)

    def close(self) -> None:
        """End the simulation."""
        self.errors.remark()
        self._cleanup.close()

    @property
    def hosts(self) -> list[Host]:
        """The hosts of all members, whether they are running or not."""
        return [member.host for member in self.members]

    def _begin(self, host: Host, seeds: Iterable[Host]) -> Any:
        return host.start(self._make, tuple(seed.address for seed in seeds if seed is not host))

    # The story

    def note(self, method: str, *nodes: str, **options: Any) -> None:
        """Log a step, unless it is part of another. `options` are fields of `Action`."""
        if self.log.is_kept and not self._is_in_step:
            self.log.append(Action(method, nodes, **options))

    @contextlib.contextmanager
    def _step(self, method: str, *nodes: str, **options: Any) -> Iterator[None]:
        """Log a step that consists of others, which are not logged."""
        self.note(method, *nodes, **options)
        outer = self._is_in_step
        self._is_in_step = True
        try:
            yield
        finally:
            self._is_in_step = outer

    def record(self, event: str) -> None:
        """Add an event to the story of the test case."""
        self._has_news = True
        stories.add(f"{round(self._now_s(), 1):g} s", event)

    def record_failure(self, error: Exception) -> None:
        """End the story with a failure."""
        if isinstance(error, Violation):
            self.record(error.detail or error.summary)
        else:
            self.record(str(self.errors.of(error) or f"a node raises {shown(error)}"))

    def _cause_of(self, symptom: Violation) -> Exception:
        """Return the failure to report if the nodes differ, which an exception may have caused."""
        self.errors.raise_unnoticed()
        incident = self.errors.behind(self.views())
        if incident is None or isinstance(symptom.owed, NoStranger):
            return symptom
        if not (self.errors.judges and incident.is_uncaught):
            return incident.added_to(symptom)
        self.record(symptom.detail)
        return incident.error

    def _demand(self, rule: Rule, check: Callable[[], None]) -> None:
        """Apply a rule that a node breaks if it fails to handle messages."""
        try:
            with rule:
                check()
            return
        except Violation as error:
            if error.rule != rule.name:
                raise
            symptom = error
        # Within the handler, the symptom would become the exception's context and decide its ID.
        raise self._cause_of(symptom)

    def disturb(self, event: str) -> None:
        """Record an event whose effect may not show until a failure detector has timed out."""
        self.record(event)
        self._noticed_s = self._now_s() + self._features.detects_within

    def impair(self, event: str, *, is_link: bool = True) -> None:
        """Record a link failure or a pause, which lasts until it is undone."""
        self.record(event)
        self._has_bad_links |= is_link
        self.errors.is_disturbed = True
        if self._impaired_s is None:
            self._impaired_s = self._now_s()

    # Injected failures

    def part(self, side: Collection[SimulatedMember]) -> None:
        """Partition the network between these members and the others."""
        self.note("partition", *(member.name for member in side))
        near = [member.host for member in side]
        far = [host for host in self.hosts if host not in near]
        if far:
            self.impair(f"partition {_names(near)} from {_names(far)}")
            self.world.network.part(_addresses(near), _addresses(far))

    def heal(self) -> None:
        """Remove all network failures."""
        self.note("heal")
        if self._has_bad_links:
            self._has_bad_links = False
            self.record("heal the network")
        self.world.network.heal()

    def _link(self, source: Host, target: Host, failure: str) -> Link:
        """Return the one-way link from one node to another, which is about to get a failure."""
        self.impair(f"{failure} from {source.name} to {target.name}")
        return self.world.network.link(source.address, target.address)

    def cut(self, source: Host, target: Host) -> None:
        """Drop all traffic from one node to another."""
        self.note("cut", source.name, target.name)
        self._link(source, target, "drop all messages").is_cut = True

    def refuse(self, source: Host, target: Host) -> None:
        """Make sending from one node to another fail with an error."""
        self.note("refuse", source.name, target.name)
        self._link(source, target, "fail every attempt to send").refuses = True

    def delay(self, source: Host, target: Host, seconds: float) -> None:
        """Set the time that the datagrams from one node to another take."""
        self.note("delay", source.name, target.name, seconds=seconds)
        failure = "end the delay"
        if seconds > USUAL_DELAY_S:
            failure = f"add {seconds:g} s of delay"
        self._link(source, target, failure).delay_s = seconds
        self.late_s = max(self.late_s, seconds)

    def lose(self, source: Host, target: Host, count: int, *, twice: bool) -> None:
        """Drop the next datagrams on a link, or deliver them twice."""
        verb = "duplicate" if twice else "drop"
        self.note(verb, source.name, target.name, count=count)
        messages = "message" if count == 1 else f"{count} messages"
        link = self._link(source, target, f"{verb} the next {messages}")
        link.lose = 0 if twice else count
        link.double = count if twice else 0

    def pause(self, host: Host) -> None:
        """Pause a host, if it is running."""
        if host.is_running and not host.is_paused:
            self.note("pause", host.name)
            self.impair(f"pause {host.name}", is_link=False)
            host.pause()

    def pause_task(self, host: Host, number: int) -> None:
        """Pause one task of a running node while its other tasks continue."""
        if host.is_running:
            self.note("pause_task", host.name, number=number)
            self.impair(f"pause task {number} of {host.name}", is_link=False)
            depends_on("stalls")
            host.pause_task(number)

    def kill(self, host: Host) -> None:
        """Kill a node, unless it is the last one running."""
        if len(self.running) > 1:
            self.note("kill", host.name)
            if host.is_running:
                self.disturb(f"kill {host.name}")
            host.kill()

    def can_leave(self, member: SimulatedMember) -> bool:
        """Return whether a node is running, and is not the last one."""
        return len(self.running) > 1 and member.host.is_running

    def resume(self, host: Host) -> None:
        """Resume a host and all of its tasks."""
        self.note("resume", host.name)
        if host.is_held:
            self.record(f"resume {host.name}")
        self._owed += _EXCHANGE * host.backlog
        host.resume()

    def restart(self, member: SimulatedMember, *, moves: bool) -> None:
        """Kill a node if it is running, and start a new incarnation."""
        self.note("restart", member.name, moves=moves)
        self.disturb(f"restart {member.name}{' at a new address' if moves else ''}")
        member.host.kill()
        if moves:
            depends_on("moves")
            member.host.move()
        member.life += 1
        member.since_s = self._now_s()
        member.node = self._begin(member.host, self.hosts)

    def stop(self, member: SimulatedMember) -> None:
        """Stop a node gracefully."""
        with self._step("leave", member.name):
            self.resume(member.host)
            self.disturb(f"{member.name} leaves")
            depends_on("leaves-within")
            member.host.stop()

    def set_clock(self, host: Host, seconds: float) -> None:
        """Move the wall clock of a host forward or back."""
        self.note("move_clock", host.name, seconds=seconds)
        self.disturb(f"move the clock of {host.name} by {seconds:+,.0f} s")
        depends_on("clock-jumps")
        host.skew_s += seconds
        self.promises.clocks_were_set = True

    def run(self, seconds: float, step_s: float = 1.0) -> None:
        """Advance virtual time, and check the nodes after each step.

        Raise a violation if the nodes flood the network or a node returns a stale value.
        """
        self.note("run", seconds=round(seconds, 6), step_s=step_s)
        left_s = seconds
        network = self.world.network
        limit = self._features.max_rate * len(self.members)
        while left_s > 0.001:  # a smaller rest is a rounding error
            step_s = min(left_s, step_s)
            datagrams = network.datagrams
            sent_bytes = network.sent_bytes
            callbacks = self.world.loop.callbacks
            self.world.run(step_s)
            sent = network.datagrams - datagrams
            # The work of a node that uses streams or many timers does not show in datagrams.
            work = self.world.loop.callbacks - callbacks if self._is_users else 0
            events = max(sent, work // _EVENT_CALLBACKS)
            costs.charge(1 + events + (network.sent_bytes - sent_bytes) // _EVENT_BYTES)
            if limit:
                self._owed -= max(0, sent - limit)
            if self._owed < 0:
                with rules.MAX_RATE:
                    raise problem(
                        "nodes flood the network with datagrams",
                        f"the nodes send {sent} datagrams in {step_s:g} s, "
                        f"expected at most {limit}",
                        key="gossip: nodes talk without end",
                    )
            if self._features.max_datagram:
                self._must_fit_datagrams()
            left_s -= step_s
            if self.promises.has_writes:
                with rules.REPLICATES:
                    for member in self.running:
                        self.promises.look(member)

    def _must_fit_datagrams(self) -> None:
        longest = self.world.network.longest_bytes
        limit = self._features.max_datagram
        with rules.FITS_DATAGRAM:
            if longest > limit:
                raise problem(
                    "a message does not fit into a datagram",
                    f"a node sends {longest} bytes, expected at most {limit}",
                )

    def damage(self, seed: int) -> None:
        """Deliver damaged copies of all messages for a while.

        Only exceptions count, because such a copy may be a well-formed message with wrong facts.
        """
        self.note("damage", seed=seed)
        self.record("deliver damaged copies of all messages")
        self.errors.is_disturbed = True
        copies = functools.partial(damage.copies, random.Random(seed))
        # Replies are damaged too, so their number would grow without a limit.
        last = self.world.network.datagrams + _MOST_DAMAGED
        network = self.world.network
        network.damage = lambda data: copies(data) if network.datagrams <= last else ()
        try:
            self.world.run(self._stable_s)
        finally:
            network.damage = None
        self.errors.raise_unnoticed()

    def stranger(self) -> None:
        """Start a node with the wrong secret that tries to join the cluster."""
        self.note("start_stranger")
        self.record("start a stranger, which has the wrong secret")
        depends_on("secret")
        host = self.world.hosts.get(STRANGER) or self.world.host(STRANGER)
        host.kill()
        host.start(self._make, tuple(member.host.address for member in self.members), secret=b"?")

    def announce_departure(self, member: SimulatedMember) -> None:
        """Stop a node gracefully in a converged cluster, and check that the others notice
        promptly."""
        with self._step("notices_departure", member.name):
            self.settle(lasting=True)
            self.stop(member)
            self.run(self._features.leaves_within)
            self._demand(rules.LEAVES, lambda: self._must_have_noticed(member))

    def _must_have_noticed(self, departed: SimulatedMember) -> None:
        for other in self.running:
            if other.node.members().get(departed.name) and not self._may_be_split:
                raise wrong_view(
                    "a member that left gracefully is still considered alive",
                    self._shown(other, seen_by(other)),
                    key="gossip: who said goodbye counts as there",
                )

    def outlive(self, member: SimulatedMember, *, is_polite: bool) -> None:
        """Remove a node for good, later restart another, and check that all forget the first."""
        with self._step("forgets", member.name, leaves=is_polite):
            self.settle()
            if not is_polite:
                self.kill(member.host)
            elif self.can_leave(member):
                self.stop(member)
            self.run(self._features.detects_within)
            self.settle(lasting=True)
            late = self.running[-1]
            self.restart(late, moves=False)
            features = self._features
            self._demand(
                rules.STAYS_CALM, lambda: self._stay_calm(features.detects_within, but=late)
            )
            self._demand(rules.STAYS_CALM, lambda: self._stay_calm(features.forgets_after))
            self._must_have_forgotten()

    def _stay_calm(self, seconds: float, *, but: SimulatedMember | None = None) -> None:
        """Advance time in a converged cluster, and check that its membership stays stable.

        `but` is a node that has just started. If it is given, missing members are tolerated,
        because they take a moment to be discovered.
        """
        running = {member.name for member in self.running}
        for _ in range(round(seconds)):
            self.run(1.0)
            for member in self.running:
                seen = seen_by(member)
                if seen - running:
                    raise wrong_view(
                        "a dead member is considered alive again",
                        self._shown(member, seen),
                        key="gossip: a dead member is back",
                    )
                if but is None and running - seen and not self._may_be_split:
                    raise wrong_view(
                        "a running member is considered dead although nothing failed",
                        self._shown(member, seen),
                        key="gossip: a member counts as gone without a reason",
                    )

    def _must_have_forgotten(self) -> None:
        """Raise a violation if any node still lists a member that is not running."""
        running = {member.name for member in self.running}
        for member in self.running:
            with rules.FORGETS:
                if gone := sorted(member.node.members().keys() - running):
                    raise problem(
                        "a dead member is never removed from the member list",
                        f"{member.name} still lists {gone}, expected only {sorted(running)}",
                        key="gossip: a member is never forgotten",
                    )

    # The map

    def write(self, member: SimulatedMember, key: str, size: int, ttl_s: float | None) -> None:
        """Write a new value of at least `size` bytes."""
        self.note("write", member.name, key=key, size=size, ttl_s=ttl_s)
        depends_on("map")
        text = f"{member.name} sets {key!r} to {describe(self.promises.next_value(size))}"
        if ttl_s is None:
            self.record(text)
        else:
            self.disturb(f"{text} for {ttl_s:g} s")
        self.promises.write(member, key, size, ttl_s)

    def fill(self, member: SimulatedMember, numbers: range, size: int) -> None:
        """Write a key for each number."""
        self.note("write_many", member.name, numbers=numbers, size=size)
        keys = f"'many-{numbers[0]}' to 'many-{numbers[-1]}'"
        self.record(f"{member.name} sets the keys {keys} to values of {size} or more bytes")
        depends_on("map")
        for number in numbers:
            self.promises.write(member, f"many-{number}", size)

    def delete(self, member: SimulatedMember, key: str) -> None:
        """Delete a key."""
        self.note("delete", member.name, key=key)
        self.record(f"{member.name} deletes {key!r}")
        depends_on("map")
        self.promises.delete(member, key)

    # Invariants

    @property
    def running(self) -> list[SimulatedMember]:
        """The hosts whose node is running."""
        return [member for member in self.members if member.host.is_running]

    def views(self) -> dict[str, set[str]]:
        """Return the members that each running node considers alive."""
        return {member.name: seen_by(member) for member in self.running}

    def finish(self) -> None:
        """Require that the cluster converges, and still agrees once every timeout has passed."""
        if not self._is_thorough:
            self.prolong_failures()
        self.settle()
        if self._is_thorough:
            self.run(self._features.detects_within)
        else:
            self.run(self._noticed_s - self._now_s() - self._stable_s)
        self.settle(lasting=True)

    def prolong_failures(self) -> None:
        """Let link failures and pauses have an effect, for which a short history ends too soon."""
        if self._impaired_s is not None and self._features.heals:
            self.run(self._impaired_s + self._features.detects_within - self._now_s())

    def finish_briefly(self) -> None:
        """Require a lasting agreement, without waiting for the timeouts that may still run."""
        if self._impaired_s is not None and self._features.heals:
            self.run_until_noticed()
        self.settle(lasting=True)

    def run_until_noticed(self) -> None:
        """Advance time until the nodes have dropped all silent members, or should have."""
        began_s = self._now_s()
        # The log gets one step, whose length is known only afterwards.
        position = len(self.log.operations)
        with self._step("run", seconds=self._features.detects_within + self._features.tick):
            while (
                self._now_s() < began_s + self._features.detects_within
                and self._has_unnoticed_silence()
            ):
                self.run(1.0)
            self.run(self._features.tick)
        del self.log.operations[position:]
        self.note("run", seconds=round(self._now_s() - began_s, 6))

    def _has_unnoticed_silence(self) -> bool:
        """Return whether an active node lists a member from which no news can reach it."""
        awake = [member for member in self.running if not member.host.is_paused]
        return any(seen_by(member) - self._names_reaching(member, awake) for member in awake)

    def _names_reaching(
        self, member: SimulatedMember, awake: Sequence[SimulatedMember]
    ) -> set[str]:
        """Return the nodes whose news can reach a member, directly or through other nodes."""
        reaching = [member]
        for receiver in reaching:  # the list grows during the loop
            for other in awake:
                link = self.world.network.way(other.host.address, receiver.host.address)
                if other not in reaching and not (link.is_cut or link.refuses):
                    reaching.append(other)
        return {other.name for other in reaching}

    @property
    def _stable_s(self) -> float:
        return STABLE_TICKS * max(1.0, self._features.tick)

    def settle(self, *, lasting: bool = False) -> None:
        """Heal all failures and advance time until the cluster converges.

        Raise a violation if it does not converge, or converges on a wrong state. With `lasting`,
        the agreement must last for a while even if nothing was written.
        """
        with self._step("settle", lasting=lasting):
            self._undo_failures()
            end_s = self._now_s() + self._features.deadline_s
            self._wait(self._who_is_wrong, end_s)
            if lasting or self._is_thorough or self.promises.has_writes:
                whole_s = self._now_s() + self._stable_s
                self._watch(end_s)
                if not self._may_be_split:
                    has_writes = self.promises.has_writes
                    rule = rules.REPLICATES if has_writes else rules.CONVERGES
                    self._demand(rule, lambda: self.promises.judge(self.running, whole_s))
                else:
                    self.errors.raise_if_shutting_out(self.views(), self._stable_s)
            self.errors.raise_unnoticed()
            self.errors.note_agreement()
            if self._has_news and not self._may_be_split:
                self.record("all nodes agree")
            self._has_news = False

    def _undo_failures(self) -> None:
        self.heal()
        for host in self.hosts:
            self.resume(host)
        was_impaired = self._impaired_s is not None and self._impaired_s < self._now_s()
        if was_impaired:
            depends_on("heals")
        self._may_be_split |= was_impaired and not self._features.heals
        if was_impaired or self._is_thorough:
            self.run(2 * self.late_s)  # a duplicated datagram takes twice the delay
            self._noticed_s = self._now_s() + self._features.detects_within
        self.late_s = 0.0
        self._impaired_s = None
        self.errors.is_disturbed = False

    def _watch(self, end_s: float) -> None:
        """Advance time until the nodes have agreed for a while, and check their idle traffic."""
        while True:
            self._wait(self._what_is_wrong, end_s + self._forgetting_s())
            before = self.world.network.datagrams
            self.run(self._stable_s)
            if self._what_is_wrong() is None:
                break
        sent = self.world.network.datagrams - before
        limit = round(self._stable_s * self._features.idle_rate * len(self.members))
        with rules.IDLE_RATE:
            if limit and sent > limit:
                raise problem(
                    "an idle cluster sends too many datagrams",
                    f"the nodes send {sent} in {self._stable_s:g} s, expected at most {limit}",
                    key="gossip: nodes have much to say, though nothing happens",
                )

    def _forgetting_s(self) -> float:
        """Return the extra virtual seconds to allow while nodes differ in the members they list.

        The last write of a dead member hides a key only on the nodes that have not yet forgotten
        that member.
        """
        known = {frozenset(member.node.members()) for member in self.running}
        return self._features.forgets_after if len(known) > 1 else 0.0

    def _wait(self, wrong: Callable[[], Violation | None], end_s: float) -> None:
        def wait() -> None:
            while (found := wrong()) is not None:
                if self._now_s() >= end_s:
                    raise found
                self.run(1.0)

        self._demand(rules.CONVERGES, wait)

    def _what_is_wrong(self) -> Violation | None:
        found = self._who_is_wrong()
        if found is not None or self._may_be_split:
            return found
        text = self.promises.difference(self.running)
        return violation(KEY_DIFFERS, text, SameValues()) if text else None

    def _who_is_wrong(self) -> Violation | None:
        running = {member.name for member in self.running}
        for member in self.running:
            seen = seen_by(member)
            if STRANGER in seen:
                return violation(STRANGER_JOINS, self._shown(member, seen), NoStranger())
            if seen - running:
                key = "gossip: a member that is gone counts as there"
            elif running - seen and not self._may_be_split:
                key = "gossip: a member that is there counts as gone"
            else:
                continue
            return violation(key, self._shown(member, seen), SameViews())
        return None

    def _shown(self, member: SimulatedMember, seen: Iterable[str]) -> str:
        running = sorted(other.name for other in self.running)
        return f"{member.name} considers {sorted(seen)} alive, expected {running}"


def _names(hosts: Iterable[Host]) -> str:
    return ", ".join(host.name for host in hosts)


def _addresses(hosts: Iterable[Host]) -> list[str]:
    return [host.address for host in hosts]


def seen_by(member: SimulatedMember) -> set[str]:
    """Return the names of the members that a node considers alive."""
    return {name for name, there in member.node.members().items() if there}
