"""Collects the seeds of a harness: its own, and examples from the package that it tests."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction import seeds as examples
from fuzzfarm.targets.frontends.pyharness.settings import HarnessSettings
from fuzzfarm.targets.toolkit.binaries import companions
from fuzzfarm.targets.toolkit.kinds import Described, Subject

MOST_EXAMPLES: Final = 100
LONGEST_EXAMPLE: Final = 400
"""The maximum size of an example. Longer ones would make every execution slower."""
ASCII: Final = b"\x01"
"""The byte that makes `FuzzedDataProvider` read the following bytes as ASCII text."""
LONG: Final = b"\xff\xff"
"""Bytes at the end of an input, where `ConsumeIntInRange` reads, that give a large length."""


def collect(subject: Subject) -> Iterator[bytes]:
    """Yield the harness's seeds as they are, and also in the form in which it reads text."""
    described = subject.described
    if described is None:
        return
    settings = HarnessSettings.of(described.settings)
    own = list(companions.collect(subject))
    yield from own
    if settings.has_mutator:  # the harness may rely on a format that only its mutator writes
        return
    head, tail = ASCII * settings.head_bytes, LONG * settings.reads_numbers
    for text in (*(own[:MOST_EXAMPLES] if head else ()), *_examples(subject, described)):
        yield head + text + tail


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
    longest = min(settings.flags.get("max_len") or LONGEST_EXAMPLE, LONGEST_EXAMPLE)
    found = (data for data in examples.collect(package) if len(data) <= longest)
    return itertools.islice(found, MOST_EXAMPLES)
