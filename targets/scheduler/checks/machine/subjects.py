"""The subjects that the state machine can drive, each with its scheduler adapter and model."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Mapping
from typing import Final, Protocol

from fuzzfarm.targets.scheduler.checks.machine.model import Model
from fuzzfarm.targets.scheduler.checks.machine.operations import System
from fuzzfarm.targets.scheduler.subjects.reference_jobs import Ours


class Named(Protocol):
    """A subject of the target, whose name selects the scheduler."""

    @property
    def name(self) -> str:
        """The subject's name in the target."""


@dataclasses.dataclass(frozen=True, slots=True)
class Made:
    """The factory and the model for one subject's scheduler."""

    name: str
    make: Callable[[int], System]
    """The function that creates the scheduler, given the start time of its clock."""
    model: Model
    durable: bool
    """Whether the jobs are stored on a disk and must survive crashes and corruption."""


def _reference() -> Made:
    return Made("reference", Ours, Model(), durable=True)


def _apscheduler() -> Made:
    from fuzzfarm.targets.scheduler.subjects.apscheduler_jobs import ApsModel, Theirs

    return Made("apscheduler", Theirs, ApsModel(), durable=False)


_MAKERS: Final[Mapping[str, Callable[[], Made]]] = {
    "reference": _reference,
    "apscheduler": _apscheduler,
}
SUBJECTS: Final = tuple(_MAKERS)


def make_for(subject: Named) -> Made:
    """Return the factory and model for a subject. Raise LookupError if it has no scheduler."""
    return _MAKERS[subject.name]()
