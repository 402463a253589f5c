"""Runs the independent parts of a scenario, so that the failure of one hides no other."""

from __future__ import annotations

import dataclasses
from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple

from fuzzfarm.targets.mysql_proxy.failures import Evidence, evidence_of
from fuzzfarm.targets.mysql_proxy.rig import Rig
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit import remarks, scenario
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.servers.failures import ServerFailure
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided


class Part(NamedTuple):
    """One test case of a scenario."""

    place: str
    """The check and the scenario, as crash keys name them."""
    work: Callable[[], Awaitable[str]]
    """A function that returns the measurements, which may be empty, or raises Violation."""
    cause: str = ""
    """The phrase by which its failures are grouped, in place of the step that shows them."""


def run(rig: Rig, pool: int, parts: Iterable[Part]) -> str:
    """Run each part with new clients and tables, and return the measurements of all."""
    results = []
    try:
        for number, part in enumerate(parts, 1):
            try:
                results.append(_run_part(rig, pool, part))
            except Violation as failure:
                # Crashes with the same exit code have the same key. Without the number of the
                # test case, a second crash would be dropped as a duplicate.
                name = f"part {number}" if isinstance(failure, ServerFailure) else ""
                with scenario.separately(name):
                    raise
    finally:
        rig.close()  # a replay has a new proxy, so the next scenario needs one too
    return "; ".join(filter(None, dict.fromkeys(results)))


def _run_part(rig: Rig, pool: int, part: Part) -> str:
    async def on_new_tables() -> str:
        await rig.tables.renew()
        rig.tables.is_changed = True
        return await part.work()

    for _ in range(2):
        try:
            with rig.case(pool, part.place):
                return rig.run(on_new_tables())
        except Undecided as nothing:
            remarks.remark(str(nothing))  # the second attempt decides the result
        except Violation as failure:
            failure.facts = dataclasses.replace(evidence_of(failure), cause=part.cause)
            raise
    raise MissingError("MariaDB was killed or frozen twice in one scenario; find what stops it")


def require(holds: object, check: str, problem: str, evidence: Evidence, key: str = "") -> None:
    """Raise Violation unless `holds`. By default, the evidence blames the last command."""
    if not holds:
        detail, key = f"expected {evidence.expected}", f"{check}: {key or problem}"
        raise Violation(problem, detail, key=key, check=check, facts=evidence)
