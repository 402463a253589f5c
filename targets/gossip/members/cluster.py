"""A small cluster of real processes, with failure injection and membership checks."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import os
import pathlib
import signal
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from fuzzfarm.targets.gossip.members.system import Member, SilentError, System
from fuzzfarm.targets.gossip.messages import violation
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import StartError

PATIENCE_S: Final = 90.0
"""The wall-clock seconds within which a cluster must converge.

A serf agent catches up on missed updates within 15 s, and lets a name move to another address after
30 s.
"""
LOOK_S: Final = 0.1
"""The wall-clock seconds between two polls of a cluster."""
LONGEST_S: Final = 3.0
"""The most seconds counted for one poll, since this process and its cluster may have been
paused."""
DYING_S: Final = 20.0
"""The wall-clock seconds within which a process must exit."""
_numbers: Final = itertools.count()


@dataclasses.dataclass(slots=True, eq=False)
class Place:
    """A member name and IP address, with the process that runs there, if any."""

    name: str
    address: str
    member: Member | None = None
    is_paused: bool = False


class Cluster:
    """A cluster of member processes, which keep their persistent state in `folder`."""

    def __init__(self, system: System, folder: pathlib.Path) -> None:
        self.places: list[Place] = []
        self.agreed_s: list[float] = []
        """The wall-clock seconds that each convergence took."""
        self.told: list[str] = []
        """The descriptions of the events so far, in order."""
        self.failure: Violation | None = None
        """The violation that occurred in this cluster, if any."""
        self.unmeasured: machine_load.MachineBusyError | None = None
        """The error for a convergence that was late on a busy machine.

        It is raised after the last cluster, because Hypothesis would take it for a failure and
        repeat the steps.
        """
        self._system = system
        self._folder = folder
        self._names = map(chr, itertools.count(ord("a")))
        self._left: dict[str, str] = {}
        """The identity of each member that left gracefully and has not returned, by name."""

    @property
    def awake(self) -> list[Place]:
        """The members that are running and not paused."""
        return [it for it in self.places if it.member is not None and not it.is_paused]

    # Events

    def add(self) -> None:
        """Start a member with a new name at a new address."""
        self._add(_new_address())

    def replace(self, place: Place) -> None:
        """Start a member with a new name at the address of a member that has stopped."""
        self.told.append(f"a new member takes over the address of {place.name}")
        self.places.remove(place)
        self._add(place.address)

    def start(self, place: Place) -> None:
        """Start or restart a member. Raise a violation if it does not come up."""
        self.told.append(f"{place.name} starts")
        try:
            place.member = self._system.start(place.name, place.address, self._folder)
        except StartError as error:
            raise self._broken("gossip: a member does not start", str(error)) from None
        self._left.pop(place.name, None)
        for identity in self._left.values():
            place.member.forget(identity)  # this member may have been down when the other one left
        self._introduce(place, place.member)

    def kill(self, place: Place) -> None:
        """Kill a member with SIGKILL."""
        self.told.append(f"{place.name} is killed")
        self._end(place)

    def pause(self, place: Place) -> None:
        """Pause a member with SIGSTOP."""
        self.told.append(f"{place.name} is paused")
        place.is_paused = True
        _send(place, signal.SIGSTOP)

    def bring_back(self, place: Place) -> None:
        """Resume a paused member, or restart one that has stopped."""
        if place.member is None:
            self.start(place)
            return
        self.told.append(f"{place.name} is resumed")
        place.is_paused = False
        _send(place, signal.SIGCONT)

    def leave(self, place: Place) -> None:
        """Make a member leave gracefully. Raise a violation if its process does not exit."""
        self.told.append(f"{place.name} leaves")
        member = place.member
        assert member is not None  # only a running member can leave
        with contextlib.suppress(SilentError):  # only the other members' view matters
            member.leave()
        if member.process.ended(DYING_S) is None:
            raise self._broken("gossip: a member says goodbye, and stays", place.name)
        self._left[place.name] = member.identity
        place.member = None
        for other in self.places:
            if other.member is not None:
                other.member.forget(member.identity)

    def move(self, place: Place) -> None:
        """Give a stopped member a new address."""
        self.told.append(f"{place.name} gets a new address")
        place.address = _new_address()

    def close(self) -> None:
        """Kill all members."""
        for place in self.places:
            self._end(place)

    def _add(self, address: str) -> None:
        place = Place(next(self._names), address)
        self.places.append(place)
        self.start(place)

    # Invariants

    def settle(self, steady_s: float = 0.0) -> None:
        """Wait until the active members have seen exactly one another for `steady_s` seconds.

        Raise a violation if that takes too long or a member exits.
        """
        try:
            self._agree(steady_s)
        except machine_load.MachineBusyError as error:
            self.unmeasured = error

    def _agree(self, steady_s: float) -> None:
        deadline = machine_load.Deadline(PATIENCE_S, "the members disagreed")
        waited_s, right_s, wrong = 0.0, 0.0, None
        while wrong is None or not deadline.is_over(waited_s):
            began_s = time.monotonic()
            wrong = self._what_is_wrong()
            if wrong is None and right_s >= steady_s:
                self.agreed_s.append(waited_s)
                deadline.require_measured()
                return
            time.sleep(LOOK_S)
            took_s = min(time.monotonic() - began_s, LONGEST_S)
            if wrong is None:
                right_s += took_s
            else:
                waited_s += took_s + right_s
                right_s = 0.0
        raise self._broken(*wrong)

    def _what_is_wrong(self) -> tuple[str, str] | None:
        """Return the key and details of the first invariant that is broken, or None."""
        for place in self.places:
            if place.is_paused:
                _send(place, signal.SIGSTOP)  # a time-sliced run resumes all of its processes
        found: list[tuple[str, str]] = []
        silent: list[str] = []
        for place in self.awake:
            assert place.member is not None  # `awake` lists only running members
            self._must_run(place, place.member)
            try:
                seen = place.member.sees()
            except SilentError as error:
                silent.append(f"{place.name} does not answer: {error}")
                continue
            if seen.keys() <= {place.name}:
                self._introduce(place, place.member)
            found += self._wrong_in(place.name, seen)
        if not found:
            return ("gossip: a member does not answer", "; ".join(silent)) if silent else None
        oracle, detail = found[0]
        return oracle, "; ".join([detail, *silent])

    def _wrong_in(self, name: str, seen: Mapping[str, bool]) -> Iterator[tuple[str, str]]:
        """Yield the key and details of each invariant that this member's view breaks."""
        names = {place.name for place in self.awake}
        there = {other for other, is_there in seen.items() if is_there}
        told = f"{name} sees {_list(there)}, but the running members are {_list(names)}"
        if names - there:
            yield "gossip: a member that is there counts as gone", told
        if there - names:
            yield "gossip: a member that is gone counts as there", told
        if missed := seen.keys() & {*self._left, *self._left.values()}:
            yield "gossip: who said goodbye counts as lost", f"{name} still lists {_list(missed)}"

    def _introduce(self, place: Place, member: Member) -> None:
        """Make a member join all other active members.

        After contacting only one of them, the update could take half a minute to spread.
        """
        others = [it.address for it in self.awake if it is not place]
        if others:
            with contextlib.suppress(SilentError):  # the join is retried while the member is alone
                member.join(others)

    def _must_run(self, place: Place, member: Member) -> None:
        """Raise a violation if the member's process has exited unexpectedly."""
        code = member.process.ended()
        if code is None:
            return
        place.member = None
        said = f"{place.name} exited with code {code}: {member.process.last_words(2)}"
        raise self._broken("gossip: a member ends by itself", said)

    def _end(self, place: Place) -> None:
        if place.member is not None:
            _send(place, signal.SIGKILL)
            place.member.process.ended(DYING_S)
        place.member, place.is_paused = None, False

    def _broken(self, oracle: str, detail: str) -> Violation:
        """Record and return a violation whose details list all earlier events."""
        self.failure = violation(oracle, f"{detail}. Earlier events: {', '.join(self.told)}")
        return self.failure


def _new_address() -> str:
    """Return a loopback address derived from the process ID, so that clusters do not collide.

    This process reuses an address only after 250 others.
    """
    pid = os.getpid()
    return f"127.{128 + (pid >> 8) % 127}.{pid % 256}.{1 + next(_numbers) % 250}"


def _send(place: Place, number: signal.Signals) -> None:
    """Send a signal to a member, if it is running."""
    if place.member is not None and place.member.process.ended() is None:
        os.kill(place.member.process.pid, number)


def _list(names: Iterable[str]) -> str:
    return ", ".join(sorted(names)) or "no members"
