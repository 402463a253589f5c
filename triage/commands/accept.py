"""`triage accept`: marks a crash as known and tolerated."""

from __future__ import annotations

import dataclasses
import pathlib

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.crashes import input_records, regressions
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import Accepted, Rulings
from fuzzfarm.harness.home import default_root, open_home
from fuzzfarm.harness.jobs.replay_cases import target_of
from fuzzfarm.targets.discovery.registry import Found, Registry, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.decisions import decide, keep_input, without
from fuzzfarm.triage.github import sensitive
from fuzzfarm.triage.text import safe


@click.command("accept")
@click.argument("crash_id", metavar="CRASH-ID", shell_complete=completion.crashes)
@click.option(
    "--reason", help="Record why the crash is tolerated. Required unless --undo is given."
)
@click.option(
    "--upstream", default="", metavar="URL", help="Record the URL of the upstream bug report."
)
@click.option(
    "--private",
    is_flag=True,
    help="Store only the crash ID and the reason, without the crash's title and input.",
)
@click.option("--undo", is_flag=True, help="Withdraw the acceptance.")
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
def command(
    crash_id: str,
    reason: str | None,
    upstream: str,
    private: bool,
    undo: bool,
    home: pathlib.Path | None,
) -> None:
    """Mark a crash as known and tolerated.

    \b
    Examples:
      triage accept crash-123 --reason "fixed upstream"  # stop failing runs for it
      triage accept crash-123 --undo                     # fail for it again

    The decision and the crash's input are stored in the repository.

    An accepted crash is still counted, but it does not make a run exit with code 1 and is not
    filed. Runs replay its input first, and report when it stops failing.
    """
    store = open_home(home or default_root())
    crash = crashes.load(store, crash_id)
    registry = discover()
    found = target_of(crash, registry)
    if undo:
        path, _ = decide(store, found, lambda decided: without(decided, crash, "accepted"))
        click.echo(f"{crash.id}  no longer accepted; updated {safe(str(path))}")
        _withdraw_input(found, crash, registry)
        return
    if not (reason or "").strip():
        raise FarmError(f"a reason is required: triage accept {crash.id} --reason 'TEXT'")
    title = "private crash" if private else crash.title
    accepted = Accepted(crash.id, crash.package, title, str(reason).strip(), upstream)

    def accept(decided: Rulings) -> Rulings:
        names = {crash.id, *crash.aliases}
        others = tuple(item for item in decided.accepted if item.crash not in names)
        return dataclasses.replace(decided, accepted=(*others, accepted))

    check = regressions.folder_for(crash, registry)
    path, _ = decide(store, found, accept)
    if crash.example.has_secret:
        click.echo(
            f"{crash.id}  the input contains a secret, so it is not stored in the repository",
            err=True,
        )
    elif private:
        for copy in regressions.copies_of(found, check, crash):
            if regressions.crash_of(copy.name) == crash.id:
                regressions.remove(copy)
    else:
        if problem := regressions.git_problem(keep_input(found, check, crash, is_accepted=True)):
            click.echo(f"{crash.id}  {safe(problem)}", err=True)
        if why := sensitive.reason(crash, registry):
            click.echo(
                f"{crash.id}  may be a security bug ({safe(why)}); before you commit to a public "
                "repository, repeat the command with --private to remove its title and input",
                err=True,
            )
    click.echo(f"{crash.id}  accepted; updated {safe(str(path))}")


def _withdraw_input(found: Found, crash: Crash, registry: Registry) -> None:
    """Remove the input that the acceptance stored, and name any that stays."""
    try:
        folder = regressions.folder_for(crash, registry)
    except FarmError:  # the code is gone, but its input must still be found
        folder = crash.checks[0]
    copies = regressions.copies_of(found, folder, crash)
    own = [path for path in copies if input_records.read(path).is_from_accept]
    for path in copies:
        if path in own:
            regressions.remove(path)
            click.echo(f"{crash.id}  removed {safe(str(path))}")
        else:
            click.echo(
                f"{crash.id}  {safe(str(path))} stays as a regression input; delete it if runs "
                "should not replay it"
            )
