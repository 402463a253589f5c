"""`fuzz corpus prune`: minimizes the corpus and shows that its coverage is unchanged."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from typing import TYPE_CHECKING

import click

from fuzzfarm.harness.commands.corpus import names
from fuzzfarm.harness.commands.options import completion, help_texts
from fuzzfarm.harness.commands.options.sandbox_option import consent, no_sandbox
from fuzzfarm.harness.support.home import Home, default_root, find_home

if TYPE_CHECKING:
    from fuzzfarm.harness.corpora.archive.pack import Key
    from fuzzfarm.harness.corpora.archive.prune import CoverageLoss, Pruned
    from fuzzfarm.harness.jobs.plan import Job
    from fuzzfarm.targets.discovery.registry import Registry


@click.command("prune")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option(
    "--force", is_flag=True, help="Prune even if coverage has fallen, as after deleting code."
)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_ARRAY)
@consent
@no_sandbox
def command(
    selections: tuple[str, ...], force: bool, home: pathlib.Path | None, as_json: bool
) -> None:
    """Remove corpus inputs that add no coverage.

    \b
    Examples:
      fuzz corpus prune       # prune the corpus of every check
      fuzz corpus prune resp  # prune that of one target

    Each SELECTION is TARGET[:CHECK][@SUBJECT], a path or a function, as for `fuzz run`. The
    selected subjects run all inputs again. The default is every subject that has used the corpus.

    An input is kept if any other subject needs it or has not measured it yet. A corpus with at most
    64 inputs is not pruned. Neither is one whose subject has lost over a tenth of the branches of
    its last seven runs, because nearly every input looks redundant on a broken commit.
    """
    from fuzzfarm.harness.corpora.archive.prune import prune

    store = find_home(home or default_root())
    done: list[Pruned] = []
    for key, jobs in _jobs(store, selections).items():
        pruned = prune(store, key, jobs, force=force)
        done.append(pruned)
        for loss in pruned.lost_coverage:
            click.echo(_loss_line(loss), err=True)
        if not (as_json or pruned.lost_coverage):
            click.echo("\n".join(_lines(pruned, jobs)))
    if as_json:
        click.echo(json.dumps([dataclasses.asdict(pruned) for pruned in done], indent=2))
    elif not done:
        click.echo("no selected corpus has more than 64 inputs: nothing was removed", err=True)


def _jobs(store: Home, selections: tuple[str, ...]) -> dict[Key, list[Job]]:
    """Return the jobs that will measure each corpus, and print the ones that are skipped."""
    from fuzzfarm.harness.corpora.archive import local_corpus
    from fuzzfarm.harness.corpora.archive.pack import Key
    from fuzzfarm.harness.corpora.corpora import reader_of
    from fuzzfarm.harness.corpora.corpus_claims import Claims
    from fuzzfarm.harness.jobs.plan import make_jobs
    from fuzzfarm.harness.workers.corpus.corpus_backlog import FEW
    from fuzzfarm.targets.discovery.own_code import selections_of, short_form
    from fuzzfarm.targets.discovery.registry import discover

    registry = discover()
    large = {key for key in local_corpus.keys(store) if len(local_corpus.files(store, key)) > FEW}
    targets = sorted({key.target for key in large} & registry.found.keys())
    texts = [one for text in selections for one in selections_of(text)] or [
        text for name in targets for text in _all_subjects(store, registry, name)
    ]
    jobs, missing = make_jobs(texts, registry, store, (), 1) if texts else ([], [])
    for line in missing if selections else ():
        click.echo(f"left out: {line}", err=True)
    found: dict[Key, list[Job]] = {}
    for job in jobs:
        key = Key(job.selected.found.name, job.corpus)
        known = Claims(local_corpus.claims(store, key)).path(reader_of(job)).exists()
        if key not in large or not (selections or known):
            continue
        if job.engine.measure is None:
            name = short_form(job.name)
            click.echo(f"left out: {name}: only checks that take bytes can be pruned", err=True)
            continue
        found.setdefault(key, []).append(job)
    return found


def _all_subjects(store: Home, registry: Registry, target: str) -> list[str]:
    """Return selections for every subject of a target that may have used the corpus."""
    from fuzzfarm.harness.corpora.archive.named_code import selections_in

    found = registry.found[target]
    if found.runs_named_code:
        return [item.name for item in selections_in(store, registry) if item.found is found]
    is_selectable = not all(subject.argument for subject in found.target.subjects.values())
    return [f"{target}:*@*"] if is_selectable else []


def _loss_line(loss: CoverageLoss) -> str:
    from fuzzfarm.targets.discovery.own_code import short_form

    return (
        f"{short_form(loss.job)}: not pruned, because branches fell from {loss.edges_before:,} to "
        f"{loss.edges:,}: fix the code, or add --force if you removed code on purpose"
    )


def _lines(pruned: Pruned, jobs: list[Job]) -> list[str]:
    name = names.of_corpus(pruned.target, pruned.check, (job.selected for job in jobs))
    return [
        f"{name}: {pruned.inputs_before:,} inputs "
        f"({pruned.bytes_before:,} bytes) before, {pruned.inputs:,} inputs ({pruned.size_bytes:,} "
        "bytes) now",
        *(
            f"  {names.of_subject(pruned.target, proof.subject)}: "
            f"{proof.features_before:,} coverage features before, "
            f"{proof.features:,} now, from {proof.needed:,} inputs"
            for proof in pruned.subjects
        ),
    ]
