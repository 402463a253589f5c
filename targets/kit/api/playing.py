"""Plays the steps of a history on one object of the user's, in virtual time."""

from __future__ import annotations

import copy
import dataclasses
import functools
from collections.abc import Callable, Mapping
from typing import Final

from fuzzfarm.targets.kit.api.inputs import WAIT
from fuzzfarm.targets.kit.api.judging import Case
from fuzzfarm.targets.kit.life_cycle import Instance, LifeCycle
from fuzzfarm.targets.kit.operations import Operation
from fuzzfarm.targets.kit.program_code import ProgramCode
from fuzzfarm.targets.kit.timeline import Timeline
from fuzzfarm.targets.toolkit.program.operations import NEW

MOST_TIMERS: Final = 200
"""The number of timers of the code after which the rest of a history is skipped."""
FIRST_PART_S: Final = 2.0


@dataclasses.dataclass(frozen=True, slots=True)
class Shape:
    """The way to use the objects of one subject."""

    life: LifeCycle
    methods: Mapping[str, str]
    """The method for each operation that the settings do not leave out."""
    is_asynchronous: bool

    def timeline(self, kind: type[Timeline] = Timeline) -> Timeline:
        """Return the virtual time for one object."""
        has_threads = not isinstance(self.life.code, ProgramCode)
        return kind(is_asynchronous=self.is_asynchronous, has_threads=has_threads)


class Player:
    """One object, whose calls are added to a case."""

    def __init__(self, shape: Shape, case: Case, timeline: Timeline) -> None:
        self._shape = shape
        self._case = case
        self._timeline = timeline
        self.instance: Instance | None = None

    def play(self, step: Operation) -> None:
        """Make the object, call one of its methods, or let time pass."""
        self._case.steps += 1
        if step.name == NEW:
            self._case.call(NEW, step.arguments, self._create)
        elif self.instance is None or self._timeline.timer_count > MOST_TIMERS:
            return  # the code has rejected the arguments of its constructor, or the history is cut
        elif step.name == WAIT:
            self._wait(step.arguments[0] / 1000)
        elif step.name in self._shape.methods:
            method = getattr(self.instance.value, self._shape.methods[step.name])
            time_ms = round(self._timeline.elapsed_s * 1000)
            perform = functools.partial(self._call, method)
            self._case.call(step.name, step.arguments, perform, time_ms)

    def close(self) -> None:
        """Close the object."""
        self._case.steps += 1
        if self.instance is not None:
            self.instance.close()

    def _wait(self, seconds: float) -> None:
        """Let time pass in growing parts, so that an hour of periodic timers is no hang."""
        timeline = self._timeline
        end_s = timeline.elapsed_s + seconds
        part_s = FIRST_PART_S
        while timeline.elapsed_s + part_s < end_s:
            timeline.wait(part_s)
            if timeline.timer_count > MOST_TIMERS:
                return
            part_s *= 4
        timeline.wait(seconds if part_s == FIRST_PART_S else end_s - timeline.elapsed_s)

    def _create(self, *arguments: object) -> None:
        life = self._shape.life
        make = functools.partial(life.code.bound(), *arguments)
        self.instance = life.open(make, self._timeline, may_reject=True)

    def _call(self, method: Callable[..., object], *arguments: object) -> object:
        result = self._shape.life.code.call(method, *arguments, time=self._timeline)
        # The object may change a container that it has returned before the check sees that.
        return copy.copy(result) if type(result) in (list, dict, set, bytearray) else result
