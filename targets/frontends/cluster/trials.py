"""Plays one fault schedule against a fresh cluster, and checks the promises."""

from __future__ import annotations

import collections
import dataclasses
import functools
import math
import time
from collections.abc import Callable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Event
from fuzzfarm.targets.frontends.cluster.outcomes import Broken, Verdict
from fuzzfarm.targets.frontends.cluster.playing import Player
from fuzzfarm.targets.frontends.cluster.promises import (
    leaders,
    linearizable,
    membership,
    replicas,
    waiting,
)
from fuzzfarm.targets.frontends.cluster.running import with_cluster
from fuzzfarm.targets.frontends.cluster.schedules import Schedule
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.frontends.cluster.workload import Background, Workload
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.machine_load import MachineBusyError
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

SPREAD_SHARE: Final = 1 / 3
"""The part of `start_seconds` after which a cluster counts as one that does not copy writes."""
MOST_EXTENSION: Final = 3
"""The largest factor by which the machine's load extends `start_seconds`."""
_LINE_CHARACTERS: Final = 160
TIMEOUT_S: Final = (2.0, 10.0)
"""The bounds of an operation's timeout, which is five times the duration of a healthy write."""
TICK_S: Final = 0.05
WATCH_S: Final = 0.25
"""The pause between two polls of the roles during faults."""
BUSY: Final = "the machine's load explains a missed time limit: run it on an idle machine"
TOO_FEW: Final = "too few operations succeeded: check that the client can read and write"
OVER_BUDGET: Final = "the history is too hard to check: use a shorter schedule or fewer nodes"


def run_trial(settings: ClusterSettings, schedule: Schedule) -> Verdict:
    """Start the nodes, run clients while the schedule plays, heal, and check the promises.

    Raise MissingError if the cluster never becomes healthy, and FarmError for a bug in the client.
    """
    try:
        return with_cluster(settings, functools.partial(_run, schedule=schedule))
    except Undecided as error:
        return Verdict(undecided=(error.reason or str(error),))


def _run(cluster: Cluster, schedule: Schedule) -> Verdict:
    for promise in cluster.settings.promises:
        access.require(cluster.settings, access.NEEDS[promise], f'the promise "{promise}"')
    cluster.found(cluster.settings.nodes)
    return _Trial(cluster, schedule, await_health(cluster)).run()


class _Trial:
    """The state of one trial, from the time at which the cluster is healthy."""

    def __init__(self, cluster: Cluster, schedule: Schedule, facts: Health) -> None:
        self._cluster, self._schedule, self._facts = cluster, schedule, facts
        self._promises = cluster.settings.promises
        self._data_promises = [it for it in self._promises if "write" in access.NEEDS[it]]
        self._player = Player(cluster, has_copies=facts.has_copies)
        timeout_s = min(max(5 * facts.write_s, TIMEOUT_S[0]), TIMEOUT_S[1])
        self._workload = Workload(cluster, schedule.seed, timeout_s)
        self._watch = leaders.Watch(cluster, self._player.minority)
        self._watcher = Background()
        self._replicas = replicas.Replicas(cluster)
        self._undecided: list[str] = []
        self._healed_s = 0.0
        self._settled_s = math.inf
        """The time by which all nodes had caught up after the heal."""

    def run(self) -> Verdict:
        """Play the schedule, and check the promises until one is broken."""
        cluster, broken, death = self._cluster, None, None
        self._note("healthy")
        try:
            self._play()
            broken = next(filter(None, map(self._decide, self._checks())), None)
            cluster.require_alive()
        except ServerFailure as failure:
            death = failure
        except Undecided as error:
            self._undecided.append(error.reason or str(error))
        finally:
            self._watcher.stopping.set()
            self._workload.threads.stopping.set()
        if broken:
            self._note(f"broken: {broken.summary}")
        return Verdict(
            (broken,) if broken else (),
            death,
            tuple(dict.fromkeys(self._undecided)),
            tuple(sorted(cluster.timeline, key=lambda event: event.time_s)),
            cluster.logs(),
            dict(collections.Counter(it.outcome for it in list(self._workload.history))),
        )

    def _play(self) -> None:
        cluster, done_s = self._cluster, 0.0
        if "one-leader" in self._promises:
            self._watcher.start(self._watch_leaders)
        # A slow step delays the later ones, so that each fault lasts as long as the schedule says.
        for step in self._schedule.steps:
            self._idle(step.time_s - done_s)
            done_s = step.time_s
            if not self._watch.broken:
                self._player.apply(step)
        self._idle(self._schedule.end_s - done_s)
        if "one-leader" in self._promises:
            # Keep the faults while a leader should step down, or a short schedule would hide it.
            end_s = cluster.now_s()
            self._idle(math.inf, lambda: self._watch.clear_s >= end_s)
        self._watcher.stopping.set()
        self._player.heal()
        self._healed_s = cluster.now_s()
        self._note("end of the faults")
        limits = [waiting.limit_s(cluster.settings, it) for it in self._workload.lacking()]
        self._idle(max(limits, default=0.0), lambda: not self._workload.lacking())
        self._workload.threads.stop()
        self._watcher.stop()
        self._undecided += [f"{promise}: {TOO_FEW}" for promise in self._workload.lacking()]

    def _idle(self, seconds: float, is_done: Callable[[], bool] = lambda: False) -> None:
        """Let the clients run. Return early once a leader has broken its promise."""
        end_s = self._cluster.now_s() + seconds
        if self._data_promises:
            self._workload.serve_new_nodes()
        while (left_s := end_s - self._cluster.now_s()) > 0:
            self._cluster.require_alive()
            self._workload.threads.require_working()
            self._watcher.require_working()
            if self._watch.broken or is_done():
                return
            time.sleep(min(left_s, TICK_S))

    def _watch_leaders(self) -> None:
        while not self._watcher.stopping.is_set():
            try:
                self._watch.look()
            except MachineBusyError:
                self._undecided.append(BUSY)
                self._watch.clear_s = math.inf
                return
            self._watcher.stopping.wait(WATCH_S)

    def _checks(self) -> list[Callable[[], Broken | None]]:
        """Return the checks in their order: those that need no waiting come first."""
        cluster = self._cluster

        def settles(name: str, poll: Callable[[Cluster], Broken | None], s: float) -> Broken | None:
            return waiting.wait(cluster, name, lambda: poll(cluster), self._healed_s, s)

        waits: dict[str, Callable[[], Broken | None]] = {
            "membership": lambda: settles("membership", membership.poll, membership.STABLE_S),
            "one-leader": lambda: settles("one-leader", leaders.poll, leaders.STABLE_S),
        }
        waits = {name: check for name, check in waits.items() if name in self._promises}
        if self._data_promises:
            waits[self._catch_up_limit()] = self._check_data
        # A wait with a short limit would be too lenient if it began after a long one.
        names = sorted(waits, key=lambda name: waiting.limit_s(cluster.settings, name))
        return [self._check_history, lambda: self._watch.broken, *(waits[name] for name in names)]

    def _decide(self, check: Callable[[], Broken | None]) -> Broken | None:
        try:
            return check()
        except MachineBusyError as error:
            self._note(str(error))
            self._undecided.append(BUSY)
        except linearizable.OverBudget:
            self._undecided.append(f"linearizable: {OVER_BUDGET}")
        return None

    def _check_history(self) -> Broken | None:
        if "linearizable" not in self._promises:
            return None
        return linearizable.check(self._workload.register_history(), self._settled_s)

    def _catch_up_limit(self) -> str:
        return min(self._data_promises)  # `convergence`, if it is promised

    def _check_data(self) -> Broken | None:
        """Wait until the nodes have caught up, and check the final values."""
        cluster, marker = self._cluster, replicas.Marker(self._replicas)
        poll = functools.partial(marker.poll, must_spread=self._facts.has_copies)
        limit = self._catch_up_limit()
        behind = self._decide(lambda: waiting.wait(cluster, limit, poll, self._healed_s))
        if marker.is_everywhere:
            self._settled_s = cluster.now_s()
        elif behind and behind.summary != replicas.NO_WRITES and "convergence" in self._promises:
            return behind
        elif behind:
            self._note(f"{behind.summary}: {behind.detail}")
            self._undecided.append(
                f"{behind.summary}, so the final values are unknown: raise limits.{limit}"
            )
        checks = (self._check_durable, self._check_final_reads, self._check_convergence)
        return next(filter(None, map(self._decide, checks)), None)

    def _check_durable(self) -> Broken | None:
        if "durable" not in self._promises:
            return None
        writes, caught_up = self._workload.unique_writes(), self._settled_s < math.inf
        check = replicas.Durability(self._replicas, writes, caught_up=caught_up)
        broken = self._decide(
            lambda: waiting.wait(self._cluster, "durable", check.poll, self._healed_s)
        )
        if broken and broken.summary == waiting.SILENT:
            self._undecided.append(f"durable: {waiting.SILENT}: raise limits.durable")
            return None
        return broken or check.lost

    def _check_final_reads(self) -> Broken | None:
        if "linearizable" in self._promises:
            reads, _ = self._replicas.read(self._workload.registers)
            self._workload.history += [it for by_key in reads.values() for it in by_key.values()]
        return self._check_history()

    def _check_convergence(self) -> Broken | None:
        if "convergence" not in self._promises:
            return None
        keys = dict.fromkeys(it.key for it in self._workload.history if it.outcome != "rejected")
        check = replicas.Convergence(self._replicas, keys)
        return waiting.wait(self._cluster, "convergence", check.poll, self._healed_s)

    def _note(self, text: str) -> None:
        self._cluster.timeline.append(Event(self._cluster.now_s(), text))


@dataclasses.dataclass(frozen=True, slots=True)
class Health:
    """The facts that the start has shown about a cluster."""

    has_copies: bool
    """Whether a write can be read on all nodes."""
    write_s: float
    """The seconds that one write took."""


def has_data(settings: ClusterSettings) -> bool:
    """Return whether a promise concerns keys and values."""
    return any("write" in access.NEEDS[promise] for promise in settings.promises)


def await_health(cluster: Cluster) -> Health:
    """Wait for a healthy cluster. Raise MissingError after `start_seconds`."""
    limit_s, began_s = cluster.settings.start_seconds, cluster.now_s()
    deadline = machine_load.Deadline(limit_s, "the cluster is not healthy", limit_s / 2)
    marker = replicas.Marker(replicas.Replicas(cluster))
    answering_s: float | None = None
    while True:
        try:
            cluster.require_alive()
        except ServerFailure as failure:
            raise _unhealthy(cluster, str(failure), "correct its command") from None
        problem = next(filter(None, _problems(cluster, marker)), None)
        waited_s = cluster.now_s() - began_s
        may_diverge = "convergence" not in cluster.settings.promises
        if problem and problem.summary == replicas.DIVERGED and may_diverge:
            answering_s = waited_s if answering_s is None else answering_s
            if waited_s - answering_s > SPREAD_SHARE * limit_s:
                problem = marker.poll(must_spread=False)
        if problem is None and has_data(cluster.settings):
            problem = marker.misread()
        if problem is None:
            return Health(marker.is_everywhere or not has_data(cluster.settings), marker.write_s)
        if problem.summary == replicas.MISREAD:
            cause = f"{problem.summary} ({problem.detail})"
            raise _unhealthy(cluster, cause, "make the client return the text that was written")
        if waited_s > MOST_EXTENSION * limit_s or deadline.is_over(waited_s):
            cause = f"{problem.summary.removesuffix(' after the heal')} ({problem.detail})"
            fix = "correct the settings or the client, or raise start_seconds"
            raise _unhealthy(cluster, f"after {waited_s:.0f} s, {cause}", fix)
        time.sleep(waiting.POLL_S)


def _problems(cluster: Cluster, marker: replicas.Marker) -> Iterator[Broken | None]:
    if "membership" in cluster.settings.promises:
        yield membership.poll(cluster)
    if "one-leader" in cluster.settings.promises:
        yield leaders.poll(cluster)
    if has_data(cluster.settings):
        yield marker.poll()


def _unhealthy(cluster: Cluster, cause: str, fix: str) -> MissingError:
    lines = [
        f"{name}: {log.strip().splitlines()[-1][-_LINE_CHARACTERS:]!r}"
        for name, log in cluster.logs().items()
        if log.strip()
    ]
    output = f"; the last output is {', '.join(lines[:3])}" if lines else ""
    text = f"cluster {cluster.settings.name} is not healthy without any fault: {cause}: {fix}"
    return MissingError(" ".join(f"{text}{output}".split()))
