"""Describes groups of crashes in plain text, for the run summary, triage and the reports."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.grouping.groups import Group, SuspiciousLine, groups_of
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.runs.crash_description import short_path
from fuzzfarm.harness.runs.events import CrashesGrouped, RunFinished
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.masking import mask

MAX_EVIDENCE: Final = 6
MAX_SUSPICIOUS: Final = 5
MAX_TEXT: Final = 300
"""The most characters of one sentence of evidence, or of one suspicious line."""


def of_run(home: Home, run: RunFinished) -> Iterator[CrashesGrouped]:
    """Yield the groups of a run's crashes, the most severe first.

    Flaky crashes are grouped among themselves, so that a gate's output does not depend on chance.
    """
    for names in ((*run.new_crashes, *run.known_crashes), run.flaky_crashes):
        crashes = []
        for name in dict.fromkeys(names):
            # A crash that was removed, merged or never stored is shown without a group.
            with contextlib.suppress(FarmError, OSError):
                if (crash := store.load(home, name)).id == name:
                    crashes.append(crash)
        with contextlib.suppress(FarmError, OSError):  # the run must still end with its summary
            yield from map(described, groups_of(home, crashes))


def described(group: Group) -> CrashesGrouped:
    """Return a group as texts that are masked and have one bounded line each."""
    suspicious = group.suspicious if len(group.members) > 1 else ()
    return CrashesGrouped(
        crashes=tuple(crash.id for crash in group.members),
        severity=group.severity,
        evidence=_one_line_each(group.evidence[:MAX_EVIDENCE]),
        suspicious=_one_line_each(map(_located, suspicious[:MAX_SUSPICIOUS])),
    )


def _located(line: SuspiciousLine) -> str:
    return f"{short_path(line.file)}:{line.line}" + (f": {line.code}" if line.code else "")


def _one_line_each(texts: Iterable[str]) -> tuple[str, ...]:
    # Masking comes first, because a secret that is cut would not be recognized.
    plain = (" ".join(mask(text).split()) for text in texts)
    return tuple(text if len(text) <= MAX_TEXT else f"{text[: MAX_TEXT - 1]}…" for text in plain)
