"""Exports crashes as Markdown: a summary table and a section for each. All text is escaped."""

from __future__ import annotations

import pathlib
from collections import Counter
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.events.events import CrashesGrouped
from fuzzfarm.harness.events.finding import Certainty, Finding
from fuzzfarm.harness.output.presentation import layout, presenting, stacks
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.home import home_option
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.triage.crash_entry import CrashEntry
from fuzzfarm.triage.markup import code, fence, group_items, inline
from fuzzfarm.triage.text import hex_dump, literal, moment, safe

MAX_TRACE_LINES = 60
"""The number of lines that are shown from the end of a stack."""


def document(
    entries: Sequence[CrashEntry],
    home: pathlib.Path | None = None,
    groups: Sequence[CrashesGrouped] = (),
) -> str:
    """Return the page. `home` is the value of `--home`, for the replay commands."""
    return "\n".join(_lines(entries, home, groups)) + "\n"


def _lines(
    entries: Sequence[CrashEntry], home: pathlib.Path | None, groups: Sequence[CrashesGrouped]
) -> Iterator[str]:
    states = Counter(entry.crash.state for entry in entries)
    yield "# Crashes"
    yield ""
    if not entries:
        yield "No crashes."
        return
    counts = ", ".join(f"{count} {name}" for name, count in sorted(states.items()))
    yield f"{len(entries)} in total: {counts}."
    yield ""
    titles = {entry.crash.id: entry.crash.title for entry in entries}
    for group in groups:
        if len(group.crashes) > 1:
            first = group.crashes[0]
            yield (
                f"{len(group.crashes):,} crashes have the same probable cause. The simplest is "
                f"[{first}](#{first}): {inline(titles[first])}"
            )
            yield from ("", *group_items(group), "")
    yield "| crash | title | check | package | kind | state | seen | bytes |"
    yield "|---|---|---|---|---|---|--:|--:|"
    presented = [(entry, presenting.of_crash(entry.crash, home_option(home))) for entry in entries]
    for entry, finding in presented:
        yield "| " + " | ".join(_cells(entry, finding)) + " |"
    for entry, finding in presented:
        yield ""
        yield from _section(entry, finding)


def _cells(entry: CrashEntry, finding: Finding) -> list[str]:
    crash = entry.crash
    accepted = ", accepted" if entry.accepted is not None else ""
    possible = ", possible bug" if finding.certainty == Certainty.POSSIBLE else ""
    return [
        f"[{crash.id}](#{crash.id})",
        inline(crash.title),
        code(finding.fuzzed.partition("@")[0], cell=True),
        inline(f"{crash.package} {', '.join(crash.versions)}".strip()),
        inline(crash.kind),
        f"{crash.state}{accepted}{possible}",
        str(crash.count),
        "–" if finding.reproducer.is_encoded else str(crash.example.size_bytes),
    ]


def _section(entry: CrashEntry, finding: Finding) -> Iterator[str]:
    crash, example = entry.crash, entry.crash.example
    yield f"## {crash.id}"
    yield ""
    yield f"**{inline(crash.title)}**"
    yield ""
    yield fence("\n".join(entry.report(finding)))
    yield ""
    yield from (f"- {name}: {value}" for name, value in _facts(entry) if value)
    yield f"- Replay: {code(finding.command)}"
    yield ""
    lines = [safe(line, keep="\t") for line in stacks.of_crash(crash).splitlines()]
    if len(lines) > MAX_TRACE_LINES:
        lines = [f"… {len(lines) - MAX_TRACE_LINES} earlier lines", *lines[-MAX_TRACE_LINES:]]
    yield fence("\n".join(lines))
    for _, further in presenting.further_examples(crash):
        yield from ("", "A further example, which may be another bug:", "")
        yield fence("\n".join(layout.report(further)))
    if finding.reproducer.is_encoded:
        return
    yield ""
    yield f"Input, {counted(example.size_bytes, 'byte')}, sha256 {code(example.sha256)}:"
    yield ""
    yield fence("\n".join([*hex_dump(example.shown), literal(example.shown, crash.target)]))


def _facts(entry: CrashEntry) -> Iterator[tuple[str, str]]:
    crash = entry.crash
    tried = f", failed in {crash.reproduced} replays" if crash.reproduced else ""
    yield "State", f"{crash.state}{inline(tried)}"
    if entry.accepted is not None:
        yield "Accepted", inline(f"{entry.accepted.reason} {entry.accepted.upstream}".strip())
    yield "Failed on", code(short_form(crash.example.selection))
    yield "Also installed", ", ".join(map(code, crash.example.requirements))
    yield "Seen", f"{crash.count} times, {moment(crash.first_s)} to {moment(crash.last_s)}"
    for searched, found in crash.bisections.items():
        turns = {"last good": found.last_good, "first bad": found.first_bad}
        turns |= {"last bad": found.last_bad, "first fixed": found.first_fixed}
        known = ", ".join(f"{name} {version}" for name, version in turns.items() if version)
        yield f"Bisected ({inline(searched)})", inline(known)
    yield "Issues", ", ".join(inline(f"{repo}#{one.number}") for repo, one in crash.issues.items())
    yield "Fingerprint", code(crash.fingerprint)
