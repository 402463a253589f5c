"""`fuzz instrument`: builds a package's C extensions with coverage and AddressSanitizer."""

from __future__ import annotations

import pathlib

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.support.subcommands import python_option
from fuzzfarm.targets.support.platform import require_linux


@click.command("instrument")
@click.argument("packages", nargs=-1, metavar="[PATH-OR-REQUIREMENT]...")
@click.option("--remove", is_flag=True, help="Delete the builds of the named packages.")
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@python_option
def command(packages: tuple[str, ...], remove: bool, home: pathlib.Path | None) -> None:
    """Build a package's C extensions with coverage and AddressSanitizer.

    \b
    Examples:
      fuzz instrument .               # build this project's extensions
      fuzz instrument hiredis==2.0.0  # build those of a release

    Name a source folder, a source archive, or a requirement such as hiredis==2.0.0. A name alone
    means the installed version. Without an argument, list the instrumented packages.

    The build needs clang and runs the package's own build script. The result goes to the state
    directory, and your environment is not changed. Runs and triage use it from then on, and build
    a folder again when its sources have changed.
    """
    require_linux("fuzz instrument")
    from fuzzfarm.harness.jobs import instrumented_packages
    from fuzzfarm.harness.support.home import Home, default_root, open_home

    if remove and not packages:
        raise click.UsageError("--remove needs the name of a package")
    root = home or default_root()
    state = open_home(root) if packages and not remove else Home(root)
    if remove:
        for package in packages:
            instrumented_packages.remove(package, state)
            click.echo(f"removed the instrumented builds of {package}")
        return
    records = [instrumented_packages.instrument(given, state) for given in packages]
    for record in records or instrumented_packages.records(state):
        origin = f" from {record.path}" if record.path else ""
        click.echo(
            f"{record.package} {record.version}{origin}: {state.instrumented / record.build}"
        )
    for record in records:
        click.echo(
            f"runs and triage use this build of {record.package}, and your environment is "
            f"unchanged; undo with fuzz instrument --remove {record.package}",
            err=True,
        )
