"""Replays the examples of a Hypothesis crash, in order to write them as source code.

The source comes from that replay, so it has the test's current names and no imported text.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from typing import NamedTuple

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value
from fuzzfarm.harness.jobs import replay_cases, replay_meaning
from fuzzfarm.harness.jobs.fork_replay import ForkReplayer
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.case_log import CaseLog, CaseRequest, GivenSite
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit import input_sequences
from fuzzfarm.targets.toolkit.caveats import Kind
from fuzzfarm.triage.export.literals import MAX_COLUMNS


class ExportedExample(NamedTuple):
    """A test case. `steps` is None if its values cannot be written as source code."""

    data: bytes
    log: CaseLog
    site: GivenSite
    steps: tuple[Step, ...] | None
    has_failed: bool
    """Whether the replay failed."""

    @property
    def modules(self) -> set[str]:
        """The modules that the values need."""
        return {name for value in Meaning(self.steps or ()).values() for name in value.modules}


class Replayers(contextlib.ExitStack):
    """A context in which consecutive crashes of one job share a replay process."""

    _latest: tuple[object, ForkReplayer] | None = None

    def of(self, crash: Crash, registry: Registry, home: Home) -> ForkReplayer:
        """Return a replayer for a crash. Raise FarmError if its job does not exist."""
        case = replay_cases.of_crash(crash, registry)
        key = (case.selection, case.requirements)
        if self._latest is None or self._latest[0] != key:
            job = replay_cases.job_of(case, registry, home)
            self.close()
            self._latest = (key, self.enter_context(replay_cases.examining(job)))
        return self._latest[1]


def not_exportable(crash: Crash, reason: str) -> FarmError:
    """Return the error for a crash that has no test."""
    return FarmError(
        f"{crash.id} cannot be exported as a test, because {reason}; 'triage keep {crash.id}' "
        "stores it as a regression input"
    )


def examples_of(crash: Crash, replayer: ForkReplayer) -> list[ExportedExample]:
    """Return all examples of a crash. Raise FarmError if one of them no longer reaches its test."""
    inputs = (crash.data, *(sample.input for sample in crash.other_cases))
    return [_example(crash, replayer, data) for data in inputs]


def _example(crash: Crash, replayer: ForkReplayer, data: bytes) -> ExportedExample:
    if input_sequences.split(data)[1:]:
        raise not_exportable(crash, "it needs earlier test cases")
    outcome = replayer.examine(data, CaseRequest(wants_site=True))
    log = outcome.log
    if reason := _why_not_run(outcome):
        raise not_exportable(crash, reason)
    if log is None or log.site is None or not (log.report.meaning or log.site.is_machine):
        raise not_exportable(crash, "it fails outside the test cases, as plain pytest shows")
    meaning = log.report.meaning or Meaning()
    is_written = not meaning.strategies and all(value.source for value in meaning.values())
    is_slow = outcome.failure is not None and outcome.failure.kind == "hang"
    if is_written and not (is_slow and not any(value.is_guess for value in meaning.values())):
        # The source counts only if the test behaves with it as with the generated values.
        rebuilt = replayer.examine(bytes(data), CaseRequest(meaning, is_strict=True))
        is_written = rebuilt.fingerprint == outcome.fingerprint and not _why_not_run(rebuilt)
    if not is_written and log.report.is_rebuilt:
        raise not_exportable(crash, "the test changed, and a value has no source code")
    steps = meaning.steps if is_written else None
    return ExportedExample(data, log, log.site, steps, has_failed=outcome.failure is not None)


def _why_not_run(outcome: ReplayOutcome) -> str:
    reasons = (text for kind, text in outcome.caveats if kind is Kind.NOT_RUN)
    return replay_meaning.change_in(outcome) or next(reasons, "")


def keywords(values: Iterable[Value]) -> list[str]:
    """Return values as keyword arguments."""
    return [f"{value.name}={value.source}" for value in values]


def call(function: str, arguments: list[str]) -> str:
    """Return the source of a call, with one argument on each line if it is long."""
    line = f"{function}({', '.join(arguments)})"
    if len(line) <= MAX_COLUMNS - 12:
        return line
    return "\n".join([f"{function}(", *(f"    {argument}," for argument in arguments), ")"])
