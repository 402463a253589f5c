"""The further inputs of a crash, each of which may show another bug.

An unnamed crash keeps inputs that look different. The crash of a Hypothesis test keeps an example
for each failing test and each cause.
"""

from __future__ import annotations

import base64
import collections
import dataclasses
import hashlib
import itertools
from collections.abc import Iterable
from typing import Any, Final

from fuzzfarm.harness.crashes import stored_cases, stored_meanings
from fuzzfarm.harness.failures import failure as failures
from fuzzfarm.harness.failures import unnamed
from fuzzfarm.harness.failures.case_report import MAX_CAUSES
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.masked import Scope, masked
from fuzzfarm.targets.support.secrets import masking, publishing

MOST: Final = 8
"""The number of samples that one crash keeps."""
MAX_EXAMPLES: Final = 100
"""The value that replaces `MOST` for Hypothesis test cases."""
MAX_BYTES: Final = 1 << 16
MAX_OUTPUT: Final = 2000
FOLDER: Final = "samples"
"""The folder of a crash that has a copy of each sample's input, for `fuzz replay`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Sample:
    """An input that has failed in a fresh process, and the end of its output."""

    data: bytes
    output: str
    failure: Failure | None = None
    """The whole failure, if the input is a Hypothesis test case. `output` is then its message."""

    @property
    def input(self) -> bytes:
        """The input to replay, with its meaning if it is a Hypothesis test case."""
        return stored_meanings.input_of(self.data, self.failure)

    @property
    def file(self) -> bytes:
        """The content of its file in `FOLDER`."""
        return self.data if self.failure is None else stored_cases.file_of(self.data, self.failure)

    @property
    def name(self) -> str:
        """The name of its file in `FOLDER`."""
        return hashlib.sha256(self.data).hexdigest()[:12]


def distinct(samples: Iterable[Sample]) -> tuple[Sample, ...]:
    """Return the smallest sample of each sort. The result does not depend on their order."""
    given = list(samples)
    plain = [sample for sample in given if sample.failure is None]
    return (*_distinct_cases(given), *_distinct_inputs(plain))


def of_case(data: bytes, failure: Failure) -> Sample:
    """Return the sample for a Hypothesis test case."""
    return Sample(data, failure.message, failure)


def maturity(failure: Failure) -> tuple[int, int]:
    """Return a sort key that puts the test case with the most complete analysis first."""
    if failure.case is None or failure.case.cause is None:
        return 2, failure.case is None
    return failure.case.cause.is_provisional, -failure.case.cause.passing


def _distinct_cases(samples: Iterable[Sample]) -> list[Sample]:
    """Return the smallest test case of each test, and of each of its further causes."""
    ranked = [
        ((len(sample.data), maturity(sample.failure), repr(sample)), sample, sample.failure.case)
        for sample in samples
        if sample.failure is not None and sample.failure.case is not None
    ]
    of_test: dict[str, dict[object, Sample]] = collections.defaultdict(dict)
    for _, sample, case in sorted(ranked, key=lambda entry: entry[0]):
        kept = of_test[case.test]
        if len(kept) >= MAX_CAUSES or any(sample.data == other.data for other in kept.values()):
            continue
        if case.cause is not None and not case.cause.is_provisional:
            kept.setdefault(case.cause.key, sample)
        elif not kept:
            kept[None] = sample
    rounds = itertools.zip_longest(*(kept.values() for kept in of_test.values()))
    return [sample for each in rounds for sample in each if sample is not None][:MAX_EXAMPLES]


def _distinct_inputs(samples: Iterable[Sample]) -> tuple[Sample, ...]:
    kept: dict[Sample, unnamed.Traits] = {}
    for sample in sorted(set(samples), key=lambda it: (len(it.data), it.data, it.output)):
        traits = unnamed.traits(sample.data, sample.output)
        is_new = all(sample.data != other.data for other in kept)
        if is_new and unnamed.is_distinct(traits, list(kept.values())):
            kept[sample] = traits
    while len(kept) > MOST:
        pairs = itertools.combinations(kept, 2)
        del kept[min(pairs, key=lambda pair: kept[pair[0]].distance(kept[pair[1]]))[1]]
    return tuple(kept)


def without_secrets(samples: Iterable[Sample], scope: Scope) -> tuple[Sample, ...]:
    """Return the samples whose inputs have no secret, with their outputs masked."""
    kept = (it for it in samples if masking.hidden(it.data) == it.data)
    return tuple(_masked(sample, scope) for sample in kept)


def _masked(sample: Sample, scope: Scope) -> Sample:
    if sample.failure is not None:
        failure = masked(sample.failure, scope, sample.data)
        if failure is not sample.failure:
            return of_case(sample.data, failure)
    masker = publishing.masker_with(publishing.field_values(sample.output, sent=sample.data))
    return Sample(sample.data, masker.text(sample.output), sample.failure)


def to_record(sample: Sample) -> dict[str, Any]:
    """Convert a sample to plain values for JSON."""
    record = {"input_base64": base64.b64encode(sample.data).decode(), "output": sample.output}
    return {**record, "failure": failures.to_record(sample.failure)} if sample.failure else record


def from_record(record: dict[str, Any]) -> Sample:
    """Convert the result of `to_record` back. Raise KeyError, TypeError or ValueError."""
    data = base64.b64decode(record["input_base64"], validate=True)
    failure = failures.from_record(record["failure"]) if "failure" in record else None
    return Sample(data, str(record["output"]), failure)
