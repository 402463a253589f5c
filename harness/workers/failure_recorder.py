"""Records a worker's failures: reports new fingerprints and better inputs, and counts the rest."""

from __future__ import annotations

import collections
import dataclasses
import hashlib
import itertools
import json
import math
import pathlib
import traceback
from collections.abc import Callable, Container, Sequence
from typing import TYPE_CHECKING

from fuzzfarm.harness.failures.case_report import CaseReport, Cause
from fuzzfarm.harness.failures.check_errors import check_error
from fuzzfarm.harness.failures.failure import Failure, to_record
from fuzzfarm.harness.failures.fingerprint import fingerprint, title
from fuzzfarm.harness.failures.meaning import Meaning, from_record
from fuzzfarm.harness.failures.unnamed import Variety
from fuzzfarm.harness.workers import confinement, servers
from fuzzfarm.harness.workers.convincing_examples import ConvincingExamples
from fuzzfarm.harness.workers.failing_inputs import FailingInputs
from fuzzfarm.harness.workers.failure_paths import MAX_PATHS, calls_of, message_of, path_of
from fuzzfarm.harness.workers.further_inputs import FurtherInputs
from fuzzfarm.harness.workers.leak_detection import leaks
from fuzzfarm.harness.workers.protocol.channel import Channel
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.harness.workers.protocol.messages import Blocked, Evidence, FailureSeen, FurtherInput
from fuzzfarm.harness.workers.timing.activities import Activity, stopwatch
from fuzzfarm.targets.toolkit import doubts, input_sequences, remarks

if TYPE_CHECKING:
    from fuzzfarm.harness.workers.stopped_executions import Aftermath

RECENT = ".recent"
"""The suffix of the file with the inputs that ran before a failing input."""
WRITES = ".writes"
"""The suffix of the file with only those of them that have changed the subject's data."""
VALUES = ".values"
"""The suffix of the file with the values that a failing test case had in its worker."""
MAX_RECENT_BYTES = 1 << 18
LAST_WAIT_S = 2.0
"""The longest wait for a delayed failure. A longer silence could look like a hang of the worker."""
BLOCKED_PRECISION = 100
"""The count of blocked executions is sent whenever it grows by more than 1/`BLOCKED_PRECISION`."""
IMPROVEMENTS = 8
"""The number of times that a slightly smaller input is reported for a known fingerprint."""


class FailureRecorder:
    """A recorder that turns failing executions into `FailureSeen` messages as cheaply as possible.

    A failure with a known key (exception type, code locations and message template) costs one
    dictionary lookup.
    """

    def __init__(
        self,
        channel: Channel,
        folder: pathlib.Path,
        own: tuple[str, ...],
        recent: Sequence[bytes] = (),
        leak_watch: leaks.LeakWatch | None = None,
    ) -> None:
        """Create a recorder.

        `recent` holds the latest inputs of this process, with the failing input last.
        """
        self._recent = recent
        self._writes: collections.deque[bytes] = collections.deque()
        self._writes_bytes = 0
        self._leaks = leak_watch
        self._channel = channel
        self._folder = folder
        self._own = own
        self._failing = FailingInputs(folder)
        self._fingerprint_of: dict[object, str] = {}
        self._smallest: dict[str, int] = {}
        self._reports: dict[str, int] = {}
        self._variety = Variety()
        self._check_errors: set[str] = set()
        self._held_back: set[str] = set()
        self._blocked = self._blocked_reported = 0
        self._aftermath: Aftermath | None = None
        confinement.on_block(self._follow_block)
        self.latest: str | None = None
        """The fingerprint of the latest error that `keep` got, or None if that was no verdict."""
        self.is_expected: Callable[[BaseException], bool] = lambda _error: False
        """A function that recognizes and counts the failures that the user has declared."""
        self.values_of: Callable[[BaseException, bytes], Meaning | None] = lambda *_: None
        """A function that returns the values of a test case that has just failed."""
        self.examples = ConvincingExamples(lambda _error, _data: None)
        self.further = FurtherInputs(is_thorough=False)
        self.established: Container[str] = ()
        """The fingerprints that earlier runs have confirmed and shrunk on this code."""
        self.stored_examples: set[bytes] = set()
        """The examples of open crashes, of which the supervisor awaits the first failure."""
        self.takes_smaller = True
        """Whether a smaller input of a known failure is reported."""
        self.counts: dict[str, int] = {}
        """The number of failures per fingerprint since the last `take_counts`."""

    def keep(self, error: BaseException, data: bytes, *, only_if_new: bool = False) -> str | None:
        """Record that `data` failed with `error`.

        Return the fingerprint if it is new, and None otherwise. With `only_if_new`, a smaller input
        of a known failure is only counted.
        """
        let_go(error)
        self.latest = None
        if self.is_blocked(error):
            return None
        has_new_branch = self._failing.offer(data)
        paths = len(self._fingerprint_of)
        try:
            new = self._keep(error, data, math.inf if only_if_new else doubts.size(data))
            # An input that reaches a known failure in another way may outlive an incomplete fix.
            is_novel = has_new_branch or len(self._fingerprint_of) > paths
            if report := self._further(error, self.latest or "", lambda: data, is_novel):
                self._channel.send(report)
            return new
        finally:
            is_gone = servers.is_failure(error) and not error.has_survived
            if is_gone and isinstance(self._recent, collections.deque):
                self._recent.clear()  # these inputs cannot cause the server's next failure
                self._writes.clear()
                self._writes_bytes = 0

    def offer(
        self, error: BaseException, data: Callable[[], bytes | None], *, is_expected: bool = False
    ) -> None:
        """Consider the input of a failure that is not counted. `data` returns it, if it is fit."""
        paths = len(self._fingerprint_of)
        fingerprint = self.fingerprint_of(error)
        if report := self._further(error, fingerprint, data, len(self._fingerprint_of) > paths):
            self._channel.send(report._replace(is_expected=is_expected))

    def _further(
        self,
        error: BaseException,
        fingerprint: str,
        data: Callable[[], bytes | None],
        is_novel: bool,
    ) -> FurtherInput | None:
        message = message_of(error) if self.further.is_thorough else ""
        if not self.further.is_due(fingerprint, is_novel=is_novel, message=message):
            return None
        if (content := data()) is None:
            return None
        return self.further.report(fingerprint, content, calls_of(error), is_novel=is_novel)

    def await_servers(self) -> None:
        """Record a delayed failure after the last input, which no further input would notice."""
        if self._recent and servers.is_failure(error := servers.failure_within(LAST_WAIT_S)):
            self.keep(error, self._recent[-1])

    def keep_write(self, data: bytes) -> None:
        """Remember an input that has changed the subject's data, which a failure may need."""
        if not self._recent:  # the server has not survived it
            return
        self._writes.append(data)
        self._writes_bytes += len(data)
        while self._writes_bytes > MAX_RECENT_BYTES:
            self._writes_bytes -= len(self._writes.popleft())

    def _keep(self, error: BaseException, data: bytes, size: float) -> str | None:
        key = path_of(error)
        known = self._fingerprint_of.get(key)
        # `fingerprint_of` may have cached a fingerprint for which no input has been reported yet.
        is_sample = servers.is_failure(error) and self._variety.admits(
            key, servers.failure_of(error), data
        )
        if self.stored_examples and data in self.stored_examples:
            self.stored_examples.remove(data)
            is_sample = True
        if (
            known in self._smallest
            and not is_sample
            and not self._is_better(known, error, data, size)
        ):
            self.latest = known
            self.count(known)
            return None
        if self._leaks is not None:  # exhaustion can cause any type of error
            self._leaks.after_failure()
        failure = servers.failure_of(error)
        fingerprint = self.latest = self._fingerprint(key, failure)
        self.count(fingerprint)
        new = fingerprint not in self._smallest
        is_better = fingerprint == known and not new  # the test above has shown that
        if new or is_sample or is_better or self._is_better(fingerprint, error, data, size):
            self._report(fingerprint, failure, data, error)
        return fingerprint if new else None

    def keep_example(self, error: BaseException, data: bytes, cause: Cause | None = None) -> None:
        """Report a test case of a known failure whatever its size, for its test or its cause."""
        failure = servers.failure_of(error)
        if cause is not None:
            failure = dataclasses.replace(failure, case=CaseReport(cause=cause))
        self._report(self.fingerprint_of(error), failure, data, error)

    def is_blocked(self, error: BaseException) -> bool:
        """Return whether the error is no verdict, as when the sandbox caused it, and count it.

        End the worker instead if the error comes from a resource that a leak has used up.
        """
        if servers.is_undecided(error) or self.is_expected(error) or self._is_of_check(error):
            return True
        if self._leaks is not None and isinstance(error, leaks.SHORTAGES):
            let_go(error)
            self._leaks.after_failure()
        if not (attempt := confinement.blocked_attempt(error)):
            return False
        if confinement.only_follows_block(error):
            self._hold_back(error, attempt)
        if self._aftermath is None or not self._aftermath.has_counted:
            self._count_blocked()
        return True

    def _hold_back(self, error: BaseException, attempt: str) -> None:
        """Report once that a failure gets no verdict, so that the run does not pass over it."""
        if (identity := self.fingerprint_of(error)) in self._held_back:
            return
        self._held_back.add(identity)
        failure = servers.failure_of(error)
        if failure.kind == "exception":  # the name must not depend on the input
            failure = dataclasses.replace(failure, message="")
        reason = f"this failure was not judged, because it followed a blocked call: {attempt}"
        self._channel.send(Evidence(Owed.HELD_BACK, (title(failure, self._own),), False, reason))

    def _is_of_check(self, error: BaseException) -> bool:
        """Return whether the error is a bug of a built-in check, and report it the first time."""
        if (found := check_error(error, self._own)) is None:
            return False
        remarks.untested(f"of a bug in fuzzfarm: {found.name}")
        if found.name not in self._check_errors:
            self._check_errors.add(found.name)
            self._channel.send(Evidence(Owed.CHECK, (found.name,), False, found.detail))
        return True

    def _follow_block(self) -> None:
        from fuzzfarm.harness.workers.stopped_executions import Aftermath  # few workers need it

        self._aftermath = self._aftermath or Aftermath(self._count_blocked)
        self._aftermath.begin()

    def _count_blocked(self) -> None:
        self._blocked += 1
        unreported = self._blocked - self._blocked_reported
        if unreported > self._blocked // BLOCKED_PRECISION:
            self._blocked_reported = self._blocked
            self._channel.send(Blocked(unreported))

    def count(self, fingerprint: str) -> None:
        """Count an occurrence of a reported failure, whose input is not needed."""
        self.counts[fingerprint] = self.counts.get(fingerprint, 0) + 1

    def has_reported(self, fingerprint: str) -> bool:
        """Return whether the supervisor has received an input with this failure."""
        return fingerprint in self._smallest

    def fingerprint_of(self, error: BaseException) -> str:
        """Return the fingerprint of an error without recording the failure."""
        key = path_of(error)
        known = self._fingerprint_of.get(key)
        return self._fingerprint(key, servers.failure_of(error)) if known is None else known

    def _fingerprint(self, key: object, failure: Failure) -> str:
        identity = fingerprint(failure, self._own)
        if len(self._fingerprint_of) >= MAX_PATHS:
            self._fingerprint_of.clear()
        self._fingerprint_of[key] = identity
        return identity

    def _is_better(self, fingerprint: str, error: BaseException, data: bytes, size: float) -> bool:
        """Return whether an input is more convincing than the reported one, or else smaller."""
        if not self.takes_smaller or size == math.inf:
            return False
        takes_any = self._reports[fingerprint] <= IMPROVEMENTS
        is_smaller = is_worth_it(size, self._smallest[fingerprint], takes_any)
        is_smaller &= fingerprint not in self.established
        return self.examples.is_better(fingerprint, error, data, is_smaller=is_smaller)

    @stopwatch.doing(Activity.CONFIRMING)
    def _report(
        self, fingerprint: str, failure: Failure, data: bytes, error: BaseException
    ) -> None:
        size = doubts.size(data)
        demonstration, is_best = self.examples.note(fingerprint, error, data)
        failure = dataclasses.replace(failure, demonstration=demonstration)
        if is_best:  # smaller inputs no longer count, because they are less convincing
            self._smallest.pop(fingerprint, None)
        self._smallest[fingerprint] = min(size, self._smallest.get(fingerprint, size))
        self._reports[fingerprint] = self._reports.get(fingerprint, 0) + 1
        path = self._folder / f"sighting-{hashlib.sha256(data).hexdigest()[:16]}"
        path.write_bytes(data)
        if len(self._recent) > 1:  # the failure may depend on state that earlier inputs left
            path.with_suffix(RECENT).write_bytes(input_sequences.joined(self._before()))
        if self._writes:
            path.with_suffix(WRITES).write_bytes(input_sequences.joined([*self._writes]))
        is_established = fingerprint in self.established
        values = None if is_established else self.values_of(error, data)
        if values:
            path.with_suffix(VALUES).write_text(json.dumps(dataclasses.asdict(values)), "ascii")
        self._channel.send(FailureSeen(fingerprint, to_record(failure), str(path)))

    def _before(self) -> list[bytes]:
        """Return the inputs that ran before the failing one, up to about `MAX_RECENT_BYTES` in
        total.
        """
        sizes = itertools.accumulate(map(len, reversed(self._recent)))
        many = sum(1 for size in sizes if size <= MAX_RECENT_BYTES)
        return list(self._recent)[-max(many, 2) : -1]

    def take_counts(self) -> dict[str, int]:
        """Return the number of failures per fingerprint since the last call, and reset the
        counts."""
        counts = self.counts
        self.counts = {}
        return counts


def recorded_values(occurrence: pathlib.Path | None) -> Meaning | None:
    """Return the values that a worker has stored, given any other file of the same occurrence."""
    if occurrence is None:
        return None
    try:
        return from_record(json.loads(occurrence.with_suffix(VALUES).read_bytes()))
    except (OSError, ValueError):  # most inputs have no such file, and it may be rewritten just now
        return None


def recent_inputs(most: int) -> collections.deque[bytes]:
    """Return a queue for a worker's latest inputs. A server may fail long after the cause."""
    return collections.deque(maxlen=max(most, servers.RECENT if servers.are_used() else 16))


def is_worth_it(size: float, smallest: int, takes_any: bool) -> bool:
    """Return whether an input of `size` bytes should replace the smallest input of its crash.

    With `takes_any`, every smaller input does. Otherwise it must be a fifth smaller, which can
    happen only a few dozen times.
    """
    return size < (smallest if takes_any else 0.8 * smallest)


def let_go(error: BaseException) -> None:
    """Clear the stack frames of a MemoryError, to free the memory needed to describe the
    failure."""
    for link in (error, error.__context__):
        if isinstance(link, MemoryError):
            traceback.clear_frames(link.__traceback__)
