"""`fuzz init`: shows what the project has to fuzz, and writes the workflow that fuzzes it."""

from __future__ import annotations

import contextlib
import os
import pathlib
import shlex
from collections.abc import Sequence
from typing import Final

import click

from fuzzfarm.harness.changes.linked_files import IN_LFS
from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.planning.planning import selected
from fuzzfarm.harness.support.home import DEFAULT
from fuzzfarm.harness.support.subcommands import python_option
from fuzzfarm.reports.nightly.commands import matrix_jobs
from fuzzfarm.reports.workflows import address, missing_steps, programs, skill, templates
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.requirements import PROGRAM
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.frontends import tested_code
from fuzzfarm.targets.frontends.cluster import describing as clusters
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError, MissingExtraError
from fuzzfarm.targets.support.user_code import project_root

WORKFLOW: Final = pathlib.Path(".github", "workflows", "fuzz.yml")
IGNORE: Final = pathlib.Path(".gitignore")
_NAMESPACES: Final = "sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0"
_FIXED_SELECTION: Final = (
    "the workflow fuzzes only this selection, and does not compare pull requests with their base: "
    "remove `select` from it to cover the whole project"
)


@click.command("init")
@click.argument(
    "selections", nargs=-1, metavar="[SELECTION...]", shell_complete=completion.selections
)
@click.option("--matrix", "is_matrix", is_flag=True, help="Give each nightly job its own machine.")
@click.option(
    "--action",
    metavar="OWNER/NAME@COMMIT",
    help="Use the action at this address (default: where fuzzfarm was installed from).",
)
@click.option(
    "--skill",
    "skill_folder",
    is_flag=False,
    flag_value=skill.FOLDER,
    metavar="[DIR]",
    help=f"Write the skill for coding agents to DIR (default: {skill.FOLDER}), and no workflow.",
)
@click.option("--print", "prints", is_flag=True, help="Print the file instead of writing it.")
@python_option
def command(
    selections: tuple[str, ...],
    is_matrix: bool,
    action: str | None,
    skill_folder: str | None,
    prints: bool,
) -> None:
    """Write a GitHub workflow for nightly runs and pull requests.

    \b
    Examples:
      fuzz init           # fuzz the whole project in one job
      fuzz init --matrix  # use one job for each target
      fuzz init --skill   # teach your coding agent to find and fix bugs

    Shows what there is to fuzz, writes .github/workflows/fuzz.yml, and adds the state directory to
    .gitignore. Each SELECTION is as for `fuzz run`. Unsaved subjects are tried in the
    sandbox, as by `fuzz suggest`, and proposed if they run.

    Nothing is overwritten. Exits with code 2 if a different file has that name.
    """
    if skill_folder is None:
        _workflow(selections, action, is_matrix=is_matrix, prints=prints)
    elif selections or is_matrix or action:
        raise FarmError("--skill writes no workflow: run fuzz init again for the other arguments")
    elif prints:
        click.echo(skill.text(), nl=False)
    elif skill_folder == skill.FOLDER:
        click.echo(skill.install(pathlib.Path(os.path.relpath(project_root()), skill.FOLDER)))
    else:
        click.echo(skill.install(pathlib.Path(skill_folder)))


def _workflow(
    selections: tuple[str, ...], action: str | None, *, is_matrix: bool, prints: bool
) -> None:
    root = _repository()
    lines, items = _jobs(selections, is_matrix=is_matrix)
    heading = "found to fuzz, in a job each:" if is_matrix else "found to fuzz:"
    click.echo("\n  ".join([heading, *lines]), err=prints)
    for line in (*_tested_code(items), *missing_steps.lines()):
        click.echo(line, err=prints)
    if selections:
        click.echo(_FIXED_SELECTION, err=prints)
    action = address.installed(root) if action is None else address.checked(action)
    if address.is_placeholder(action):
        click.echo(
            f"warning: {action} is a placeholder, so the workflow cannot run yet: replace it there "
            "with the repository that hosts fuzzfarm and a full commit hash",
            err=True,
        )
    setup = []
    if any(clusters.entry_of(item.subject) for item in items):
        setup.append(templates.Step(_NAMESPACES))
    setup += programs.steps(programs.among(items), root)
    text = templates.workflow(
        action, selections, setup, is_matrix=is_matrix, checkout=_checkout_inputs(root)
    )
    if prints:
        click.echo(text, nl=False)
        return
    try:
        written = [path for path in (_write_workflow(text), _ignore_state()) if path]
        _advise(items, action, root)
    except OSError as error:
        raise FarmError(
            f"{error.filename} cannot be written: {error.strerror}; correct that, or use --print"
        ) from error
    if written:
        files = shlex.join(map(str, written))
        click.echo(f"next: git add {files} && git commit -m 'Fuzz in CI' {files}")


def _checkout_inputs(root: pathlib.Path) -> list[str]:
    """Return the inputs without which actions/checkout would leave some of the project out."""
    found = []
    if git.output_or_empty(root, "ls-files", "--", IN_LFS):
        found.append("lfs: true")
    if git.output_or_empty(root, "ls-files", "--", ".gitmodules"):
        found.append("submodules: recursive")
    return found


def _repository() -> pathlib.Path:
    """Return the working directory. Raise FarmError unless it is where the action will run."""
    here = pathlib.Path.cwd().resolve()
    top = git.output_or_empty(here, "rev-parse", "--show-toplevel").rstrip("\n")
    root = pathlib.Path(top) if top else project_root()
    if root.resolve() != here:
        raise FarmError(f"the workflow runs in the repository's root: run fuzz init in {root}")
    return here


def _jobs(selections: tuple[str, ...], *, is_matrix: bool) -> tuple[list[str], list[Selected]]:
    """Return what the workflow will fuzz, as lines and as checks. Raise FarmError if nothing."""
    if is_matrix:
        jobs = matrix_jobs(selections)
        lines = [job.text for job in jobs]
        texts = selected(tuple(text for job in jobs for text in job.select), ())
    else:
        texts = selected(selections, ())
        lines = list(dict.fromkeys(map(short_form, texts)))
    items = []
    registry = discover()
    for text in texts:
        with contextlib.suppress(MissingExtraError):  # the action installs it
            items += select([text], registry)
    return lines, items


def _tested_code(items: Sequence[Selected]) -> list[str]:
    """Return the lines about whose code is tested, and about each target that skips the project."""
    lines = tested_code.lines(items, "the workflow tests")
    if tested_code.is_projects(items):
        for name in dict.fromkeys(item.found.name for item in items):
            of_target = [item for item in items if item.found.name == name]
            if not tested_code.is_projects(of_target):
                lines += tested_code.lines(of_target, f"{name} tests")[:1]
    return lines


def _write_workflow(text: str) -> pathlib.Path | None:
    """Write the workflow and return its path, or return None if it is already there."""
    if WORKFLOW.is_file() and WORKFLOW.read_text("utf-8-sig", errors="replace") == text:
        click.echo(f"{WORKFLOW} is up to date")
        return None
    if os.path.lexists(WORKFLOW):
        raise FarmError(
            f"{WORKFLOW} exists, so nothing was written: remove it, or add --print to see the "
            "new workflow"
        )
    WORKFLOW.parent.mkdir(parents=True, exist_ok=True)
    with WORKFLOW.open("x", encoding="utf-8") as file:
        file.write(text)
    click.echo(f"wrote {WORKFLOW}")
    return WORKFLOW


def _ignore_state() -> pathlib.Path | None:
    """Add the state directory to `.gitignore` and return its path, or None if it is listed."""
    content = IGNORE.read_bytes() if IGNORE.exists() else b""
    lines = content.decode("utf-8-sig", "replace").splitlines()
    if any(line.rstrip().removeprefix("**").strip("/") == DEFAULT for line in lines):
        return None
    newline = b"\r\n" if b"\r\n" in content else b"\n"
    with IGNORE.open("ab") as file:
        if content and not content.endswith(b"\n"):
            file.write(newline)
        file.write(f"{DEFAULT}/".encode() + newline)
    click.echo(f"added {DEFAULT}/ to {IGNORE}")
    return IGNORE


def _advise(items: Sequence[Selected], action: str, root: pathlib.Path) -> None:
    """Print what the user has to check before the first run."""
    requirements = {text for item in items for text in item.subject.requires}
    tools = {text.removeprefix(PROGRAM) for text in requirements if text.startswith(PROGRAM)}
    own_programs = programs.among(items)
    tools.update(programs.tools(own_programs))
    if tools:
        click.echo(f"if the runner lacks {', '.join(sorted(tools))}, add a step that installs it")
    for line in programs.advice(own_programs, root):
        click.echo(line)
    if not action.startswith("./"):
        click.echo(
            f"if {action.partition('@')[0]} is private, only private repositories can use it, once "
            "it grants access under Settings, Actions, General"
        )
    if git.output_or_empty(pathlib.Path.cwd(), "status", "--porcelain", "--", "pyproject.toml"):
        click.echo("commit pyproject.toml too, because the workflow reads its settings from there")
    uses = f"uses: {action.partition('@')[0]}".encode()
    for path in sorted(WORKFLOW.parent.glob("*.y*ml")):
        if path != WORKFLOW and path.is_file() and uses in path.read_bytes():
            click.echo(f"{path} uses the action too: remove it, unless you want both")
