"""A small cluster of real programs, what is done to them, and what they have to see afterwards."""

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
from fuzzfarm.targets.toolkit import machine_load
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.world.process import StartError

PATIENCE_S: Final = 90.0
"""Wall seconds that a cluster has to agree. Members of serf hear within 15 s what they missed, and
let a name move after 30."""
LOOK_S: Final = 0.1
"""Wall seconds between two looks at a cluster."""
LONGEST_S: Final = 3.0
"""Most that one look counts: this process may have stood still meanwhile, and its cluster, too."""
DYING_S: Final = 20.0
"""Wall seconds that a process has to end."""
_numbers: Final = itertools.count()


@dataclasses.dataclass(slots=True, eq=False)
class Place:
    """A name and an IP address, at which a member runs, or has run."""

    name: str
    address: str
    member: Member | None = None
    is_paused: bool = False


class Cluster:
    """Members that know one another. `folder` is for what they keep on the disk."""

    def __init__(self, system: System, folder: pathlib.Path) -> None:
        self.places: list[Place] = []
        self.agreed_s: list[float] = []
        """Wall seconds that each agreement took."""
        self.told: list[str] = []
        """What happened, in words."""
        self.failure: Violation | None = None
        """The promise that it broke."""
        self.unmeasured: machine_load.MachineBusyError | None = None
        """The error for an agreement that came late on a busy machine. It is raised after the last
        cluster, because Hypothesis would take it for a failure and repeat the steps."""
        self._system = system
        self._folder = folder
        self._names = map(chr, itertools.count(ord("a")))
        self._left: dict[str, str] = {}
        """Name → identity of who said goodbye and is not back."""

    @property
    def awake(self) -> list[Place]:
        """Places with a member that runs, and does not stand still."""
        return [it for it in self.places if it.member is not None and not it.is_paused]

    # What can happen

    def add(self) -> None:
        """Start a member that nobody knows, at an address that nobody had."""
        self._add(_new_address())

    def replace(self, place: Place) -> None:
        """Start a member that nobody knows at the address of one that ended."""
        self.told.append(f"the address of {place.name} gets another member")
        self.places.remove(place)
        self._add(place.address)

    def start(self, place: Place) -> None:
        """Start the member of a place, which was there before or not. Violation when it does not
        come up."""
        self.told.append(f"{place.name} starts")
        try:
            place.member = self._system.start(place.name, place.address, self._folder)
        except StartError as error:
            raise self._broken("gossip: a member does not start", str(error)) from None
        self._left.pop(place.name, None)
        for identity in self._left.values():
            place.member.forget(identity)  # it may have been away when they left
        self._introduce(place, place.member)

    def kill(self, place: Place) -> None:
        """End a member at once."""
        self.told.append(f"{place.name} is killed")
        self._end(place)

    def pause(self, place: Place) -> None:
        """Let a member stand still."""
        self.told.append(f"{place.name} stands still")
        place.is_paused = True
        _send(place, signal.SIGSTOP)

    def bring_back(self, place: Place) -> None:
        """Let a member that stands still go on as if nothing had happened; start one that ended."""
        if place.member is None:
            self.start(place)
            return
        self.told.append(f"{place.name} goes on")
        place.is_paused = False
        _send(place, signal.SIGCONT)

    def leave(self, place: Place) -> None:
        """Have a member say goodbye, and end. Violation when it does not."""
        self.told.append(f"{place.name} says goodbye")
        member = place.member
        assert member is not None  # who does not run has nothing to say
        with contextlib.suppress(SilentError):  # it counts what the others heard
            member.leave()
        if member.process.ended(DYING_S) is None:
            raise self._broken("gossip: a member says goodbye, and stays", place.name)
        self._left[place.name] = member.identity
        place.member = None
        for other in self.places:
            if other.member is not None:
                other.member.forget(member.identity)

    def move(self, place: Place) -> None:
        """Give a place that is empty another address."""
        self.told.append(f"{place.name} gets another address")
        place.address = _new_address()

    def close(self) -> None:
        """End all members."""
        for place in self.places:
            self._end(place)

    def _add(self, address: str) -> None:
        place = Place(next(self._names), address)
        self.places.append(place)
        self.start(place)

    # What has to hold

    def settle(self, steady_s: float = 0.0) -> None:
        """Wait until all who are awake see just one another, for so many seconds. Violation when
        that takes too long, or one of them ended."""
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
        """The name of the first promise that does not hold now, and who sees what."""
        for place in self.places:
            if place.is_paused:
                _send(place, signal.SIGSTOP)  # a run whose checks take turns wakes all it started
        found: list[tuple[str, str]] = []
        silent: list[str] = []
        for place in self.awake:
            assert place.member is not None  # it runs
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
        """Promises that what this member sees breaks."""
        names = {place.name for place in self.awake}
        there = {other for other, is_there in seen.items() if is_there}
        told = f"{name} sees {_list(there)}, there are {_list(names)}"
        if names - there:
            yield "gossip: a member that is there counts as gone", told
        if there - names:
            yield "gossip: a member that is gone counts as there", told
        if missed := seen.keys() & {*self._left, *self._left.values()}:
            yield "gossip: who said goodbye counts as lost", f"{name} misses {_list(missed)}"

    def _introduce(self, place: Place, member: Member) -> None:
        """Have a member meet all others that are awake: what one alone hears may take half a minute
        to get around."""
        others = [it.address for it in self.awake if it is not place]
        if others:
            with contextlib.suppress(SilentError):  # it is asked again while it knows nobody
                member.join(others)

    def _must_run(self, place: Place, member: Member) -> None:
        """Violation when a member ended by itself."""
        code = member.process.ended()
        if code is None:
            return
        place.member = None
        said = f"{place.name} ended with exit code {code}: {member.process.last_words(2)}"
        raise self._broken("gossip: a member ends by itself", said)

    def _end(self, place: Place) -> None:
        if place.member is not None:
            _send(place, signal.SIGKILL)
            place.member.process.ended(DYING_S)
        place.member, place.is_paused = None, False

    def _broken(self, oracle: str, detail: str) -> Violation:
        """The error for a broken promise, with all that happened before."""
        self.failure = Violation(oracle, f"{detail}. Before: {', '.join(self.told)}")
        return self.failure


def _new_address() -> str:
    """An IP address on loopback that no other process uses for a cluster, nor this one for long."""
    pid = os.getpid()
    return f"127.{128 + (pid >> 8) % 127}.{pid % 256}.{1 + next(_numbers) % 250}"


def _send(place: Place, number: signal.Signals) -> None:
    """Signal a member, if it runs."""
    if place.member is not None and place.member.process.ended() is None:
        os.kill(place.member.process.pid, number)


def _list(names: Iterable[str]) -> str:
    return ", ".join(sorted(names)) or "nobody"
