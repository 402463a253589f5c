"""The items that a command adds to the account of its run, apart from jobs and kept inputs."""

from __future__ import annotations

from typing import NamedTuple

from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery.registry import Broken, Mistake
from fuzzfarm.targets.support.errors import MissingError


class Results(NamedTuple):
    """The evidence of a finished run from which a command judges the files of a change."""

    jobs: frozenset[str]
    """The jobs that were tested."""
    statements: frozenset[int]
    """The changed statements that ran, as indexes of `Focus.points`."""
    tests: frozenset[str] = frozenset()
    """The tests that pytest has collected."""


def was_tested(kind: str, name: str, evidence: str, job: str = "") -> Item:
    """Return an item that was tested."""
    return Item(kind=str(kind), name=name, job=job, tested=True, detail=evidence, exit_code=0)


def not_tested(kind: str, name: str, reason: str, exit_code: int = 0, job: str = "") -> Item:
    """Return an item that was not tested. Without an exit code, it is only listed."""
    return Item(
        kind=str(kind), name=name, job=job, tested=False, detail=reason, exit_code=exit_code
    )


def as_old(item: Item) -> Item:
    """Return an untested item as one that is only listed, because the change is not its cause."""
    return {**item, "exit_code": 0, "detail": f"{item['detail']} (the base has this too)"}


def of_broken(target: Broken) -> Item:
    """Return the item for a target that was to run, but cannot be loaded."""
    return not_tested(Owed.JOB, target.name, str(target.error), MissingError.exit_code)


def of_mistake(mistake: Mistake) -> Item:
    """Return the item for a bad entry of the settings, with the exit code that it has alone."""
    return not_tested(Owed.JOB, mistake.name, str(mistake.error), mistake.error.exit_code)


def of_missing(line: str) -> Item:
    """Return the item for a line about optional subjects whose requirements are not met."""
    return {**left_out(line), "lacks_requirement": True}


def left_out(line: str) -> Item:
    """Return the item for a line `NAME: REASON` about something that could not become a job."""
    name, _, reason = line.removeprefix("left out: ").partition(": ")
    return not_tested(Owed.JOB, name, reason)
