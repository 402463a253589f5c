"""The further inputs of an unnamed crash, each of which may show another bug."""

from __future__ import annotations

import base64
import dataclasses
import hashlib
import itertools
from collections.abc import Iterable
from typing import Any, Final

from fuzzfarm.harness.failures import unnamed
from fuzzfarm.targets.support.secrets import masking, publishing

MOST: Final = 8
"""The number of samples that one crash keeps."""
MAX_BYTES: Final = 1 << 16
MAX_OUTPUT: Final = 2000
FOLDER: Final = "samples"
"""The folder of a crash that has a copy of each sample's input, for `fuzz replay`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Sample:
    """An input that has failed in a fresh process, and the end of its output."""

    data: bytes
    output: str

    @property
    def name(self) -> str:
        """The name of its file in `FOLDER`."""
        return hashlib.sha256(self.data).hexdigest()[:12]


def distinct(samples: Iterable[Sample]) -> tuple[Sample, ...]:
    """Return the smallest sample of each sort. The result does not depend on their order."""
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


def without_secrets(samples: Iterable[Sample]) -> tuple[Sample, ...]:
    """Return the samples whose inputs have no secret, with their outputs masked."""
    kept = (it for it in samples if masking.hidden(it.data) == it.data)
    return tuple(map(_masked, kept))


def _masked(sample: Sample) -> Sample:
    masker = publishing.masker_with(publishing.field_values(sample.output, sent=sample.data))
    return Sample(sample.data, masker.text(sample.output))


def to_record(sample: Sample) -> dict[str, str]:
    """Convert a sample to plain values for JSON."""
    return {"input_base64": base64.b64encode(sample.data).decode(), "output": sample.output}


def from_record(record: dict[str, Any]) -> Sample:
    """Convert the result of `to_record` back. Raise KeyError, TypeError or ValueError."""
    return Sample(base64.b64decode(record["input_base64"], validate=True), str(record["output"]))
