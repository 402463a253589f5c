"""`fuzz doctor`: checks the prerequisites on this machine and suggests fixes."""

from __future__ import annotations

import json
import pathlib

import click

from fuzzfarm.harness.commands import help_texts


@click.command("doctor")
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option("--json", "as_json", is_flag=True, help=help_texts.JSON_ARRAY)
@click.pass_context
def command(context: click.Context, home: pathlib.Path | None, as_json: bool) -> None:
    """Check that this machine has everything a run needs.

    The checks cover Python, atheris, uv, cores, memory, the state directory, the sandbox, the
    toolchains for C, Rust and Go, the requirements of each subject, and whether the project's
    servers are instrumented. The last lines are the flags that build a server with coverage.

    Exits with code 3 if something is missing that the built-in targets need for their default
    subjects. With FUZZ_REQUIRE=all, exits with code 3 if anything is missing.
    """
    import dataclasses
    import os

    from fuzzfarm.harness import doctor
    from fuzzfarm.harness.home import default_root
    from fuzzfarm.targets.discovery import registry, requirements

    findings = doctor.examine(home or default_root(), registry.discover())
    if as_json:
        click.echo(json.dumps([dataclasses.asdict(item) for item in findings], indent=2))
    else:
        width = max(len(item.what) for item in findings)
        for item in findings:
            remedy = f": {item.remedy}" if item.remedy else ""
            line = f"{item.state:7}  {item.what:{width}}  {item.detail}{remedy}"
            click.echo(line.rstrip())
    everything = os.environ.get(requirements.EVERYTHING) == "all"
    if any(item.state != "ok" and (item.required or everything) for item in findings):
        context.exit(3)
