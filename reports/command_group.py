"""The `reports` command, which builds reports from event logs and stored crashes."""

from __future__ import annotations

import dataclasses
import json
import pathlib
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import click

from fuzzfarm.harness.commands.options import help_texts
from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.crash_json import to_shown_json
from fuzzfarm.harness.crashes.store import DamagedCrash, crashes
from fuzzfarm.harness.events.events import CrashesGrouped
from fuzzfarm.harness.output.group_description import described
from fuzzfarm.harness.support.help_pages import GroupedCommands
from fuzzfarm.harness.support.home import Home, default_root, find_home, home_option, write_atomic
from fuzzfarm.reports.aliases import Aliases
from fuzzfarm.reports.changes import comparing
from fuzzfarm.reports.changes.records import Tonight
from fuzzfarm.reports.fold import LoggedRun
from fuzzfarm.reports.journals import read
from fuzzfarm.reports.markdown import markdown
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError

if TYPE_CHECKING:
    from fuzzfarm.reports.pages.page import Page


@click.group(name="reports", cls=GroupedCommands)
@click.version_option(package_name="fuzzfarm")
def reports() -> None:
    """Build reports about fuzzing runs and the crashes that they found.

    \b
    Examples:
      reports build  # print the latest run as Markdown
      reports serve  # watch the runs in a browser
    """


@reports.command("build")
@click.argument("run", required=False)
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option(
    "--format",
    "form",
    type=click.Choice(["markdown", "html", "json"]),
    default="markdown",
    show_default=True,
    help="Write the report in this format.",
)
@click.option("--output", type=pathlib.Path, help="Write to this file instead of stdout.")
@click.option("--public", is_flag=True, help="Leave possible security bugs out of the HTML report.")
def build(
    run: str | None, home: pathlib.Path | None, form: str, output: pathlib.Path | None, public: bool
) -> None:
    """Build a report about RUN, which is a run's name or a unique prefix of it.

    \b
    Examples:
      reports build                                     # print the latest run as Markdown
      reports build --format html --output report.html  # write a page about all runs

    Without RUN, a Markdown or JSON report covers the latest run, and an HTML report covers all runs
    in the state directory.
    """
    store = find_home(home or default_root())
    if form == "html":
        name = None if run is None else read(store, run).name
        text = _page(
            store, option="" if public else home_option(home), run=name, public=public
        ).whole()
    elif public:
        raise FarmError(f"--public does not work with --format {form}: use --format html")
    else:
        text = _of_run(store, run, form, home_option(home))
    data = text.encode("utf-8", "backslashreplace")
    if output is None:
        click.echo(data, nl=False)
        return
    try:
        write_atomic(output, data)
    except OSError as error:
        raise FarmError(
            f"--output {output} cannot be written: {error.strerror}; choose a file in an "
            "existing, writable folder"
        ) from error


@reports.command("serve")
@click.option("--home", type=pathlib.Path, metavar="DIR", help=help_texts.HOME)
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    default=8377,
    show_default=True,
    help="Listen on this port. Use 0 for any free port.",
)
@click.option(
    "--metrics-port",
    type=click.IntRange(1, 65535),
    help="Also serve Prometheus metrics on this loopback port.",
)
def serve(home: pathlib.Path | None, port: int, metrics_port: int | None) -> None:
    """Serve the HTML report on 127.0.0.1 until Ctrl-C. The page updates while runs are active.

    \b
    Examples:
      reports serve           # watch the runs in a browser
      reports serve --port 0  # use any free port
    """
    from fuzzfarm.reports.pages import live

    store = find_home(home or default_root())
    if metrics_port is not None:
        live.OfLatestRun(store).serve(metrics_port)
    try:
        server = live.Server(port, store, _page(store, option=home_option(home), live=True))
    except OSError as error:
        raise FarmError(
            f"cannot listen on --port {port}: {error.strerror}; use another port, or 0 for any"
        ) from error
    with server:
        click.echo(f"http://127.0.0.1:{server.server_port}/")
        server.serve_forever()


def _page(home: Home, **wanted: Any) -> Page:
    from fuzzfarm.reports.pages.facts import PageFacts
    from fuzzfarm.reports.pages.page import Page, PageOptions

    return Page(PageFacts(home), discover(), PageOptions(**wanted))


def _of_run(home: Home, name: str | None, form: str, option: str) -> str:
    run = read(home, name)
    stored: dict[str, Crash] = {}
    for item in crashes(home):
        if isinstance(item, DamagedCrash):
            run.problems.append(str(item))
        else:
            stored[item.id] = item
    run = Aliases(stored.values()).follow(run)
    found = [stored[crash] for crash in run.crashes if crash in stored]
    groups = [described(group) for group in groups_of(home, found)]
    if form == "json":
        return as_json(run, stored, groups)
    changes = None
    if run.compared is None and run.first_s is not None:  # `fuzz diff` compares with its base
        tonight = Tonight([run.name] if name else ())
        changes = comparing.latest(home, tonight, [*stored.values()])
    return markdown(run, stored, option, groups, changes)


def as_json(run: LoggedRun, stored: dict[str, Crash], groups: Sequence[CrashesGrouped] = ()) -> str:
    """Return a run as JSON. The field `stored` holds the stored records of the run's crashes."""
    record = {field.name: _plain(getattr(run, field.name)) for field in dataclasses.fields(run)}
    record["wall_s"] = run.wall_s
    record["stored"] = {
        crash: to_shown_json(stored[crash]) for crash in run.crashes if crash in stored
    }
    record["groups"] = [{"group": group.crashes[0], **group._asdict()} for group in groups]
    return json.dumps(record, indent=1) + "\n"


def _plain(value: Any) -> Any:
    """Convert a value to JSON types. Dataclasses and events become dictionaries."""
    if dataclasses.is_dataclass(value):
        return {
            field.name: _plain(getattr(value, field.name)) for field in dataclasses.fields(value)
        }
    if isinstance(value, tuple) and hasattr(value, "_asdict"):
        return _plain(value._asdict())
    if isinstance(value, dict):
        return {key: _plain(item) for key, item in value.items()}
    return [_plain(item) for item in value] if isinstance(value, list | tuple) else value
