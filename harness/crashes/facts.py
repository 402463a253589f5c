"""The facts that accumulate about a crash: its occurrences, issues, bisections and example."""

from __future__ import annotations

import dataclasses
import hashlib

from fuzzfarm.harness.crashes import stored_cases, stored_meanings, witnesses
from fuzzfarm.harness.crashes.lifecycle import is_local
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.targets.support.secrets.masking import blanked
from fuzzfarm.targets.toolkit import doubts, front_ends


@dataclasses.dataclass(frozen=True, slots=True)
class Seen:
    """The occurrences of one crash in one run. Times are in Unix seconds."""

    count: int
    first_s: float
    last_s: float
    versions: tuple[str, ...] = ()
    """The versions of the subject in which the crash occurred."""


@dataclasses.dataclass(frozen=True, slots=True)
class Gap:
    """The reason why a replay at `time_s`, which did not show a crash, is no evidence of a fix."""

    time_s: float
    reason: str
    is_allowed: bool = False
    """Whether the failure is one that the settings now permit."""


@dataclasses.dataclass(frozen=True, slots=True)
class Issue:
    """The crash's issue in one repository, as last seen at `time_s`."""

    number: int
    url: str
    time_s: float
    closed: bool = False


@dataclasses.dataclass(frozen=True, slots=True)
class Bisection:
    """The versions or revisions between which a bug was introduced and fixed. None means unknown.

    `skipped` lists the versions that could not be tested.
    """

    time_s: float
    last_good: str | None = None
    first_bad: str | None = None
    last_bad: str | None = None
    first_fixed: str | None = None
    skipped: tuple[str, ...] = ()


@dataclasses.dataclass(frozen=True, slots=True)
class Example:
    """The occurrence that is used to replay a crash, with all the data that is specific to it."""

    data: bytes
    selection: str
    """The check and subject on which the input failed, such as `resp:parse@redis-py==8.1.0`."""
    requirements: tuple[str, ...]
    title: str
    failure: Failure
    own: tuple[str, ...]
    failed: int = 0
    """The number of the `tries` replays in clean processes that failed."""
    tries: int = 0
    original_bytes: int | None = None
    """The size of the input before it was minimized, or None if it was not minimized."""
    source: str = ""
    """The digest of the code on which the input failed, if that code came from a local folder."""
    replaced_s: float = 0.0
    """The time at which an earlier example was given up because it had stopped failing, or 0."""
    owner: str = ""
    """See `Scope`."""
    setting: tuple[str, ...] = ()
    """The code that the settings named for the target while `selection` was valid."""

    @property
    def witness(self) -> witnesses.Witness:
        """The record that is left of this example when another one takes its place."""
        data = stored_meanings.input_of(self.data, self.failure)
        return witnesses.of(data, self.selection, self.replaced_s)

    @property
    def file(self) -> bytes:
        """The input as a file has it. That of a generated one has its calls or values."""
        return stored_cases.file_of(self.data, self.failure)

    @property
    def replay_selection(self) -> str:
        """The selection that runs the same code again.

        Local code has no version in it, because a version selects a release on the package index.
        """
        if is_local(self.source):
            return self.selection.partition("==")[0]
        return self.selection

    @property
    def is_of_package(self) -> bool:
        """Whether the run of a whole package has found it."""
        return front_ends.is_of_package(self.selection)

    @property
    def doubt(self) -> str:
        """The reason why it shows only a possible bug, or "" for a likely one."""
        is_stopped = self.failure.kind == "hang" and "CPU time" not in self.failure.message
        if is_stopped and self.is_of_package:
            return doubts.STOPPED
        if (reason := doubts.of(self.data)) or not self.is_of_package:
            return reason
        return doubts.UNSTEADY if self.failed < self.tries else ""

    @property
    def sha256(self) -> str:
        """The SHA-256 of the input, in hexadecimal."""
        return hashlib.sha256(self.data).hexdigest()

    @property
    def size_bytes(self) -> int:
        """The size of the input in bytes."""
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
        """The share of replays that failed, such as `3/3`. It is empty before the first replay."""
        return f"{self.failed}/{self.tries}" if self.tries else ""


@dataclasses.dataclass(frozen=True, slots=True, order=True)
class Return:
    """The failing replay with which the return of a fixed crash was reported."""

    time_s: float
    version: str = ""


@dataclasses.dataclass(frozen=True, slots=True, order=True)
class Widening:
    """The failure of an input that had passed on earlier code, under the ID of a known crash."""

    time_s: float
    shown: str
    """The input as one masked line."""
    source: str
    """A digest of the code on which the input has failed."""
