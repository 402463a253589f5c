"""`fuzz doctor`: checks what the project needs on this machine, and suggests fixes."""

from __future__ import annotations

import json
import pathlib

import click

from fuzzfarm.harness.commands.options import help_texts


@click.command("doctor")
@click.option(
    "--all",
    "everything",
    is_flag=True,
    help="Also list what this project does not use: all toolchains, the subjects of the built-in "
    "targets, and the flags that build a server with coverage.",
)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=f"{help_texts.JSON_ARRAY} Implies --all.")
@click.pass_context
def command(
    context: click.Context, everything: bool, home: pathlib.Path | None, as_json: bool
) -> None:
    """Check that this machine has everything that this project needs.

    \b
    Examples:
      fuzz doctor        # check what this project needs
      fuzz doctor --all  # also check every optional tool

    The checks cover Python, the libraries that fuzzfarm builds on, uv, cores, memory, the state
    directory and the sandbox. Then they cover the project: its settings, the imports of its
    targets, harnesses, functions and Hypothesis tests, the toolchains of its native targets, and
    the commands of its servers and clusters.

    Exits with code 3 if something that the project needs is missing or broken. FUZZ_REQUIRE=all
    implies --all, and exits with code 3 if anything is missing.
    """
    import dataclasses
    import os

    from fuzzfarm.harness.commands.doctor.examination import examine
    from fuzzfarm.harness.support.home import default_root
    from fuzzfarm.targets.discovery import registry, requirements
    from fuzzfarm.targets.support.escaping import for_terminal

    is_strict = os.environ.get(requirements.EVERYTHING) == "all"
    everything = everything or as_json or is_strict
    findings = examine(home or default_root(), registry.discover(), everything=everything)
    lacking = [item for item in findings if item.state != "ok" and (item.required or is_strict)]
    if as_json:
        click.echo(json.dumps([dataclasses.asdict(item) for item in findings], indent=2))
    else:
        findings = [dataclasses.replace(item, what=_shown(item.what)) for item in findings]
        # The long name of a broken harness must not push all other lines off the screen.
        width = max(len(item.what) for item in findings if everything or item.state == "ok")
        for item in findings:
            remedy = f": {item.remedy}" if item.remedy else ""
            line = f"{item.state:7}  {item.what:{width}}  {item.detail}{remedy}"
            click.echo(for_terminal(line.rstrip()))
    if not everything:
        names = ", ".join(dict.fromkeys(item.what for item in lacking))
        limited = ", ".join(dict.fromkeys(item.what for item in findings if item.state == "broken"))
        if names:
            verdict = f"Fix before a run: {names}."
        elif limited:
            verdict = f"A run works, but finds more once you fix: {limited}."
        else:
            verdict = "This project has all that it needs."
        click.echo(f"\n{for_terminal(verdict)} `fuzz doctor --all` lists the rest.")
    if lacking:
        context.exit(3)


def _shown(what: str) -> str:
    """Return the label of a line. The user's own code is shown as they type it."""
    from fuzzfarm.targets.discovery.own_code import short_form
    from fuzzfarm.targets.discovery.registry import discover
    from fuzzfarm.targets.toolkit import front_ends

    target, _, name = what.partition("@")
    if not front_ends.named(target).is_internal:
        return what
    subject = discover(names=[target]).found[target].target.subjects.get(name)
    return f"{target} ({short_form(f'{what}://{subject.argument}')})" if subject else what
