"""Groups the programs that differ by direction, message and the changed code that explains them."""

from __future__ import annotations

import collections
import re
import unicodedata
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.changes.hunks import Change, Hunk
from fuzzfarm.harness.engines.programs.differences.comparisons import DifferingProgram
from fuzzfarm.targets.frontends.pyfunction.programs.outcomes import DIRECTIONS, RESULT, STATE
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, loads

COSMETIC: Final = "repr or class name"
"""The message of the differences in values that show nowhere else."""
UNTESTED: Final = "unlike the tests"
"""The end of the message for the rest of a group of which edited tests expect some programs."""
_WORD: Final = re.compile(r"\w+")
_SPECIAL: Final = re.compile(r"[^\w\s]")


class DiffGroup(NamedTuple):
    """Programs that differ for what seems to be one reason."""

    direction: str
    message: str
    cause: Hunk | None
    members: Sequence[DifferingProgram]
    """The programs, with the ordinary and the small ones first."""
    shared: Sequence[Hunk]
    """The hunks that all of them execute."""
    is_like_intended: bool = False
    """Whether all programs differ in the same way as others that an edited test expects."""
    repeats: int = 0
    """The number of earlier groups with this direction that end with the same callable."""

    @property
    def is_intended(self) -> bool:
        """Whether edited tests expect the differences of all its programs."""
        return all(member.expected_by for member in self.members)

    @property
    def order(self) -> tuple[object, ...]:
        """A key that sorts first what a maintainer should read first."""
        first = self.members[0]
        is_unusual = all(member.doubt for member in self.members)
        is_minor = is_unusual, self.message.startswith(COSMETIC), self.is_like_intended
        rank = DIRECTIONS.index(self.direction)
        steps = len(program_of(first).steps)
        return self.is_intended, not first.crash, *is_minor, self.repeats, rank, steps


def program_of(finding: DifferingProgram) -> Program:
    """Return the program of a finding."""
    return loads(finding.program.encode(errors="surrogatepass")) or Program([])


def groups_of(
    findings: Sequence[DifferingProgram], agreeing: Mapping[int, int], change: Change
) -> list[DiffGroup]:
    """Return the groups in their order. `agreeing` counts the equal outcomes for each point."""
    hunks_at = collections.defaultdict(list)
    indexes = {point: index for index, point in enumerate(change.focus.points)}
    for hunk in change.hunks:
        for point in hunk.points:
            hunks_at[indexes[point]].append(hunk)
    # A removed function or an import touches every line that has its name.
    of_code = {at for at, hunks in hunks_at.items() if any(hunk.is_code for hunk in hunks)}
    own = {indexes[point] for hunk in change.hunks for point in hunk.own}
    expected = {(found.program, found.direction) for found in findings if found.expected_by}
    kinds = collections.defaultdict(list)
    for finding in sorted(findings, key=_simplicity):
        if finding.expected_by or (finding.program, finding.direction) not in expected:
            points = [at for at in finding.points if at in of_code] or finding.points
            kinds[finding.direction, _message_of(finding)].append(finding._replace(points=points))
    groups: list[DiffGroup] = []
    for kind, alike in kinds.items():
        causes: dict[object, list[DifferingProgram]] = collections.defaultdict(list)
        for index, members in _by_point(alike, agreeing, own):
            point = change.focus.points[index]
            nearest = max(hunks_at[index], key=lambda hunk: (point in hunk.own, hunk.is_code))
            causes[nearest] += members
        for finding in alike:
            if not finding.points:
                causes[program_of(finding).steps[-1].name].append(finding)
        for cause, members in causes.items():
            executed = ({hunk for at in one.points for hunk in hunks_at[at]} for one in members)
            shared = sorted(set.intersection(*executed), key=lambda hunk: hunk.digest)
            blamed = cause if isinstance(cause, Hunk) else None
            groups += by_intent(DiffGroup(*kind, blamed, sorted(members, key=alike.index), shared))
    return _ranked(groups)


def by_intent(group: DiffGroup) -> list[DiffGroup]:
    """Split a group into the programs that edited tests expect and the rest, if it has both.

    The rest begins with the programs that are least like the tested change.
    """
    intended = [member for member in group.members if member.expected_by]
    others = [member for member in group.members if not member.expected_by]
    if not (intended and others):
        return [group]
    edits = {edit for member in intended for edit in member.shape.split(" ")}
    points = {point for member in intended for point in member.points}

    def likeness(member: DifferingProgram) -> tuple[bool, bool]:
        return edits.issuperset(member.shape.split(" ")), points.issuperset(member.points)

    others.sort(key=lambda member: (not member.crash, likeness(member)))
    rest = group._replace(
        members=others,
        message=f"{group.message} {UNTESTED}".strip(),
        is_like_intended=all(likeness(others[0])),
    )
    return [group._replace(members=intended), rest]


def _simplicity(finding: DifferingProgram) -> tuple[bool, bool, int, str]:
    """Return a key that sorts stored crashes first, and then ordinary and small programs."""
    size = len(finding.program.encode(errors="surrogatepass"))
    return not finding.crash, bool(finding.doubt), size, finding.program


def _ranked(groups: Sequence[DiffGroup]) -> list[DiffGroup]:
    """Sort groups. Many of one callable must not push those of the others down."""
    counts: collections.Counter[object] = collections.Counter()
    ranked = []
    for group in sorted(groups, key=lambda other: other.order):
        key = group.order[:-1], program_of(group.members[0]).steps[-1].name
        ranked.append(group._replace(repeats=counts[key]))
        counts[key] += 1
    return sorted(ranked, key=lambda group: group.order)


def _message_of(finding: DifferingProgram) -> str:
    """Return the message, without the part of a value, because one change alters many."""
    if finding.direction not in (RESULT, STATE):
        return finding.message
    return COSMETIC if finding.message.startswith(("repr(", "type(")) else ""


def _by_point(
    findings: Sequence[DifferingProgram], agreeing: Mapping[int, int], own: set[int]
) -> Iterator[tuple[int, list[DifferingProgram]]]:
    """Yield the line that best explains the remaining programs, by Ochiai's measure, with those.

    A changed line, which `own` has, explains more than one that only mentions a changed name.
    """
    left = [finding for finding in findings if finding.points]
    while left:
        counts = collections.Counter(at for finding in left for at in finding.points)
        scores = []
        for at, count in counts.items():
            weight = 2 if at in own else 1
            scores.append((weight * count * count / (count + agreeing.get(at, 0)), at))
        _, best = max(scores)
        yield best, [finding for finding in left if best in finding.points]
        left = [finding for finding in left if best not in finding.points]


def unlike(members: Sequence[DifferingProgram], count: int) -> list[DifferingProgram]:
    """Return some small members that differ most from each other, beginning with the first."""
    features = {member.program: _features(member) for member in members}
    chosen, seen = [members[0]], set(features[members[0].program])
    left = [member for member in members if member.program != members[0].program]

    def merit(finding: DifferingProgram) -> float:
        new = {kind for kind, _ in features[finding.program] - seen}
        penalty = 2 if finding.doubt else 1
        return sum(new) / penalty / (100 + len(finding.program))

    while left and len(chosen) < count and merit(best := max(left, key=merit)):
        chosen.append(best)
        seen |= features[best.program]
        left = [member for member in left if member.program != best.program]
    return chosen


def _features(finding: DifferingProgram) -> set[tuple[float, object]]:
    """Return what sets a finding apart, each with the weight of its kind."""
    program = program_of(finding)
    texts = "".join(value for _, value in program.values() if type(value) is str)
    return {
        *((5, edit) for edit in finding.shape.split(" ")),
        (4, finding.message),
        *((3, point) for point in finding.points),
        (2, program.steps[-1].name),
        (0.5, _WORD.sub(lambda word: "0" if word[0].isdigit() else "a", texts)),
        *((1, char) for char in _SPECIAL.findall(texts) if char.isascii()),
        *((1, unicodedata.category(char)) for char in texts if not char.isascii()),
    }
