"""A command's verbs: modules of a package, each imported only when it is used."""

from __future__ import annotations

import difflib
import importlib
import keyword
from collections.abc import Sequence
from typing import Any

import click


class Verbs(click.Group):
    """Takes the verb `list` from `<package>.list`, and a name that Python has already (`import`)
    from a module with `_` behind it. Rooms that the package does not know offer verbs by entry
    points."""

    def __init__(
        self, *args: Any, package: str, verbs: Sequence[str], offers: str = "", **settings: Any
    ) -> None:
        """`offers`: the group of entry points; none if empty."""
        usual = {"help_option_names": ["-h", "--help"]}  # the verbs take it from their group
        super().__init__(*args, context_settings=usual, **settings)
        self._package = package
        self._verbs = verbs
        self._offers = offers

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002 - click's signature
        """The verbs, in the order in which they are used; those of other rooms last."""
        return [*self._verbs, *sorted(self._offered().keys() - set(self._verbs))]

    def get_command(
        self,
        ctx: click.Context,  # noqa: ARG002 - click's signature
        cmd_name: str,
    ) -> click.Command | None:
        """The verb's command; None when there is no such verb."""
        if cmd_name not in self._verbs:
            item = self._offered().get(cmd_name)
            return None if item is None else item.load()
        name = f"{cmd_name}_" if keyword.iskeyword(cmd_name) else cmd_name
        command: click.Command = importlib.import_module(f"{self._package}.{name}").command
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """The verb that the words begin with; UsageError with those like it when it is not
        there."""
        name = args[0]
        if name.startswith("-") or ctx.resilient_parsing or self.get_command(ctx, name):
            return super().resolve_command(ctx, args)
        known = self.list_commands(ctx)
        near = difflib.get_close_matches(name, known, n=3)
        hint = f"did you mean {' or '.join(near)}?" if near else f"there are {', '.join(known)}."
        raise click.UsageError(f"there is no command {name!r}: {hint}", ctx)

    def _offered(self) -> dict[str, Any]:
        if not self._offers:
            return {}
        from importlib.metadata import entry_points

        return {item.name: item for item in entry_points(group=self._offers)}
