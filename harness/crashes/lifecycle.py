"""Derives the state of a crash from its reproduction attempts, its minimization and its issues.

A crash starts as new, becomes confirmed or flaky, and may then be minimized, filed, fixed and
regressed. The state itself is never the source of truth, so merged state directories agree on it
because they agree on the facts.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Sequence

from packaging.version import InvalidVersion, Version

from fuzzfarm.harness.crashes import chance
from fuzzfarm.harness.crashes.needs import Need
from fuzzfarm.harness.crashes.packages import Packages
from fuzzfarm.harness.crashes.provenance import UNKNOWN, Provenance

STATES = ("new", "flaky", "confirmed", "minimized", "filed", "fixed", "regressed", "allowed")
"""The states of a crash.

- `new`: it has not been replayed.
- `flaky`: it did not fail in every replay.
- `confirmed`: it failed in every replay.
- `minimized`: its input has also been minimized.
- `filed`: it also has an issue.
- `fixed`: it does not fail in the newest version that was tried.
- `regressed`: it failed again after it was fixed.
- `allowed`: it still happens, but the settings now permit it.
"""
SETTLED = ("fixed", "allowed")
"""The states of a crash that is no longer open."""
RELEASED = "+"
"""The prefix of a source digest that covers only a harness, whose package is a released version."""


@dataclasses.dataclass(frozen=True, slots=True)
class Digests:
    """The digests of the two sides of a job; see `jobs.code_and_test`."""

    test: str
    code: tuple[str, ...]
    """One digest for each part of the code under test that no released version identifies."""


@dataclasses.dataclass(frozen=True, slots=True)
class Trial:
    """A reproduction attempt at `time_s` (Unix seconds), in which `failed` of `tries` replays
    failed.

    The replays run in clean processes, on one version of the subject. `version` is None for a
    subject without versions. `reason` is the suspected cause if some replays passed. `source` is a
    digest of the subject's code if that came from a local folder. In that case the digest, and not
    the version, shows whether the code has changed.
    """

    version: str | None
    time_s: float
    failed: int
    tries: int
    reason: str = ""
    source: str = ""
    provenance: Provenance = UNKNOWN
    packages: Packages | None = None
    """The installed packages, or None if they are unknown or the code does not use them."""
    needs: tuple[Need, ...] | None = None
    """The detectors and limits that showed the failure, or None if they were not recorded."""
    searched: int = 0
    """The number of executions in which a search from the witnesses has not found the crash."""
    digests: Digests | None = None
    """The test and the code under test, or None if they were not recorded separately."""

    @property
    def key(self) -> str:
        """The version and outcome of the attempt.

        A newer attempt replaces an older one with the same key.
        """
        return f"{self.version or ''} {'failed' if self.failed else 'passed'}".strip()


def state(
    trials: Iterable[Trial],
    *,
    seen_s: float,
    seen_in: Sequence[str],
    minimized: bool,
    filed: bool,
    replaced_s: float = 0.0,
) -> str:
    """Return the state of a crash, which is one of `STATES`.

    `seen_s` is the time of its first occurrence, and `seen_in` lists the versions in which it
    occurred. The latest attempt on the newest version decides. `replaced_s` is the example's.
    """
    ordered = sorted(trials, key=_order)
    if not ordered:
        return "filed" if filed else "minimized" if minimized else "new"
    if _is_downgraded(ordered):
        return "regressed"
    last = ordered[-1]
    failing = [trial for trial in ordered if trial.failed]
    if not last.failed:
        is_enough = bool(failing) and last.tries >= passes_needed(failing)
        return "fixed" if is_enough and _is_later(last, failing, seen_s, seen_in) else "flaky"
    if last.failed < last.tries:
        return "flaky"  # even after attempts that all passed, which were luck and not a fix
    before = [trial for trial in ordered if not trial.failed and _is_before(trial, last)]
    # A pass on the same code was luck, unless it was the pass of another input.
    before = [trial for trial in before if _differ(trial, last) or trial.time_s < replaced_s]
    if any(_is_later(trial, failing[:-1], seen_s, seen_in) for trial in before):
        return "regressed"
    return "filed" if filed else "minimized" if minimized else "confirmed"


def passes_needed(trials: Iterable[Trial]) -> int:
    """Return how many replays must pass to rule out a failure at its latest rate."""
    last = max((trial for trial in trials if trial.failed), key=_order, default=None)
    return chance.replays_to_rule_out(last.failed, last.tries) if last else 1


def deciding(trials: Iterable[Trial]) -> Trial:
    """Return the latest attempt on the newest version."""
    return max(trials, key=_order)


def _is_downgraded(ordered: Sequence[Trial]) -> bool:
    """Return whether an environment in which the input passed is back on a failing version."""
    installed = [(trial, trial.packages.environment) for trial in ordered if trial.packages]
    if not installed:
        return False
    latest, place = max(installed, key=lambda pair: pair[0].time_s)
    return latest.failed == latest.tries and any(
        not trial.failed and version_key(trial.version) > version_key(latest.version)
        for trial, environment in installed
        if environment == place
    )


def _order(trial: Trial) -> tuple[Version, float, int]:
    return (version_key(trial.version), trial.time_s, trial.failed)


def _is_before(a: Trial, b: Trial) -> bool:
    return _order(a) < _order(b)


def _is_later(
    passed: Trial, failing: Sequence[Trial], seen_s: float, seen_in: Sequence[str]
) -> bool:
    """Return whether a passing attempt came after the bug, in version order or in time.

    An attempt on the same version or the same code that failed before is no evidence of a fix.
    """
    bad = {version_key(text) for text in (*seen_in, *(trial.version for trial in failing))}
    is_identified = passed.source or (passed.version and passed.packages)
    if is_local(passed.source) or (is_identified and version_key(passed.version) in bad):
        return seen_s < passed.time_s and all(_differ(passed, trial) for trial in failing)
    if passed.version is None:
        times_s = [trial.time_s for trial in failing if trial.version is None]
        return min([seen_s, *times_s]) < passed.time_s
    return version_key(passed.version) not in bad and any(
        version < version_key(passed.version) for version in bad
    )


def _differ(one: Trial, other: Trial) -> bool:
    """Return whether two attempts may have run different code."""
    if not is_local(one.source) and one.version != other.version:
        return True
    if one.packages and one.packages.differ_from(other.packages, other.time_s):
        return True
    if one.packages and one.version and not one.source:
        return False  # the same release ran with the same dependencies
    return not one.source or one.source != other.source


def only_test_differs(passed: Trial, trials: Iterable[Trial]) -> bool:
    """Return whether an attempt ran the code of a failed one, but another test.

    Code that the edited test imports in addition is no change of the code that has failed.
    """
    now, installed = passed.digests, passed.packages
    for failed in (trial for trial in trials if trial.failed):
        if now and (then := failed.digests):
            is_edit = now.test != then.test and set(then.code) <= set(now.code)
        else:
            is_of_harness = all(it.source.startswith(RELEASED) for it in (passed, failed))
            is_edit = is_of_harness and passed.source != failed.source
        is_other_release = not is_local(passed.source) and passed.version != failed.version
        is_upgraded = installed and installed.differ_from(failed.packages, failed.time_s)
        if is_edit and not (is_other_release or is_upgraded):
            return True
    return False


def is_local(source: str) -> bool:
    """Return whether a source digest is of code that no released version identifies."""
    return bool(source) and not source.startswith(RELEASED)


def version_key(text: str | None) -> Version:
    """Return a sort key for a version. A missing or invalid version sorts before all valid ones."""
    try:
        return Version(text or "0.dev0")
    except InvalidVersion:
        return Version("0.dev0")
