"""Divides crashes into groups that probably have one cause each, from stored data alone.

Every member of a group shares one and the same clue with all the others. A crash that resembles
two groups in different ways therefore joins one of them, and never links them. Weak clues form no
group.
"""

from __future__ import annotations

import collections
import contextlib
import dataclasses
import heapq
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from packaging.version import Version

from fuzzfarm.harness.crashes import rulings, subject_identity
from fuzzfarm.harness.crashes.cause_groups import traces
from fuzzfarm.harness.crashes.cause_groups.clues import Basis, Clue, ids, sharing
from fuzzfarm.harness.crashes.cause_groups.cores import same_core
from fuzzfarm.harness.crashes.cause_groups.demonstrated import has_fields, same_demonstration
from fuzzfarm.harness.crashes.cause_groups.differences import same_difference
from fuzzfarm.harness.crashes.cause_groups.locations import same_location, site_of
from fuzzfarm.harness.crashes.cause_groups.severity import (
    SEVERITIES,
    Harm,
    Rank,
    harm_of,
    rank_of,
    severity_of,
)
from fuzzfarm.harness.crashes.cause_groups.suspects import (
    SuspiciousLine,
    same_cause,
    same_suspects,
    suspicious,
)
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.lifecycle import is_local, version_key
from fuzzfarm.harness.crashes.rulings import Rulings
from fuzzfarm.harness.failures import databases
from fuzzfarm.harness.failures.origin import links
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.spectra import Spectrum
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.secrets.masking import mask
from fuzzfarm.targets.toolkit import doubts

_OF_LINES: Final = (Basis.STATEMENT, Basis.LINE_NUMBER, Basis.CALL, Basis.RARE_FEATURE)
_RELEASES: Final = "package "
"""The start of the name of a bisection of released versions."""
__all__ = ["SEVERITIES", "Group", "SuspiciousLine", "groups_of"]

MAX_SENTENCE: Final = 300


class Relative(NamedTuple):
    """A crash outside a group that shares a clue with the group's simplest member."""

    crash: str
    basis: Basis


@dataclasses.dataclass(frozen=True, slots=True)
class Group:
    """Crashes that probably have one cause. The group is named after its simplest member."""

    members: tuple[Crash, ...]
    """The crashes, with the simplest first. It is among the most harmful."""
    simplest: Crash
    severity: str
    """The highest severity of a member, which is one of `SEVERITIES`."""
    title: str
    evidence: tuple[str, ...] = ()
    """The sentences that state what the members share. A group of one crash has none."""
    suspicious: tuple[SuspiciousLine, ...] = ()
    """The lines of the subject to look at first, with the most suspicious first."""
    related: Relative | None = None
    """The crash of another group that is most likely to be related."""

    @property
    def rank(self) -> Rank:
        """The rank of the most harmful member."""
        return min(map(rank_of, self.members))


def groups_of(
    home: Home, crashes: Sequence[Crash], decided: Mapping[str, Rulings] | None = None
) -> list[Group]:
    """Return the groups of these crashes, the most harmful first. Each crash is in exactly one.

    Fixed and accepted crashes have groups of their own, which come last. Possible security bugs
    are grouped only with each other, so that no public report covers one. `decided` replaces the
    stored decisions of each target.
    """
    if decided is None:
        decided = _decisions(crashes)
    parts: dict[tuple[bool, bool, bool, str, str, str], list[Crash]] = collections.defaultdict(list)
    for crash in sorted(crashes, key=_simplicity):
        ruled = decided.get(crash.target, rulings.NONE)
        is_fixed = not crash.is_open
        is_accepted = ruled.acceptance(crash) is not None
        apart = ""
        if crash.split or ruled.keeps_apart(crash):
            apart = crash.id
        elif harm_of(crash) is Harm.LENIENCY:  # it must not absorb a bug, nor be absorbed
            apart = Harm.LENIENCY
        elif crash.kind == "oracle":  # a user accepts or rejects each property by itself
            apart = doubts.property_of(crash.example.data)
        is_security = severity_of(crash) == SEVERITIES[0]
        parts[is_fixed, is_accepted, is_security, crash.target, crash.package, apart].append(crash)
    ranked = [
        (
            (
                key[:2],
                it.simplest.grounds.weakness,
                it.rank,
                -len(it.members),
                it.simplest.id,
            ),
            it,
        )
        for key, part in parts.items()
        for it in _groups(home, part)
    ]
    return [group for _, group in sorted(ranked, key=lambda pair: pair[0])]


def _decisions(crashes: Sequence[Crash]) -> dict[str, Rulings]:
    """Return the triage decisions for the targets that are available here."""
    names = {crash.target for crash in crashes if not crash.is_report}
    decided = {}
    for name, found in discover(names=names).found.items() if names else ():
        with contextlib.suppress(FarmError):  # the commands that apply decisions report this
            decided[name] = rulings.read(rulings.place(found))
    return decided


def _simplicity(crash: Crash) -> tuple[object, ...]:
    """Return a sort key that puts reliable inputs first, then ordinary and then short ones."""
    example = crash.example
    # Only built-in targets know which member shows the harm best.
    harm = rank_of(crash) if example.failure.demonstration else ()
    return (
        not example.failed,
        example.failed < example.tries,
        crash.grounds.weakness,
        example.failure.demonstration is None,
        harm,
        len(crash.data),
        crash.id,
    )


def _groups(home: Home, crashes: Sequence[Crash]) -> Iterator[Group]:
    """Yield the groups of crashes that may be grouped together, and are sorted by simplicity."""
    spectra = {it.id: trace.spectrum for it in crashes if (trace := traces.load(home, it))}
    # Two subjects may answer alike without sharing any code.
    subjects = subject_identity.by_subject(crashes)
    # The other clues guess what the fields of a violation state.
    plain = [crash for crash in crashes if not has_fields(crash)]
    plain_subjects = [[crash for crash in own if not has_fields(crash)] for own in subjects]
    plain_spectra = {crash.id: spectra[crash.id] for crash in plain if crash.id in spectra}
    kinds = [
        [clue for own in subjects for clue in same_demonstration(own)],
        list(within_kinds(same_location(plain), plain)),
        [clue for own in plain_subjects for clue in same_difference(own)],
        [clue for own in plain_subjects for clue in same_core(own)],
        list(within_kinds([*same_suspects(plain_spectra), *same_cause(plain)], plain)),
        list(same_fix(crashes)),
    ]
    of_crash: dict[str, list[tuple[int, Clue]]] = collections.defaultdict(list)
    for kind, clues in enumerate(kinds):
        for clue in sorted(clues, key=lambda clue: -clue.weight):
            for name in clue.crashes:
                of_crash[name].append((kind, clue))
    for members in _divided(crashes, [clue for clues in kinds for clue in clues]):
        yield _group(members, of_crash[members[0].id], spectra)


def _divided(crashes: Sequence[Crash], clues: Sequence[Clue]) -> Iterator[list[Crash]]:
    """Let the clue with the greatest total weight take its crashes, and repeat with the rest."""
    left = {crash.id: (rank, fix_of(crash), crash) for rank, crash in enumerate(crashes)}
    heap = [(-it.weight * len(it.crashes), at) for at, it in enumerate(clues) if not it.is_weak]
    heapq.heapify(heap)
    while heap:
        promised, at = heapq.heappop(heap)
        clue = clues[at]
        members = _compatible([left[name] for name in clue.crashes if name in left])
        if len(members) < clue.least:
            continue
        if (score := -clue.weight * len(members)) <= promised:
            for crash in members:
                del left[crash.id]
            yield members
        heapq.heappush(heap, (score, at))  # it may still join crashes that had another fix
    yield from ([crash] for _, _, crash in left.values())


def _compatible(ranked: list[tuple[int, Fix, Crash]]) -> list[Crash]:
    """Return the greatest set of these crashes in which no two have different fixes."""
    sets: list[tuple[list[Fix], list[Crash]]] = []
    placed: dict[Fix, list[Crash]] = {}
    for _, fix, crash in sorted(ranked, key=lambda item: item[0]):
        if fix not in placed:
            fitting = (it for it in sets if not any(contradict(fix, other) for other in it[0]))
            if (found := next(fitting, None)) is None:
                sets.append(found := ([], []))
            found[0].append(fix)
            placed[fix] = found[1]
        placed[fix].append(crash)
    return max((members for _, members in sets), key=len, default=[])


def _group(
    members: Sequence[Crash], clues: Sequence[tuple[int, Clue]], spectra: Mapping[str, Spectrum]
) -> Group:
    """Return a group with the strongest clue of each kind that holds for all its members."""
    names = ids(members)
    facts = dict[int, str]()
    for kind, clue in clues:
        if len(names) >= clue.least and names <= clue.crashes:
            facts.setdefault(kind, clue.fact)
    subject = "Both crashes" if len(members) == 2 else f"All {len(members)} crashes"
    evidence = tuple(f"{subject} {mask(fact)[:MAX_SENTENCE]}." for fact in facts.values())
    severity = min(map(severity_of, members), key=SEVERITIES.index)
    lines = suspicious(members, spectra)
    related = _relative(names, [clue for _, clue in clues])
    return Group(tuple(members), members[0], severity, members[0].title, evidence, lines, related)


def _relative(members: frozenset[str], clues: Sequence[Clue]) -> Relative | None:
    """Return another crash of the best clue that reaches beyond a group."""
    wider = (clue for clue in clues if clue.weight and not clue.crashes <= members)
    best = max(wider, key=lambda clue: clue.weight, default=None)
    return Relative(min(best.crashes - members), best.basis) if best else None


class Fix(NamedTuple):
    """The known facts about the fix of a crash."""

    last_bad: Version | None
    first_good: Version | None
    """The first release after `last_bad` in which the input is known to pass."""
    exact: tuple[tuple[str, str], ...]
    """The fixing version or commit in each history that a bisection has searched."""


def fix_of(crash: Crash) -> Fix:
    """Return the facts about the fix of a crash."""
    trials = [it for it in crash.trials.values() if it.version and not is_local(it.source)]
    releases = [it for name, it in crash.bisections.items() if name.startswith(_RELEASES)]
    bad = [*crash.versions, *(it.version for it in trials if it.failed)]
    bad += [it.last_bad for it in releases]
    last_bad = max(map(version_key, filter(None, bad)), default=None)
    good = [it.first_fixed for it in releases]
    if crash.state == "fixed":
        good += [it.version for it in trials if not it.failed]
    later = [it for it in map(version_key, filter(None, good)) if last_bad and it > last_bad]
    exact = tuple(
        (history, it.first_fixed)
        for history, it in crash.bisections.items()
        if it.first_fixed and not it.skipped
    )
    return Fix(last_bad, min(later, default=None), exact)


def contradict(one: Fix, other: Fix) -> bool:
    """Return whether two crashes had different fixes, so that they cannot have one cause."""
    for early, late in ((one, other), (other, one)):
        if early.first_good and late.last_bad and early.first_good <= late.last_bad:
            return True
    theirs = dict(other.exact)
    return any(theirs.get(history, fixed) != fixed for history, fixed in one.exact)


def same_fix(crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues from fixing versions.

    One release fixes many bugs, so it joins only crashes of one function. A commit needs no more.
    """
    bisected = [crash for crash in crashes if crash.bisections]
    for fact, members in sharing(bisected, _specific_facts):
        yield Clue(ids(members), fact, Basis.FIX)
    for version, members in sharing(bisected, _releases):
        yield Clue(ids(members), f"were fixed in version {version}", Basis.RELEASE)


def _releases(crash: Crash) -> list[str]:
    return [fixed for history, fixed in fix_of(crash).exact if history.startswith(_RELEASES)]


def _specific_facts(crash: Crash) -> Iterator[str]:
    for history, fixed in fix_of(crash).exact:
        if not history.startswith(_RELEASES):
            yield f"were fixed by commit {fixed[:12]}"
        elif site := site_of(crash):
            yield f"begin in {site.place}, and were fixed in version {fixed}"


def kind_of(crash: Crash) -> str:
    """Return the kind of bug that a crash shows, whichever way its check has reported it."""
    if crash.kind not in ("exception", "oracle"):
        return crash.kind
    failure = crash.example.failure
    if crash.kind == "oracle" and site_of(crash) is None:
        return "wrong answer"
    is_of_query = any(databases.is_malformed_query(link) for link in links(failure))
    return "malformed query" if is_of_query else "exception"


def within_kinds(clues: Iterable[Clue], crashes: Sequence[Crash]) -> Iterator[Clue]:
    """Yield the clues, with each one about a line divided by the kinds of its crashes."""
    by_id = {crash.id: crash for crash in crashes}
    kinds: dict[str, str] = {}
    for clue in clues:
        if clue.basis not in _OF_LINES:
            yield clue
            continue
        parts: dict[str, set[str]] = collections.defaultdict(set)
        for name in sorted(clue.crashes):
            if name not in kinds:
                kinds[name] = kind_of(by_id[name])
            parts[kinds[name]].add(name)
        for names in parts.values():
            yield dataclasses.replace(clue, crashes=frozenset(names))
