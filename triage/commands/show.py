"""`triage show`: prints everything that is stored about one crash."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import shlex
from collections.abc import Iterator

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.crashes import samples
from fuzzfarm.harness.crashes.cause_groups.groups import Group, groups_of
from fuzzfarm.harness.crashes.crash import AS, Crash
from fuzzfarm.harness.crashes.crash_json import to_shown_json
from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.events.finding import Finding
from fuzzfarm.harness.output.findings import evidence_lines
from fuzzfarm.harness.output.group_description import described
from fuzzfarm.harness.output.presentation import layout, presenting, stacks
from fuzzfarm.harness.output.wording import counted, kind_name
from fuzzfarm.harness.support.home import Home, default_root, find_home, home_option
from fuzzfarm.targets.discovery.own_code import replay_form, short_form
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.triage import damaged_folders
from fuzzfarm.triage.crash_entry import CrashEntry, entries
from fuzzfarm.triage.text import direct_command, hex_dump, literal, moment, safe

MAX_MEMBERS = 20
"""The number of crashes that are listed of a group, unless the user asks for all."""


@click.command("show")
@click.argument("crash_id", metavar="CRASH-ID", shell_complete=completion.crashes)
@click.option("--all", "every_crash", is_flag=True, help="List every crash of a large group.")
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
@click.option(
    "--verbose", "-v", is_flag=True, help="Also show internal names and frames, and the input."
)
def command(
    crash_id: str, every_crash: bool, home: pathlib.Path | None, as_json: bool, verbose: bool
) -> None:
    """Show a crash's explanation, group, history, stack and input.

    \b
    Examples:
      triage show crash-123         # explain a crash
      triage show crash-123 --json  # print its record

    CRASH-ID may be any unique prefix of the ID.
    """
    store = find_home(home or default_root())
    crash = load(store, crash_id)
    group = _group_of(crash, store)
    if as_json:
        record = to_shown_json(crash)
        record["input"] = crash.example.shown.hex()
        record["trace"] = crash.example.failure.text
        record["folder"] = str(store.crash(crash.id))
        record["group"] = group.simplest.id
        findings = presenting.all_examples(crash, home_option(home))
        record["findings"] = [*map(dataclasses.asdict, findings)]
        click.echo(json.dumps(record, indent=1))
        return
    about_group = _group_lines(group, None if every_crash else MAX_MEMBERS, home_option(home))
    for text in _lines(crash, store.crash(crash.id), home, about_group, is_verbose=verbose):
        click.echo(text)


def _group_of(crash: Crash, store: Home) -> Group:
    """Return the group of a crash. No group spans two targets or packages."""
    others = [
        other
        for other in damaged_folders.divided(store)[0]
        if (other.target, other.package) == (crash.target, crash.package) and other.id != crash.id
    ]
    groups = groups_of(store, [crash, *others])
    return next(group for group in groups if any(it.id == crash.id for it in group.members))


def _group_lines(group: Group, most: int | None, options: str) -> Iterator[str]:
    """Yield the section about a group of several crashes, with at most `most` of them."""
    count = len(group.members)
    listed = group.members[:most]
    if count == 1:
        return
    yield f"group of {count:,} crashes with the same probable cause, the simplest first"
    yield from (f"  {safe(text)}" for text in evidence_lines(described(group)))
    for crash in listed:
        yield f"  {crash.id}  {crash.state:<9}  {safe(crash.title)}"
        yield f"    {layout.one_line(presenting.of_crash(crash, options))}"
    if len(listed) < count:
        yield f"  and {count - len(listed):,} more, which --all lists"
    yield ""


def _lines(
    crash: Crash,
    folder: pathlib.Path,
    home: pathlib.Path | None,
    about_group: Iterator[str],
    *,
    is_verbose: bool,
) -> Iterator[str]:
    example = crash.example
    original = example.original_bytes
    before = "" if original is None else f" (minimized from {original})"
    tried = f", failed in {crash.reproduced} replays" if crash.reproduced else ""
    (entry,) = entries([crash], discover())
    accepted = entry.accepted
    label = front_ends.named(crash.target).command_label
    runs = {run.partition(AS)[0] for run in crash.runs}
    finding = presenting.of_crash(crash, home_option(home))
    is_own = not is_verbose and "://" in example.selection
    yield f"{crash.id}  {safe(crash.title)}"
    yield ""
    yield from _explanations(entry, finding, folder)
    yield from about_group
    facts = {
        "kind": kind_name(crash.kind),
        "state": f"{crash.state}{tried}",
        "last replay": crash.gap.reason if crash.gap else "",
        "also stored": _witnesses(crash),
        "rules": ", ".join(crash.grounds.rules),
        "accepted": f"{accepted.reason} {accepted.upstream}".strip() if accepted else "",
        "aliases": ", ".join(crash.aliases),
        "fuzzed": short_form(example.selection) if is_own else "",
        "target": "" if is_own else crash.target,
        "checks": "" if is_own else ", ".join(crash.checks),
        "subjects": "" if is_own else ", ".join(crash.subjects),
        "package": f"{presenting.package_name(crash)} {', '.join(crash.versions)}".strip(),
        "failed on": "" if is_own else example.selection,
        "with": ", ".join(example.requirements),
        "seen": f"{counted(crash.count, 'time')} in {counted(len(runs), 'run')}",
        "first seen": moment(crash.first_s),
        "last seen": moment(crash.last_s),
        "issues": ", ".join(issue.url for issue in crash.issues.values()),
        "fingerprint": crash.fingerprint,
        "input": f"{counted(example.size_bytes, 'byte')}{before}, sha256 {example.sha256}",
        "folder": str(folder),
        "replay": finding.command,
        label: direct_command(crash, folder / "input", pathlib.Path.cwd()),
    }
    shows_bytes = is_verbose or not finding.reproducer.is_encoded
    if not shows_bytes:
        del facts["input"]
    for name, value in facts.items():
        if value:
            yield f"{name:<12} {safe(value)}"
    yield ""
    heading = "stack" if is_verbose else stacks.heading(crash)
    yield "evidence" if example.failure.evidence else heading
    stack = example.failure.text if is_verbose else stacks.of_crash(crash)
    yield from (f"  {safe(text, keep=chr(9))}" for text in stack.splitlines())
    if shows_bytes and not example.failure.evidence:  # a cluster's input is the schedule above
        yield from _input_lines(crash)
    yield from _sample_lines(crash, folder)


def _explanations(entry: CrashEntry, finding: Finding, folder: pathlib.Path) -> Iterator[str]:
    crash = entry.crash
    yield from layout.report(finding, layout.UNLIMITED, requirement=entry.promise)
    yield ""
    for sample, further in presenting.further_examples(crash):
        explanation = layout.report(further, layout.UNLIMITED)
        yield "further example with this ID, which may be another bug"
        yield from (f"  {text}" for text in (*explanation, _replay(crash, sample, folder)))
        yield ""


def _witnesses(crash: Crash) -> str:
    further = {witness.data for witness in crash.witnesses} - {crash.data}
    return counted(len(further), "further input") if further else ""


def _input_lines(crash: Crash) -> Iterator[str]:
    example = crash.example
    yield ""
    yield "input, with its secrets masked" if example.has_secret else "input"
    yield from (f"  {text}" for text in hex_dump(example.shown))
    yield f"  {literal(example.shown, crash.target)}"


def _sample_lines(crash: Crash, folder: pathlib.Path) -> Iterator[str]:
    """Yield the other inputs of an unnamed crash, each with its last line of output."""
    for sample in crash.other_samples:
        if sample.failure is not None:
            continue
        yield ""
        yield "different input with this ID, which may be another bug"
        yield f"  {literal(sample.data, crash.target)}"
        yield f"  {safe(sample.output.strip().rpartition(chr(10))[2])}"
        yield f"  {_replay(crash, sample, folder)}"


def _replay(crash: Crash, sample: samples.Sample, folder: pathlib.Path) -> str:
    file = os.path.relpath(folder / samples.FOLDER / sample.name)
    selection = replay_form(crash.example.replay_selection, sample.data)
    return f"fuzz replay {shlex.quote(file)} {selection}"
