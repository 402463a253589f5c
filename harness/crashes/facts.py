"""The facts that accumulate about a crash: sightings, issues, bisections and its example."""

from __future__ import annotations

import dataclasses
import hashlib

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.support.masking import blanked


@dataclasses.dataclass(frozen=True, slots=True)
class Seen:
    """The sightings of one crash in one run; times in Unix seconds."""

    count: int
    first_s: float
    last_s: float
    versions: tuple[str, ...] = ()
    """Versions of the subject that were seen failing."""


@dataclasses.dataclass(frozen=True, slots=True)
class Issue:
    """The crash's issue in one repository, as last seen at `time_s`."""

    number: int
    url: str
    time_s: float
    closed: bool = False


@dataclasses.dataclass(frozen=True, slots=True)
class Bisection:
    """Between which versions (or revisions) the bug came and went; None: not known.

    `skipped` could not be tried.
    """

    time_s: float
    last_good: str | None = None
    first_bad: str | None = None
    last_bad: str | None = None
    first_fixed: str | None = None
    skipped: tuple[str, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Example:
    """The sighting that a crash is replayed with, and all that belongs to just this one."""

    data: bytes
    selection: str
    """What it failed on: `resp:parse@redis-py==8.1.0`."""
    requirements: tuple[str, ...]
    title: str
    failure: Failure
    own: tuple[str, ...]
    failed: int = 0
    """How many of `tries` replays in clean processes failed."""
    tries: int = 0
    original_bytes: int | None = None
    """Size before it was minimized; None: it was not."""
    source: str = ""
    """Digest of the code that it failed on, where that came from a folder."""

    @property
    def sha256(self) -> str:
        """SHA-256 of the input, in hexadecimal."""
        return hashlib.sha256(self.data).hexdigest()

    @property
    def size_bytes(self) -> int:
        """Size of the input in bytes."""
        return len(self.data)

    @property
    def has_secret(self) -> bool:
        """Whether the input contains a secret, so that it must not leave the state directory."""
        return bool(self.failure.masking and self.failure.masking.input_spans)

    @property
    def shown(self) -> bytes:
        """The input for display, with an asterisk for each byte of a secret."""
        note = self.failure.masking
        return blanked(self.data, note.input_spans) if note else self.data

    @property
    def reproduced(self) -> str:
        """How often it failed again when tried: `3/3`; empty before."""
        return f"{self.failed}/{self.tries}" if self.tries else ""
