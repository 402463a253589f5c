"""Replaces the example of a crash once it passes, and keeps the old one as a witness."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Collection, Iterable

from fuzzfarm.harness.crashes import witnesses
from fuzzfarm.harness.crashes.crash import Crash, merge
from fuzzfarm.harness.crashes.facts import Example
from fuzzfarm.harness.crashes.samples import Sample
from fuzzfarm.harness.crashes.witnesses import Witness
from fuzzfarm.harness.failures import fingerprint


def with_witnesses(crash: Crash, more: Iterable[Witness]) -> Crash:
    """Return the crash with those of the witnesses that may be stored."""
    if crash.example.has_secret:  # their secrets may be mutated, and so cannot be recognized
        return crash
    usable = (witness for witness in more if not witnesses.has_secret(witness))
    return dataclasses.replace(crash, witnesses=witnesses.kept((*crash.witnesses, *usable)))


def with_example(crash: Crash, example: Example, *, renews: bool = False) -> Crash:
    """Return the crash with an example that fails, in place of one that no longer shows it.

    With `renews`, an example with the same input replaces the stored failure too.
    """
    if example.data != crash.data:
        crash = with_witnesses(crash, [crash.example.witness])
    elif not renews:
        return crash
    # The clock of the machine that chose the last example may be ahead of ours.
    replaced_s = max(time.time(), crash.example.replaced_s + 0.001)
    return dataclasses.replace(
        crash,
        example=dataclasses.replace(example, replaced_s=replaced_s),
        samples=tuple(sample for sample in crash.other_samples if sample.data != example.data),
    )


def as_successor(latest: Crash, known: Crash) -> Crash:
    """Return a crash that has just occurred with the rank that its example has in a merge.

    It competes with the stored example by size, unless that has passed and the bug is back.
    """
    if not latest.example.failed:
        return latest
    if known.widening and known.is_open and latest.data != known.data:
        return latest  # a smaller input may belong to the other bug under this ID
    example = dataclasses.replace(latest.example, replaced_s=known.example.replaced_s)
    if latest.data == known.data and example.failure.weakness < known.example.failure.weakness:
        # The stored example is older than demonstrations, and must stay minimized.
        example = dataclasses.replace(example, original_bytes=known.example.original_bytes)
    if known.state == "fixed" and merge(known, latest).is_open and latest.data != known.data:
        example = with_example(known, example).example
    return dataclasses.replace(latest, example=example)


def with_sample(crash: Crash, data: bytes) -> Crash:
    """Return the crash with its further test case `data` as the example."""
    sample = next((sample for sample in crash.other_cases if sample.data == data), None)
    if sample is None or sample.failure is None:
        return crash
    example = dataclasses.replace(
        crash.example,
        data=sample.data,
        selection=selection_for(crash, sample),
        failure=sample.failure,
        title=fingerprint.title(sample.failure, crash.example.own),
        original_bytes=None,
    )
    return with_example(crash, example)


def selection_for(crash: Crash, sample: Sample) -> str:
    """Return the selection that has a sample's test, which a run of other files may have found."""
    own = crash.example.selection
    test = sample.failure.case.test if sample.failure and sample.failure.case else ""
    others = (f"{own.partition('@')[0]}@{name}" for name in crash.subjects)
    return next((selection for selection in (own, *others) if has_test(selection, test)), own)


def has_test(selection: str, test: str) -> bool:
    """Return whether the paths in the selection of a suite include a test."""
    for word in selection.partition("://")[2].split():
        path = word.strip("'").removeprefix("./").rstrip("/")
        if path in (test, ".", "") or test.startswith((f"{path}/", f"{path}::", f"{path}[")):
            return True
    return False


def without_examples(crash: Crash, passing: Collection[bytes]) -> Crash:
    """Return the crash with its passing test cases as mere witnesses. One example always stays."""
    former = [
        witnesses.of(sample.input, selection_for(crash, sample), crash.example.replaced_s)
        for sample in crash.other_cases
        if sample.data in passing
    ]
    left = tuple(sample for sample in crash.other_samples if sample.data not in passing)
    crash = with_witnesses(dataclasses.replace(crash, samples=left), former)
    return with_sample(crash, left[0].data) if left and crash.data in passing else crash
