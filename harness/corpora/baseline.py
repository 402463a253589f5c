"""The results of a job's stored inputs on one version of its code.

The corpus index cannot serve for this. It marks every input of a small corpus as needed, has no
seeds, and does not record the code or the test for which a verdict held.
"""

from __future__ import annotations

import dataclasses
import hashlib
from collections.abc import Mapping
from typing import Any, Final

KEY_DIGITS: Final = 10
NO_PASS: Final = "!"
"""The result of an input that has failed, was flaky or could not run."""
MOST_CHARACTERS: Final = 40_000
"""The size at which a baseline takes no further inputs, as it is part of the job's history."""


@dataclasses.dataclass(frozen=True, slots=True)
class Baseline:
    """The inputs that a job has run outside its search, and the circumstances."""

    code: str = ""
    """A digest of the code under test and of the installed packages."""
    conditions: str = ""
    """A digest of the tools and the settings that decide what a failure is."""
    results: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """The digest of each passing input's test and values, or else `NO_PASS`, by `key_of`."""

    @property
    def is_full(self) -> bool:
        """Whether no further result fits."""
        return sum(KEY_DIGITS + len(result) for result in self.results.values()) >= MOST_CHARACTERS

    def has_passed(self, data: bytes, meaning: str) -> bool:
        """Return whether an input has passed the same test with the same values.

        A failure ends a test case early, so its `meaning` only has to begin the stored one.
        """
        return bool(meaning) and self.results.get(key_of(data), NO_PASS).startswith(meaning)

    def with_results(self, results: Mapping[str, str]) -> Baseline:
        """Return the baseline with the first of these results, up to the one that fills it."""
        kept: dict[str, str] = {}
        size = 0
        for key, result in results.items():
            if size >= MOST_CHARACTERS:
                break
            kept[key] = result
            size += KEY_DIGITS + len(result)
        return dataclasses.replace(self, results=kept)


def key_of(data: bytes) -> str:
    """Return the beginning of an input's name in the corpus."""
    return hashlib.sha256(data).hexdigest()[:KEY_DIGITS]


def baseline_from(record: Mapping[str, Any] | None) -> Baseline:
    """Return the baseline in untrusted JSON. Raise LookupError, TypeError or ValueError."""
    if record is None:
        return Baseline()
    results = {str(key): str(result) for key, result in dict(record["results"]).items()}
    return Baseline(str(record["code"]), str(record["conditions"])).with_results(results)
