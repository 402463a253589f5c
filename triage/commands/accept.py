"""`triage accept`: marks a crash as known and tolerated."""

from __future__ import annotations

import dataclasses
import pathlib
from typing import Any

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.crashes import regressions, rulings
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import Accepted
from fuzzfarm.harness.jobs.replay_cases import target_of
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.harness.support.home import Home, default_root, open_home
from fuzzfarm.targets.discovery.registry import Found, Registry, discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage import acceptances
from fuzzfarm.triage.decisions import decide, keep_input
from fuzzfarm.triage.github import sensitive
from fuzzfarm.triage.text import safe


@dataclasses.dataclass(frozen=True, slots=True)
class _Terms:
    """The options that describe an acceptance."""

    reason: str | None
    upstream: str
    private: bool
    group: bool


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
@click.option(
    "--group",
    is_flag=True,
    help="Accept every crash that is in its group at this time.",
)
@click.option("--undo", is_flag=True, help="Withdraw the acceptance.")
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
def command(crash_id: str, undo: bool, home: pathlib.Path | None, **options: Any) -> None:
    """Mark a crash as known and tolerated.

    \b
    Examples:
      triage accept crash-123 --reason "fixed upstream"  # stop failing runs for it
      triage accept crash-123 --group --reason "later"   # nor for the rest of its group
      triage accept crash-123 --undo                     # fail for it again

    The decision and the crash's input are stored in the repository.

    An accepted crash is still counted, but it does not make a run exit with code 1 and is not
    filed. Runs replay its input first, and report when it stops failing.

    A later crash needs its own decision, even if it joins an accepted group.
    """
    store = open_home(home or default_root())
    crash = crashes.load(store, crash_id)
    registry = discover()
    found = target_of(crash, registry)
    terms = _Terms(**options)
    if undo:
        _undo(store, found, crash, registry, whole_group=terms.group)
    else:
        _accept(store, found, crash, registry, terms)


def _accept(home: Home, found: Found, crash: Crash, registry: Registry, terms: _Terms) -> None:
    reason = (terms.reason or "").strip()
    if not reason:
        option = " --group" if terms.group else ""
        raise FarmError(f"a reason is required: triage accept {crash.id}{option} --reason 'TEXT'")
    decided = rulings.read(rulings.place(found))
    group = acceptances.group_members(home, crash, acceptances.neighbours(home, crash), decided)
    members = group if terms.group else [crash]
    folders = {member.id: regressions.folder_for(member, registry) for member in members}
    for member in members:
        title = "private crash" if terms.private else member.title
        accepted = Accepted(member.id, member.package, title, reason, terms.upstream)
        decided = acceptances.added(decided, member, accepted, crash.id if terms.group else "")
        if not terms.private:
            decided = acceptances.with_subjects(decided, member)
    path, _ = decide(home, found, lambda _: decided)
    for member in members:
        _store_input(found, folders[member.id], member, registry, private=terms.private)
    click.echo(f"{crash.id}  accepted; updated {safe(str(path))}")
    if terms.group:
        for member in members[1:]:
            click.echo(f"{member.id}  accepted with it: {safe(member.title)}")
    elif left := sum(not decided.acceptance(member) for member in group):
        more = counted(left, "more crash", "es")
        click.echo(f"{crash.id}  its group has {more}; add --group to accept all", err=True)


def _store_input(
    found: Found, check: str, crash: Crash, registry: Registry, *, private: bool
) -> None:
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


def _undo(home: Home, found: Found, crash: Crash, registry: Registry, *, whole_group: bool) -> None:
    before = rulings.read(rulings.place(found))
    own = {crash.id, *crash.aliases, rulings.whole(crash).id}
    # Runs advise withdrawing each fixed crash, which must leave the rest of its group accepted.
    is_named = crash.is_open and any(member.group in own for member in before.accepted_members)
    members = acceptances.accepted_with(crash, before) if whole_group or is_named else []
    decided = acceptances.withdrawn(before, {*own, *members})
    if decided == before:
        raise FarmError(f"{crash.id} was not accepted: nothing to undo")
    path, _ = decide(home, found, lambda _: decided)
    click.echo(f"{crash.id}  no longer accepted; updated {safe(str(path))}")
    for name in sorted(set(members) - own):
        click.echo(f"{name}  withdrawn with its group")
    # Go keeps the inputs of each test in a folder of its own, which only a stored crash shows.
    others = [other for other in acceptances.neighbours(home, crash) if other.id in members]
    unstored = set(members) - {other.id for other in others}
    lines = [*acceptances.remove_inputs(found, crash, registry, unstored)]
    for other in others:
        lines += acceptances.remove_inputs(found, other, registry)
    for line in lines:
        click.echo(line)
