"""Collects the seeds of a harness: its own, and examples from the package that it tests."""

from __future__ import annotations

import dataclasses
import itertools
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction import seeds as examples
from fuzzfarm.targets.frontends.pyfunction.seeds.literals import MOST_BYTES
from fuzzfarm.targets.frontends.pyharness.settings import HarnessSettings
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.kinds import Described, Subject

MOST_EXAMPLES: Final = 300


def collect(subject: Subject) -> Iterator[bytes]:
    """Yield the harness's own seeds, and the examples. The search encodes them for a provider."""
    described = subject.described
    if described is None:
        return
    settings = HarnessSettings.of(described.settings)
    yield from companions.collect(subject)
    if not settings.has_mutator:  # the harness may rely on a format that only its mutator writes
        yield from _examples(subject, described)


def _examples(subject: Subject, described: Described) -> Iterator[bytes]:
    settings = HarnessSettings.of(described.settings)
    function = {"module": described.project, "qualname": settings.entry}
    package = dataclasses.replace(
        subject,
        instrument=(described.project,),
        described=dataclasses.replace(described, settings=function),
    )
    if described.project == settings.module:
        return iter(())
    longest = settings.flags.get("max_len") or sys.maxsize
    found = [data for data in examples.collect(package) if len(data) <= longest]
    small = [data for data in found if len(data) <= MOST_BYTES]
    return itertools.chain(small[:MOST_EXAMPLES], found[len(small) :])
