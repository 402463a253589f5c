"""A click group whose subcommands are modules that are imported only when they are used."""

from __future__ import annotations

import difflib
import importlib
import keyword
from collections.abc import Sequence
from typing import Any

import click

from fuzzfarm.harness.support.help_pages import GroupedCommands

python_option = click.option(
    "--python",
    metavar="PATH",
    expose_value=False,
    help="Run the project's code in this interpreter or environment. The default is the active "
    "virtual environment, or else .venv.",
)
"""Shows `--python` in a command's help. `project_python` takes it before click sees it."""


class Verbs(GroupedCommands):
    """A group that loads the subcommand `list` from the module `<package>.list`.

    For a Python keyword such as `import`, the module name ends in `_`. A hyphen becomes `_` too.
    Other packages can add subcommands through entry points.
    """

    def __init__(
        self,
        *args: Any,
        package: str,
        verbs: Sequence[str],
        offers: str = "",
        **settings: Any,
    ) -> None:
        """Create the group. `offers` is the entry-point group of further subcommands, or ""."""
        super().__init__(*args, **settings)
        self._package = package
        self._verbs = verbs
        self._offers = offers

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002 - click's signature
        """Return the subcommand names in workflow order, followed by those from entry points."""
        return [*self._verbs, *sorted(self._offered().keys() - set(self._verbs))]

    def get_command(
        self,
        ctx: click.Context,  # noqa: ARG002 - click's signature
        cmd_name: str,
    ) -> click.Command | None:
        """Import and return the subcommand, or return None if it does not exist."""
        if cmd_name not in self._verbs:
            item = self._offered().get(cmd_name)
            return None if item is None else item.load()
        name = f"{cmd_name}_" if keyword.iskeyword(cmd_name) else cmd_name.replace("-", "_")
        command: click.Command = importlib.import_module(f"{self._package}.{name}").command
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Resolve the subcommand in `args`. Raise UsageError with suggestions if it is unknown."""
        name = args[0]
        if name.startswith("-") or ctx.resilient_parsing or self.get_command(ctx, name):
            return super().resolve_command(ctx, args)
        known = self.list_commands(ctx)
        near = difflib.get_close_matches(name, known, n=3)
        hint = (
            f"did you mean {' or '.join(near)}?"
            if near
            else f"the commands are {', '.join(known)}."
        )
        raise click.UsageError(f"there is no command {name!r}: {hint}", ctx)

    def _offered(self) -> dict[str, Any]:
        if not self._offers:
            return {}
        from importlib.metadata import entry_points

        return {item.name: item for item in entry_points(group=self._offers)}
