"""`triage show`: prints everything that is stored about one crash."""

from __future__ import annotations

import json
import pathlib
from collections.abc import Iterator

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.crashes.crash import AS, Crash, to_json
from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.home import default_root, find_home
from fuzzfarm.targets.cluster import evidence
from fuzzfarm.targets.discovery.own_code import named_in, short_form
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.triage import finding, plain_atheris, plain_native
from fuzzfarm.triage.crash_entry import entries
from fuzzfarm.triage.text import hex_dump, literal, moment, replay_command, safe


@click.command("show")
@click.argument("crash_id", metavar="CRASH-ID", shell_complete=completion.crashes)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(crash_id: str, home: pathlib.Path | None, as_json: bool) -> None:
    """Show a crash's explanation, history, stack and input.

    CRASH-ID may be any unique prefix of the ID.
    """
    store = find_home(home or default_root())
    crash = load(store, crash_id)
    if as_json:
        record = to_json(crash)
        record["input"] = crash.example.shown.hex()
        record["trace"] = crash.example.failure.text
        record["folder"] = str(store.crash(crash.id))
        click.echo(json.dumps(record, indent=1))
        return
    for text in _lines(crash, store.crash(crash.id), home):
        click.echo(text)


def _lines(crash: Crash, folder: pathlib.Path, home: pathlib.Path | None) -> Iterator[str]:
    example = crash.example
    original = example.original_bytes
    before = "" if original is None else f" (minimized from {original})"
    tried = f", failed in {crash.reproduced} replays" if crash.reproduced else ""
    (entry,) = entries([crash], discover())
    accepted = entry.accepted
    runs = {run.partition(AS)[0] for run in crash.runs}
    yield f"{crash.id}  {safe(crash.title)}"
    yield ""
    yield from finding.explanation(entry, pathlib.Path.cwd())
    yield ""
    facts = {
        "kind": crash.kind,
        "state": f"{crash.state}{tried}",
        "accepted": f"{accepted.reason} {accepted.upstream}".strip() if accepted else "",
        "aliases": ", ".join(crash.aliases),
        "fuzzed": short_form(example.selection) if named_in(example.selection)[0] else "",
        "target": crash.target,
        "checks": ", ".join(crash.checks),
        "subjects": ", ".join(crash.subjects),
        "package": f"{crash.package} {', '.join(crash.versions)}".strip(),
        "failed on": example.selection,
        "with": ", ".join(example.requirements),
        "seen": f"{crash.count} times in {len(runs)} runs",
        "first seen": moment(crash.first_s),
        "last seen": moment(crash.last_s),
        "issues": ", ".join(issue.url for issue in crash.issues.values()),
        "fingerprint": crash.fingerprint,
        "input": f"{example.size_bytes} bytes{before}, sha256 {example.sha256}",
        "folder": str(folder),
        "replay": replay_command(crash, home),
        "with atheris": plain_atheris.command(crash, folder / "input", pathlib.Path.cwd()),
        "directly": plain_native.command(crash, folder / "input", pathlib.Path.cwd()),
    }
    for name, value in facts.items():
        if value:
            yield f"{name:<12} {safe(value)}"
    yield ""
    yield "evidence" if evidence.sections(example.failure.text) else "stack"
    yield from (
        f"  {safe(text, keep=chr(9))}" for text in finding.stack(example.failure).splitlines()
    )
    if evidence.sections(example.failure.text):  # the input is the schedule above
        return
    yield ""
    yield "input, with its secrets masked" if example.has_secret else "input"
    yield from (f"  {text}" for text in hex_dump(example.shown))
    yield f"  {literal(example.shown)}"
