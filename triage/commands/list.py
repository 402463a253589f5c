"""`triage list`: prints the groups of the stored crashes, or one line for each crash."""

from __future__ import annotations

import dataclasses
import fnmatch
import json
import pathlib
from collections.abc import Iterator, Sequence
from typing import Any

import click

from fuzzfarm.harness.crashes.cause_groups.groups import Group, groups_of
from fuzzfarm.harness.crashes.crash import STATES, Crash
from fuzzfarm.harness.crashes.crash_json import to_shown_json
from fuzzfarm.harness.output import fitting
from fuzzfarm.harness.output.findings import BRIEF, evidence_lines, more_members
from fuzzfarm.harness.output.group_description import described
from fuzzfarm.harness.output.presentation import layout, presenting
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.home import default_root, find_home, home_option
from fuzzfarm.targets.discovery.own_code import named_in, selections_of
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage import compact, damaged_folders
from fuzzfarm.triage.crash_table import Table
from fuzzfarm.triage.decisions import accepted_of
from fuzzfarm.triage.similarity import likenesses
from fuzzfarm.triage.text import safe


@click.command("list")
@click.option(
    "--target",
    default="*",
    metavar="GLOB",
    help="List only crashes of the targets that match GLOB, or of a harness or function.",
)
@click.option("--state", type=click.Choice(STATES), help="List only crashes in this state.")
@click.option(
    "--all",
    "every_crash",
    is_flag=True,
    help="List every crash, the most recently seen last, instead of one for each group.",
)
@click.option(
    "--verbose",
    "-v",
    "is_verbose",
    is_flag=True,
    help="Also show each group's location, reproducer and evidence.",
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
@click.option(
    "--compact",
    "is_compact",
    is_flag=True,
    help="Print the open crashes as JSON for a coding agent: under 2 KB each, without stacks.",
)
def command(
    target: str,
    state: str | None,
    every_crash: bool,
    as_json: bool,
    is_compact: bool,
    **given: Any,
) -> int:
    """List the stored crashes in groups by probable cause, the most severe first.

    \b
    Examples:
      triage list                          # list one crash of each group
      triage list --all --state confirmed  # list every confirmed crash

    Each group has one line, which shows its simplest crash. "(+2)" counts its other crashes.

    Suggestions to merge crashes are printed on stderr. Damaged crash folders are also reported
    there, and make the exit code 2.

    With --json, the output is {"crashes": […], "groups": […], "alike": […], "problems": […]}, and
    has every crash.
    """
    home = given["home"]
    store = find_home(home or default_root())
    known, problems = damaged_folders.divided(store)
    named = _named_by(target)
    chosen = sorted(
        (
            crash
            for crash in known
            if _matches(crash, target, named) and state in (None, crash.state)
        ),
        key=lambda crash: (crash.last_s, crash.id),
    )
    # A filter does not change the groups, so that a group has one name in every command.
    # No group spans two targets, so only the targets whose groups are shown need grouping.
    is_for_program = as_json or is_compact
    targets = {crash.target for crash in chosen} if is_for_program or not every_crash else set()
    groups = groups_of(store, [crash for crash in known if crash.target in targets])
    group_of = {crash.id: group.simplest.id for group in groups for crash in group.members}
    if is_compact:
        wanted = [crash for crash in chosen if crash.is_open or state or every_crash]
        click.echo(_compact(wanted, groups, home))
    elif as_json:
        shown = {group_of[crash.id] for crash in chosen}
        record = {
            "crashes": [to_shown_json(crash) | {"group": group_of[crash.id]} for crash in chosen],
            "groups": [
                {"group": group.simplest.id, **described(group)._asdict()}
                for group in groups
                if group.simplest.id in shown
            ],
            "alike": [dataclasses.asdict(one) for one in likenesses(chosen)],
            "problems": [
                {"id": problem.id, "path": str(problem.path), "reason": problem.reason}
                for problem in problems
            ],
        }
        click.echo(json.dumps(record, indent=1))
    else:
        table = Table(fitting.columns(), given["is_verbose"])
        lines = _lines(table, chosen, None if every_crash else groups, home_option(home))
        for text in fitting.fitted(lines, table.width):
            click.echo(text)
        count = len({group_of.get(crash.id) for crash in chosen})
        if count < len(chosen) and not every_crash:
            total = f"{len(chosen):,} crashes in {counted(count, 'group')}"
            click.echo(f"{total}; --all lists every crash", err=True)
        advice = _merge_advice(chosen, {} if every_crash else group_of, home_option(home))
        for text in fitting.fitted(advice, table.width):
            click.echo(text, err=True)
    damaged_folders.report(problems)
    if not chosen and not is_for_program:
        others = f" ({len(known)} did not match)" if known else ""
        click.echo(f"no matching crashes in {store.root}{others}", err=True)
    return damaged_folders.exit_code()


def _merge_advice(chosen: Sequence[Crash], group_of: dict[str, str], options: str) -> Iterator[str]:
    """Yield a line for each pair of similar crashes that is not shown as one group."""
    for pair in likenesses(chosen):
        if not group_of or group_of[pair.crash] != group_of[pair.into]:
            merge = f"triage merge {pair.into} {pair.crash}{options}"
            yield f"probably the same: {safe(pair.why)}: `{merge}`"


def _compact(chosen: Sequence[Crash], groups: Sequence[Group], home: pathlib.Path | None) -> str:
    """Return one JSON object with a line for each crash, in the order of the groups."""
    tolerated = accepted_of(chosen)
    states = {crash.id: "accepted" if crash.id in tolerated else crash.state for crash in chosen}
    findings = (
        json.dumps(compact.record(crash, group, states[crash.id], home))
        for group in groups
        for crash in group.members
        if crash.id in states
    )
    return '{"findings": [\n' + ",\n".join(findings) + "\n]}"


def _lines(
    table: Table, chosen: Sequence[Crash], groups: Sequence[Group] | None, options: str
) -> Iterator[str]:
    """Yield the lines for the groups of the chosen crashes, or without groups for each crash."""
    if not chosen:
        return
    tolerated = accepted_of(chosen)
    states = {crash.id: "accepted" if crash.id in tolerated else crash.state for crash in chosen}
    rows: list[tuple[Group | None, list[Crash]]] = [(None, [crash]) for crash in chosen]
    if groups is not None:
        kept = ([crash for crash in group.members if crash.id in states] for group in groups)
        rows = [(group, members) for group, members in zip(groups, kept, strict=True) if members]
    examples = [presenting.all_examples(members[0], options) for _, members in rows]
    counts = (len(members) - 1 for _, members in rows)
    table = table.aligned([*zip((findings[0] for findings in examples), counts, strict=True)])
    yield table.header()
    for (group, (first, *others)), (finding, *further) in zip(rows, examples, strict=True):
        yield from table.row(first, finding, states[first.id], len(others))
        if not table.is_verbose:
            continue
        if group or finding.reproducer.test:
            yield from table.details(finding)
        if finding.reproducer.test:
            further += [example for crash in others for example in presenting.all_examples(crash)]
            yield from fitting.indented(layout.further_lines(further))
        if group and others:
            yield f"  {more_members([states[crash.id] for crash in others], states[first.id])}"
            yield from (f"    {safe(text)}" for text in evidence_lines(described(group), BRIEF))
        if group and (related := group.related) and related.crash in states:
            yield f"  possibly related to {related.crash}: {related.basis.description}"
    if table.width:
        firsts = [members[0] for _, members in rows]
        urgent = min(firsts, key=lambda crash: (not crash.is_open, crash.id in tolerated))
        yield f"next: triage show {urgent.id}{options}"


def _named_by(text: str) -> set[str]:
    """Return the harnesses and functions that a path or a name stands for."""
    try:
        return {named_in(one)[0] for one in selections_of(text)}
    except FarmError:  # a function that was removed still has crashes, which match as a glob
        return set()


def _matches(crash: Crash, glob: str, named: set[str]) -> bool:
    """Return whether the glob matches the crash's target, or one of its harnesses or functions."""
    code = {named_in(f"{crash.target}:*@{subject}")[0] for subject in crash.subjects} - {""}
    return bool(code & named) or any(fnmatch.fnmatchcase(it, glob) for it in (crash.target, *code))
