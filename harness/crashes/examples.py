"""Replaces the fixed examples of a crash with those of its samples that still fail."""

from __future__ import annotations

import dataclasses
from collections.abc import Collection

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.samples import Sample
from fuzzfarm.harness.failures import fingerprint


def with_sample(crash: Crash, data: bytes) -> Crash:
    """Return the crash with its sample `data` as the example, because the old one passes."""
    sample = next((it for it in crash.other_samples if it.data == data), None)
    if sample is None:
        return crash
    if sample.failure is not None:
        title = fingerprint.title(sample.failure, crash.example.own)
        example = dataclasses.replace(
            crash.example, data=data, failure=sample.failure, title=title, original_bytes=None
        )
        example = dataclasses.replace(example, selection=selection_for(crash, sample))
        others = tuple(other for other in crash.other_samples if other is not sample)
        return dataclasses.replace(crash, example=example, samples=others)
    failure = dataclasses.replace(crash.example.failure, text=sample.output, evidence=None)
    example = dataclasses.replace(
        crash.example, data=sample.data, failure=failure, original_bytes=None
    )
    return dataclasses.replace(crash, example=example)


def selection_for(crash: Crash, sample: Sample) -> str:
    """Return the selection that has a sample's test, which a run of other files may have found."""
    own = crash.example.selection
    test = sample.failure.case.test if sample.failure and sample.failure.case else ""
    for selection in (own, *(f"{own.partition('@')[0]}@{name}" for name in crash.subjects)):
        for word in selection.partition("://")[2].split():
            path = word.strip("'").removeprefix("./").rstrip("/")
            if path in (test, ".", "") or test.startswith((f"{path}/", f"{path}::", f"{path}[")):
                return selection
    return own


def without_examples(crash: Crash, fixed: Collection[bytes]) -> Crash:
    """Return the crash without its fixed test cases, unless all of them are fixed."""
    left = tuple(sample for sample in crash.other_samples if sample.data not in fixed)
    if crash.data not in fixed:
        return dataclasses.replace(crash, samples=left)
    return with_sample(dataclasses.replace(crash, samples=left), left[0].data) if left else crash
