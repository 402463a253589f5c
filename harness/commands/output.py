"""The outputs that `fuzz run` and `fuzz gate` share: the console, JSON lines and JUnit XML."""

from __future__ import annotations

import pathlib
from collections.abc import Callable
from typing import TYPE_CHECKING

import click

from fuzzfarm.harness.output.listeners import Sink

if TYPE_CHECKING:
    from fuzzfarm.harness.events.events import Envelope


def sinks(
    as_json: bool,
    junit: pathlib.Path | None,
    console: Callable[[], Sink] | None = None,
    *,
    is_gate: bool = False,
) -> list[Callable[[], Sink]]:
    """Return the factories of the requested sinks. `console` replaces the usual console."""
    makers: list[Callable[[], Sink]] = [_JsonLines if as_json else console or run_console]
    return makers if junit is None else [*makers, lambda: _junit(junit, is_gate=is_gate)]


def _junit(path: pathlib.Path, *, is_gate: bool) -> Sink:
    from fuzzfarm.harness.output.junit import Junit

    return Junit(path, is_gate=is_gate)


def run_console(*, is_verbose: bool = False, every_crash: bool = False) -> Sink:
    """Return the console of `fuzz run`. With `every_crash`, its summary has no groups."""
    from fuzzfarm.harness.output.console import Console
    from fuzzfarm.harness.output.findings import SummaryLayout

    return Console(SummaryLayout(is_verbose, every_crash))


class _JsonLines:
    def receive(self, envelope: Envelope) -> None:
        """Print one event."""
        from fuzzfarm.harness.events.events import to_json

        click.echo(to_json(envelope))
