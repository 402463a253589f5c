"""Mode `plan`: list the project's nightly jobs as a matrix."""

from __future__ import annotations

import click

from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.action.action_inputs import ActionInputs
from fuzzfarm.reports.action.saved_corpus import restore_histories
from fuzzfarm.reports.nightly import commands
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.markup import fence


def plan(inputs: ActionInputs) -> tuple[str, str]:
    """Return the matrix as JSON, and the Markdown summary. Raise FarmError if there is no job."""
    try:
        given = commands.matrix.make_context("fuzz matrix", list(inputs.select)).params
    except click.UsageError as error:
        raise FarmError(
            f"invalid select input ({error.format_message()}): in mode plan, give the arguments "
            "of `fuzz matrix`"
        ) from None
    home = open_home(given["home"] or inputs.home)
    restore_histories(inputs.kept, home)
    jobs = commands.matrix_jobs(
        given["selections"], given["scale"], given["total_minutes"], home.root
    )
    listing = commands.listing(jobs)
    click.echo(listing, err=True)
    page = f"### fuzzfarm, plan: {counted(len(jobs), 'job')}\n\n{fence(listing)}\n"
    return commands.matrix_json(jobs), page
