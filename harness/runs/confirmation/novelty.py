"""Decides which crashes are news, so that a run fails once for each bug and for each return."""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from fuzzfarm.harness.crashes import pending, store
from fuzzfarm.harness.crashes.crash import Crash, passes_since
from fuzzfarm.harness.crashes.facts import Return
from fuzzfarm.harness.crashes.lifecycle import version_key
from fuzzfarm.harness.events.events import CrashFound, Noticed
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery.registry import Found
from fuzzfarm.targets.support.errors import FarmError


def has_returned(crash: Crash, *, counts_reported: bool = False) -> bool:
    """Return whether a fixed crash fails again, and no fuzzing run has reported that yet.

    `counts_reported` is for a regression input, which fails like a test until the next fix, and
    for the gate, which asks its base what is old.
    """
    if crash.state != "regressed":
        return False
    reported = crash.reported_return
    return counts_reported or reported is None or bool(passes_since(crash, reported))


def record_returns(home: Home, names: Iterable[str]) -> None:
    """Store that the verdict of a fuzzing run has reported the returns of these crashes."""
    for name in names:
        with contextlib.suppress(FarmError, OSError):  # the next run then reports it again
            store.add(home, name, _with_reported_return)


def _with_reported_return(crash: Crash) -> Crash:
    if crash.state != "regressed":  # another process has replayed it in the meantime
        return crash
    trials = crash.trials.values()
    version = max((trial.version or "" for trial in trials if trial.failed), key=version_key)
    reported = Return(max(trial.time_s for trial in trials), version)
    return dataclasses.replace(crash, reported_return=reported)


def of_known_bugs(
    home: Home, new: Sequence[Crash], known: Sequence[Crash], targets: Mapping[str, Found]
) -> dict[str, str]:
    """Return the reason for each new crash that has strong evidence of a known crash's cause.

    Both must be in one group, so that the new crash is announced in the issue of the known one.
    """
    # Few runs get this far.
    from fuzzfarm.harness.crashes.cause_groups.causes import causes_of, match
    from fuzzfarm.harness.crashes.cause_groups.groups import groups_of

    reasons = {}
    names = {crash.id for crash in new}
    for group in groups_of(home, [*new, *known]):
        earlier = [crash for crash in group.members if crash.id not in names]
        later = [crash for crash in group.members if crash.id in names]
        target = targets.get(group.simplest.target)
        if not (earlier and later and target):
            continue
        causes = causes_of(earlier, group.simplest.id, target)
        for crash in later:
            if found := match(crash, causes):
                cause, basis = found
                reasons[crash.id] = f"it has {basis.description} as {cause.crash}"
    return reasons


def count_as_known(
    home: Home, found: dict[str, CrashFound], targets: Iterable[Found], kept: Collection[str] = ()
) -> Iterator[tuple[str, CrashFound | Noticed]]:
    """Update `found` for the new IDs of known bugs, and yield the events with their crash IDs.

    The known crash must have failed in this run too, or the new one may come from its fix. The
    crashes in `kept` stay new: they have a regression input, or an input that passed before.
    """
    failing = [event for event in found.values() if event.failed_again and not event.accepted]
    new = [event.crash for event in failing if event.new and event.crash not in kept]
    confirmed = (event for event in failing if event.state == "confirmed")
    known = [event.crash for event in confirmed if not (event.new or event.regressed)]
    if not (new and known):
        return
    by_name = {target.name: target for target in targets}
    crashes = {crash.id: crash for crash in _stored(home, new)}
    reasons = of_known_bugs(home, [*crashes.values()], _stored(home, known), by_name)
    for name, reason in reasons.items():
        crash = crashes[name]  # it may have been shrunk since its event
        found[name] = found[name]._replace(new=False, title=crash.title, size_bytes=len(crash.data))
        yield name, Noticed(f"{name} counts as known, because {reason}")
        yield name, found[name]


def _stored(home: Home, names: Collection[str]) -> list[Crash]:
    stored = (pending.known(home, (name,)) for name in names)
    return [crash for crash in stored if isinstance(crash, Crash) and crash.id in names]
