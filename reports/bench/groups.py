"""Measures how many groups one injected bug causes, and how often two bugs share a group.

A process has one injected bug at a time. For a pair, the crashes of two runs are therefore grouped
together, under one package name, so that the name of a bug is no evidence.
"""

from __future__ import annotations

import dataclasses
import itertools
import pathlib
import shutil
import statistics
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.jobs.plan import make_jobs
from fuzzfarm.harness.planning.options import Options, Stop
from fuzzfarm.harness.runs.slots import Slots
from fuzzfarm.harness.runs.supervisor import Supervisor
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.triage.spectra import complete

LIMIT_S: Final = 120.0
"""The wall-clock limit for fuzzing one bug, and for tracing its crashes."""
_DONE: Final = "measured"
"""The file that marks the state directory of a bug as fuzzed."""


class Terms(NamedTuple):
    """The executions for each check, and the random seed."""

    executions: int
    seed: int


class Bug(NamedTuple):
    """An injected bug, its confirmed crashes, and the number of their groups."""

    target: str
    name: str
    home: Home
    crashes: tuple[Crash, ...]
    groups: int


class Pair(NamedTuple):
    """The result of grouping the crashes of two bugs together."""

    names: tuple[str, str]
    shares_id: bool
    """Whether the bugs have a fingerprint in common, which is one crash even without groups."""
    shares_group: bool
    """Whether a group has crashes with different fingerprints from both bugs."""
    is_one_group: bool
    """Whether all crashes of both bugs form a single group, or even a single crash."""


def measure(found: Found, fault: str, registry: Registry, root: pathlib.Path, terms: Terms) -> Bug:
    """Fuzz and trace one bug in a state directory below `root`, unless that has been done."""
    home = open_home(root / found.name / fault)
    if not (home.root / _DONE).exists():
        _fuzz(_selections(found, fault, registry), registry, home, terms)
        (home.root / _DONE).touch()
    crashes = _confirmed(home)
    complete(home, registry, crashes, LIMIT_S)
    return Bug(found.name, fault, home, crashes, len(groups_of(home, crashes)))


def _selections(found: Found, fault: str, registry: Registry) -> list[str]:
    """Return the checks that must find a bug, or else all checks, without the slow suites."""
    named = found.target.faults[fault].checks
    return [
        item.name
        for item in select([f"{found.name}@+{fault}"], registry)
        if not engine_of(item.check).capabilities.is_finite
        and (not named or item.check_name in named)
    ]


def _fuzz(selections: Sequence[str], registry: Registry, home: Home, terms: Terms) -> None:
    if not selections:
        return
    jobs, _ = make_jobs(selections, registry, home, (), 1)
    options = Options(
        run="groups",
        selections=tuple(selections),
        budget_s=LIMIT_S,
        seed=terms.seed,
        parallel=1,
        command="fuzz bench groups",
        executions=terms.executions,
    )
    for _ in Supervisor(home, Slots(home, jobs, options), options, Stop()).events():
        pass  # the results are the stored crashes


def _confirmed(home: Home) -> tuple[Crash, ...]:
    return tuple(it for it in store.crashes(home) if isinstance(it, Crash) and it.example.failed)


def pairs(bugs: Sequence[Bug], scratch: pathlib.Path) -> Iterator[Pair]:
    """Yield the result for each pair of bugs of one target that were both found."""
    home = open_home(scratch)
    for bug in bugs:
        shutil.copytree(bug.home.crashes, home.crashes, dirs_exist_ok=True)
    for one, other in itertools.combinations((bug for bug in bugs if bug.crashes), 2):
        if one.target != other.target:
            continue
        first, second = ({crash.fingerprint for crash in bug.crashes} for bug in (one, other))
        distinct = {crash.fingerprint: crash for crash in (*other.crashes, *one.crashes)}
        crashes = [dataclasses.replace(it, package="reference") for it in distinct.values()]
        fingerprints = [
            {it.fingerprint for it in group.members} for group in groups_of(home, crashes)
        ]
        is_mixed = any(found - first and found - second for found in fingerprints)
        names = f"{one.target} {one.name}", other.name
        yield Pair(names, bool(first & second), is_mixed, len(fingerprints) == 1)


def summary(bugs: Sequence[Bug], compared: Sequence[Pair]) -> Iterator[str]:
    """Yield the lines that report the figures."""
    found = [bug for bug in bugs if bug.crashes]
    yield f"{len(found)} of {len(bugs)} injected bugs were found"
    several = [bug for bug in found if len(bug.crashes) > 1]
    for label, chosen in (("one bug", found), ("one bug with several crashes", several)):
        if chosen:
            crashes, groups = [len(it.crashes) for it in chosen], [it.groups for it in chosen]
            yield f"{label} ({len(chosen)}): crashes {_spread(crashes)}; groups {_spread(groups)}"
    if compared:
        mixed = [pair for pair in compared if pair.shares_group]
        counts = {
            "end in one group": sum(pair.is_one_group for pair in compared),
            "have a group that joins crashes of both": len(mixed),
            "have a crash ID in common, even without groups": sum(it.shares_id for it in compared),
        }
        yield f"two bugs ({len(compared)} pairs, with the crashes of separate runs put together):"
        yield from (f"  {n} ({n / len(compared):.1%}) {what}" for what, n in counts.items())
        yield from (f"  joined: {' and '.join(pair.names)}" for pair in mixed)


def _spread(counts: Sequence[int]) -> str:
    return f"median {statistics.median(counts):g}, worst {max(counts)}, total {sum(counts)}"
