"""`triage accept`: marks a crash as known and tolerated."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Sequence
from typing import Any

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.crashes import regressions, rulings
from fuzzfarm.harness.crashes import store as crashes
from fuzzfarm.harness.crashes.cause_groups.acceptance import acceptance_of
from fuzzfarm.harness.crashes.cause_groups.causes import causes_of, evidence_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.rulings import Accepted, AcceptedCause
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
    help="Accept the crash's whole group, and later crashes with strong evidence of its cause.",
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
      triage accept crash-123 --group --reason "later"   # nor for others with its cause
      triage accept crash-123 --undo                     # fail for it again

    The decision and the crash's input are stored in the repository.

    An accepted crash is still counted, but it does not make a run exit with code 1 and is not
    filed. Runs replay its input first, and report when it stops failing.

    An accepted group never covers a later crash that is more severe or may be a security bug.
    `triage split` takes a crash out of the group.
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
    decided = before = rulings.read(rulings.place(found))
    others = acceptances.neighbours(home, crash)
    group = acceptances.group_members(home, crash, others, before)
    members = [crash]
    causes = {}
    if terms.group:
        members = group
        causes = {cause.crash: cause for cause in causes_of(group, crash.id, found)}
    folders = {member.id: regressions.folder_for(member, registry) for member in members}
    for member in members:
        title = "private crash" if terms.private else member.title
        accepted = Accepted(member.id, member.package, title, reason, terms.upstream)
        decided = acceptances.added(decided, member, accepted, causes.get(member.id))
        if not terms.private:
            decided = acceptances.with_subjects(decided, member)
    path, _ = decide(home, found, lambda _: decided)
    for member in members:
        _store_input(found, folders[member.id], member, registry, private=terms.private)
    click.echo(f"{crash.id}  accepted; updated {safe(str(path))}")
    if terms.group:
        for other in others:
            if acceptance_of(other, decided) and not acceptance_of(other, before):
                click.echo(f"{other.id}  accepted with it: {safe(other.title)}")
        click.echo(_reach(members, [*causes.values()]))
    elif left := sum(not acceptance_of(member, decided) for member in group):
        more = counted(left, "more crash", "es")
        click.echo(f"{crash.id}  its group has {more}; add --group to accept all", err=True)


def _reach(members: Sequence[Crash], causes: Sequence[AcceptedCause]) -> str:
    """Describe the later crashes that the acceptance of a group covers."""
    clues = {
        basis.description
        for member, cause in zip(members, causes, strict=True)
        for digest, basis in evidence_of(member).items()
        if digest in cause.evidence
    }
    if not clues:
        return "no later crash is covered: the group lacks strong evidence, or may be sensitive"
    return f"later crashes are covered if they have {' or '.join(sorted(clues))}"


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
    is_named = crash.is_open and any(cause.group in own for cause in before.accepted_causes)
    members = acceptances.accepted_with(crash, before) if whole_group or is_named else []
    decided = acceptances.withdrawn(before, {*own, *members})
    if not members and acceptance_of(crash, decided):
        raise FarmError(
            f"{crash.id} is accepted with its group: add --group to withdraw all of it, or take "
            f"the crash out with `triage split {crash.id}`"
        )
    if decided == before:
        raise FarmError(f"{crash.id} was not accepted: nothing to undo")
    path, _ = decide(home, found, lambda _: decided)
    still = acceptance_of(crash, decided)
    status = f"still accepted: {safe(still.reason)}" if still else "no longer accepted"
    click.echo(f"{crash.id}  {status}; updated {safe(str(path))}")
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
