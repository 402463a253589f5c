"""The part of a summary that shows the crashes, the most important first."""

from __future__ import annotations

import dataclasses
import sys
from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.crashes.cause_groups.severity import Harm
from fuzzfarm.harness.events.events import PRIVATE, CrashesGrouped, CrashFound, RunFinished
from fuzzfarm.harness.events.finding import Certainty, Finding
from fuzzfarm.harness.output import blocked, fitting, packages
from fuzzfarm.harness.output.presentation import headlines
from fuzzfarm.harness.output.presentation import layout as text_layout
from fuzzfarm.harness.output.run_record import RunRecord
from fuzzfarm.harness.output.wording import counted

HEADINGS: Final[dict[str, str]] = {
    Harm.SECURITY: "possible security bugs",
    Harm.VALID: "on valid input",
    Harm.EXTREME: "on huge or deep input, or with a high cost",
    Harm.MALFORMED: "only on malformed input",
}
OLD: Final = "old (the base has it too)"
WHOLE: Final = 5
"""The number of groups that are shown with location and input. Further ones are shown briefly."""
FEW: Final = 3
"""The number of groups of built-in targets up to which each keeps its calls, however long."""
RANKED_LINES: Final = 19
"""The number of lines for more groups of built-in targets than that."""
LISTED: Final = 15
"""The number of groups that are shown at all, unless the user asks for every crash."""
LISTED_TESTS: Final = 60
"""The value that replaces `LISTED` if tests of a suite fail, since each of them should be named."""
BRIEF: Final = 3
"""The number of sentences of evidence, suspicious lines and calls of possible bugs to show."""


class SummaryLayout(NamedTuple):
    """The user's choices for a summary."""

    is_verbose: bool = False
    every_crash: bool = False
    """Whether crashes are listed one by one instead of in groups."""
    terminal: int | None = None
    """The number of columns that no line may exceed."""

    @property
    def width(self) -> int:
        """The number of columns for a finding."""
        return self.terminal or fitting.USUAL_COLUMNS

    @property
    def limits(self) -> text_layout.LineLimits:
        """The limits for a reproducer of one line."""
        return text_layout.BRIEF._replace(value=self.width - 2, command=3 * self.width)


def crash_line(found: CrashFound, old: Collection[str] = ()) -> str:
    """Format a crash as one line, for logs. `old` are the crashes that the base has too."""
    line = f"{found.crash} {_state(found, old)}: {found.title}"
    return line if found.kind == PRIVATE else f"{line}  {found.replay}"


def crash_counts(run: RunFinished) -> str:
    """Return the numbers of a run's crashes. Each counts once, under the label of its line."""

    def only_possible(crashes: Collection[str]) -> str:
        count = len({*crashes} & {*run.possible_crashes})
        return f" ({count} only possible)" if count else ""

    parts = [counted(len(run.new_crashes), "new crash", "es") + only_possible(run.new_crashes)]
    known = {*run.known_crashes} - {*run.regressed_crashes, *run.old_crashes}
    labelled = {"regressed": run.regressed_crashes, "known": known, "old": run.old_crashes}
    for label, crashes in labelled.items():
        if crashes:
            parts.append(f"{len(crashes)} {label}{only_possible(crashes)}")
    if not run.known_crashes:
        parts.append("0 known")
    return ", ".join(parts)


def triage_options(found: CrashFound) -> str:
    """Return what follows the ID in a crash's replay command, which any `triage` command needs."""
    if not found.crash:
        return ""
    return found.replay.partition(found.crash)[2]


def age_of(found: CrashFound, old: Collection[str]) -> str:
    """Return a crash's label, such as "new". `old` are the crashes that the base has too."""
    if found.crash in old:
        return OLD
    age = "new" if found.new else "accepted" if found.accepted else "known"
    return "regressed" if found.regressed else age


def _state(found: CrashFound, old: Collection[str]) -> str:
    replays = f" (reproduced {found.reproduced})" if found.reproduced else ""
    return f"{age_of(found, old)}, {found.state}{replays}"


def crashes(
    record: RunRecord,
    run: RunFinished,
    layout: SummaryLayout,
    most_lines: int = sys.maxsize,
) -> Iterator[str]:
    """Yield the lines that describe the groups of crashes, or else every crash.

    Groups after the first are shown briefly if the lines would otherwise exceed `most_lines`.
    """
    groups = _ranked(record, run)
    every_crash = layout.every_crash
    possible = []
    if not every_crash:
        possible = [group for group in groups if record.found[group.crashes[0]].is_optional]
    members = (record.found[crash] for group in groups for crash in group.crashes)
    possible_total = sum(found.is_optional for found in members)
    groups = [it for it in groups if it not in possible]
    total = sum(len(group.crashes) for group in groups)
    if every_crash:
        groups = [CrashesGrouped((crash,)) for group in groups for crash in group.crashes]
    described = record.descriptions.values()
    has_tests = any(finding.reproducer.test for event in described for finding in event.findings)
    shown = groups if every_crash else groups[: LISTED_TESTS if has_tests else LISTED]
    is_ranked = any(group.harm for group in groups) and not (layout.is_verbose or has_tests)
    if is_ranked:
        shown = groups if every_crash else _leading(groups)
        most_lines = sys.maxsize if len(groups) <= FEW else min(most_lines, RANKED_LINES)
    ending = [""] if groups else []
    ending += packages.possible_bugs(
        [[record.found[crash] for crash in group.crashes] for group in possible],
        possible_total,
        layout.width,
        {} if groups else _short_reproducers(record, possible[:BRIEF], layout),
    )
    if len(shown) < (total if layout.is_verbose else len(groups)):
        ending.insert(0, _count_line(record, groups, shown))
    headings = [*tier_headings(shown)]
    parts = [[*_briefly(record, it, run.old_crashes, layout)] for it in shown]
    others = sum(map(len, headings)) + len(ending)
    for number, group in enumerate(shown[:WHOLE]):
        whole = [*fitting.fitted(_whole(record, group, run.old_crashes, layout), layout.terminal)]
        size = sum(map(len, parts)) - len(parts[number]) + len(whole) + others
        is_lenient = group.harm == Harm.LENIENCY and not layout.is_verbose
        if number and (size > most_lines or is_lenient):
            break
        parts[number] = whole or parts[number]
    for heading, part in zip(headings, parts, strict=True):
        yield from (*heading, *part)
    yield from ending


def _leading(groups: Sequence[CrashesGrouped]) -> list[CrashesGrouped]:
    """Return the most harmful groups, and every further one that may be a security bug."""
    further = (group for group in groups[WHOLE:] if group.harm == Harm.SECURITY)
    return [*groups[:WHOLE], *further]


def _count_line(
    record: RunRecord, groups: Sequence[CrashesGrouped], shown: Sequence[CrashesGrouped]
) -> str:
    """Return the numbers of crashes, of groups and of those that are not shown."""
    option = triage_options(record.found[groups[0].crashes[0]])
    total = sum(len(group.crashes) for group in groups)
    left = [group for group in groups if group not in shown]
    if any(group.harm for group in left):
        valid = sum(group.harm == Harm.VALID for group in left)
        tiers = f", with {valid:,} more {HEADINGS[Harm.VALID]}" if valid else ""
        return f"`triage list{option}` shows all {len(groups):,} groups ({total:,} crashes){tiers}"
    counts = f"{total:,} crashes in {counted(len(groups), 'group')}"
    if left:
        counts += f", of which the last {len(left):,} are not shown"
    return f"{counts}; `triage list --all{option}` lists every crash"


def _short_reproducers(
    record: RunRecord, groups: Sequence[CrashesGrouped], layout: SummaryLayout
) -> dict[str, str]:
    """Return one line that reproduces the first crash of each group, by crash."""
    findings = filter(None, (_findings(record, group)[0] for group in groups))
    return {finding.crash: text_layout.one_line(finding, layout.limits) for finding in findings}


def _whole(
    record: RunRecord, group: CrashesGrouped, old: Collection[str], layout: SummaryLayout
) -> Iterator[str]:
    """Yield the description of a group, or nothing if its first crash has none."""
    first, *others = (record.found[crash] for crash in group.crashes)
    finding, further = _findings(record, group)
    if finding is None:
        return
    if first.crash in old:  # the change has not caused it
        finding = dataclasses.replace(finding, changed=None)
    package = f", found in {finding.package}" if finding.package else ""
    width = None if layout.is_verbose else layout.width
    lines = text_layout.summary(finding, width and width - 2)
    heading = f"{first.crash}  {_state(first, old)}{package}"
    yield from fitting.fitted([heading, *fitting.indented(lines)], width)
    if layout.is_verbose and finding.reproducer.test:
        printed = record.descriptions[first.crash].input
        yield from (f"  {line}" for line in printed if line.startswith("@"))  # the decorators
    if others:
        yield f"  {_others(first, others, old)}"
    if others and layout.is_verbose:
        yield from (f"    {line}" for line in evidence_lines(group, BRIEF))
    yield from fitting.indented([*text_layout.further_lines(further), finding.command])


def _findings(record: RunRecord, group: CrashesGrouped) -> tuple[Finding | None, list[Finding]]:
    """Return the finding of a group's first crash, unless it is private, and all further ones."""
    described = filter(None, map(record.descriptions.get, group.crashes))
    findings = [finding for description in described for finding in description.findings]
    if not findings or findings[0].crash != group.crashes[0]:
        return None, []
    return findings[0], findings[1:]


def _briefly(
    record: RunRecord, group: CrashesGrouped, old: Collection[str], layout: SummaryLayout
) -> Iterator[str]:
    first, *others = (record.found[crash] for crash in group.crashes)
    finding, further = _findings(record, group)
    if finding is not None and group.harm and not layout.is_verbose:
        line = group_line(group, finding, age_of(first, old), layout.width)
        yield from fitting.fitted([line], layout.terminal)
        return
    if layout.is_verbose or finding is None:
        yield crash_line(first, old)
        if others:
            yield f"  {_others(first, others, old)}"
    else:
        more = f" (and {len(others)} more)" if others else ""
        heading = f"{first.crash}  {age_of(first, old)}{more}: {finding.title}"
        yield from fitting.fitted([heading], layout.width)
    if finding is None:
        return
    limits = text_layout.BRIEF if finding.reproducer.test else layout.limits
    lines = [text_layout.one_line(finding, limits), *text_layout.further_lines(further)]
    yield from fitting.indented(lines)
    if finding.certainty in (Certainty.LIKELY, Certainty.POSSIBLE):
        yield from fitting.fitted([f"  {finding.verdict}"], layout.width)


def most_urgent(record: RunRecord, run: RunFinished) -> CrashFound | None:
    """Return the first crash of a summary that has not been accepted, if there is one."""
    found = (record.found[crash] for group in _ranked(record, run) for crash in group.crashes)
    return next((it for it in found if not it.accepted and it.kind != PRIVATE), None)


def _ranked(record: RunRecord, run: RunFinished) -> list[CrashesGrouped]:
    """Return the groups with new or regressed crashes, then known, flaky and possible ones.

    Each part keeps the order by severity. A crash that no event has grouped is a group of its own.
    """
    ranks = dict.fromkeys((*run.new_crashes, *run.regressed_crashes), 0)
    for rank, names in enumerate((run.known_crashes, run.flaky_crashes), 1):
        ranks |= {crash: rank for crash in names if crash not in ranks}
    left = {crash for crash in ranks if crash in record.found}
    groups = []
    for group in (*record.groups, *(CrashesGrouped((crash,)) for crash in ranks)):
        if members := tuple(crash for crash in group.crashes if crash in left):
            left.difference_update(members)
            likely_first = sorted(members, key=lambda crash: _standing(record.found[crash]))
            groups.append(group._replace(crashes=tuple(likely_first)))

    def order(group: CrashesGrouped) -> tuple[object, ...]:
        return *_standing(record.found[group.crashes[0]]), min(
            ranks[name] for name in group.crashes
        )

    return sorted(groups, key=order)


def _standing(found: CrashFound) -> tuple[bool, bool, int]:
    """Return a key that sorts likely bugs first, and then the least doubtful possible ones."""
    return found.is_optional, bool(found.doubt), found.weakness


def _others(first: CrashFound, others: Sequence[CrashFound], old: Collection[str]) -> str:
    """Count the other members of a group. If `first` is known, name one that is not."""
    text = more_members([age_of(found, old) for found in others], age_of(first, old))
    urgent = [it for it in (first, *others) if (it.new or it.regressed) and it.crash not in old]
    if urgent and urgent[0] is not first:
        return f"{text}, such as the {age_of(urgent[0], old)} {urgent[0].crash}"
    return text


def more_members(states: Sequence[str], usual: str) -> str:
    """Count the other members of a group, and their states unless all have the `usual` one.

    >>> more_members(["new", "known", "new"], "new")
    'and 3 more crashes with the same probable cause (2 new, 1 known)'
    """
    text = f"and {counted(len(states), 'more crash', 'es')} with the same probable cause"
    counts = ", ".join(f"{count:,} {state}" for state, count in Counter(states).most_common())
    return text if set(states) == {usual} else f"{text} ({counts})"


def evidence_lines(group: CrashesGrouped, most: int | None = None) -> Iterator[str]:
    """Yield a group's evidence and its suspicious lines, at most `most` of each."""
    yield from group.evidence[:most]
    yield from (f"suspicious: {line}" for line in group.suspicious[:most])


def blocked_attempts(record: RunRecord) -> Iterator[str]:
    """Yield the attempts that the sandbox blocked, and crashes that it may have caused."""
    attempts = [attempt for _, attempt in record.blocked]
    blocks = [
        [*blocked.lines(job, attempt, attempts, record.full_names.get(job, job))]
        for job, attempt in record.blocked
    ]
    for number, (*lines, advice) in enumerate(blocks, 1):
        yield from lines
        if number == len(blocks) or blocks[number][-1] != advice:  # the same advice is given once
            yield advice
    doubts = [line for found in record.found.values() if (line := blocked.doubt(found))]
    yield from doubts
    if record.blocked or doubts:
        yield ""


def group_line(group: CrashesGrouped, finding: Finding, age: str, width: int) -> str:
    """Return the one line of a group whose first crash has this finding and this age."""
    others = len(group.crashes) - 1
    more = f" (+{others})" if others else ""
    start = f"{finding.crash}  {age}{more}: "
    if group.harm == Harm.LENIENCY:
        name = finding.package.partition(" ")[0] or finding.function or finding.fuzzed
        return f"{start}{name} tolerates malformed input"
    return start + headlines.fitted(finding, width - len(start))


def tier_headings(groups: Sequence[CrashesGrouped]) -> Iterator[list[str]]:
    """Yield the lines above each group: a heading where a tier begins, if there are several."""
    has_tiers = len({group.harm for group in groups if group.harm}) > 1
    previous = groups[0].harm if groups else ""
    for group in groups:
        begins = has_tiers and group.harm != previous and group.harm in HEADINGS
        yield [f"{HEADINGS[group.harm]}:"] if begins else []
        previous = group.harm
