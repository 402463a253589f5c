"""Describes groups of crashes in plain text, for the run summary, triage and the reports."""

from __future__ import annotations

import contextlib
import hashlib
import json
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.crashes import pending, store, store_lock
from fuzzfarm.harness.crashes.cause_groups.demonstrated import demonstrated_traits
from fuzzfarm.harness.crashes.cause_groups.groups import Group, SuspiciousLine, groups_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.events.events import CrashesGrouped, RunFinished
from fuzzfarm.harness.output.presentation.suspects import source_path
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.publishing import published

MAX_EVIDENCE: Final = 6
MAX_SUSPICIOUS: Final = 5
MAX_TEXT: Final = 300
"""The most characters of one sentence of evidence, or of one suspicious line."""


def of_run(home: Home, run: RunFinished) -> Iterator[CrashesGrouped]:
    """Yield the groups of a run's crashes, the most harmful first.

    Flaky crashes are grouped among themselves, so that a gate's output does not depend on chance.
    """
    for names in ((*run.new_crashes, *run.known_crashes), run.flaky_crashes):
        with contextlib.suppress(FarmError, OSError):  # the run must still end with its summary
            yield from map(described, groups_of(home, _stored(home, set(names))))


def _stored(home: Home, names: set[str]) -> list[Crash]:
    """Return the crashes with these IDs, except those that were removed, merged or never stored."""
    found: dict[str, Crash] = {}
    for name in names:
        with contextlib.suppress(OSError), store_lock.reading(home):
            crash = pending.known(home, (name,))
            if isinstance(crash, Crash) and crash.id == name:
                found[name] = crash
    if len(found) < len(names):  # the folder of an older crash may still have its old ID
        with contextlib.suppress(FarmError, OSError):
            found |= {it.id: it for it in store.crashes(home) if isinstance(it, Crash)}
    return [crash for name, crash in found.items() if name in names]


def described(group: Group) -> CrashesGrouped:
    """Return a group as texts that are masked and have one bounded line each."""
    suspicious = group.suspicious if len(group.members) > 1 else ()
    is_judged = any(crash.example.failure.demonstration for crash in group.members)
    return CrashesGrouped(
        crashes=tuple(crash.id for crash in group.members),
        severity=group.severity,
        evidence=_one_line_each(group.evidence[:MAX_EVIDENCE]),
        suspicious=_one_line_each(map(_located, suspicious[:MAX_SUSPICIOUS])),
        harm=group.rank.harm if is_judged else "",
    )


def most_suspicious(group: Group) -> str:
    """Return the first suspicious line of a group with its code, or "" if it has none."""
    return "".join(_one_line_each(map(_located, group.suspicious[:1])))


def cause_of(crash: Crash) -> str:
    """Return the value of `CrashFound.cause`, which needs no other crash."""
    trait = next(demonstrated_traits(crash), None)
    if trait is None:
        return ""
    parts = [crash.target, crash.package, crash.example.owner, trait.basis.name, *trait.key]
    return hashlib.sha256(json.dumps(parts).encode()).hexdigest()[:12]


def _located(line: SuspiciousLine) -> str:
    return f"{source_path(line.file)}:{line.line}" + (f": {line.code}" if line.code else "")


def _one_line_each(texts: Iterable[str]) -> tuple[str, ...]:
    # Masking comes first, because a secret that is cut would not be recognized.
    plain = (" ".join(published(text).split()) for text in texts)
    return tuple(text if len(text) <= MAX_TEXT else f"{text[: MAX_TEXT - 1]}…" for text in plain)
