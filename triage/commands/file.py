"""`triage file`: keeps one GitHub issue up to date for each group of crashes.

Without --yes it is a dry run.
"""

from __future__ import annotations

import collections
import dataclasses
import json
import os
import pathlib
import re
import time
from collections.abc import Callable, Iterator
from typing import Any

import click

from fuzzfarm.harness import completion
from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.extras import needed
from fuzzfarm.harness.grouping.groups import groups_of
from fuzzfarm.harness.help_pages import GroupedOptions
from fuzzfarm.harness.home import Home, default_root, find_home, open_home
from fuzzfarm.harness.output.wording import counted
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.kinds import spelled
from fuzzfarm.triage import damaged_folders
from fuzzfarm.triage.github import body, sensitive
from fuzzfarm.triage.github.actions import Action, Candidate, Rules
from fuzzfarm.triage.github.body import TargetContent
from fuzzfarm.triage.github.decisions import plan
from fuzzfarm.triage.github.drafts import Draft, Drafter
from fuzzfarm.triage.github.lines import Done, describe
from fuzzfarm.triage.github.lock import alone
from fuzzfarm.triage.github.threads import View
from fuzzfarm.triage.text import safe

REPOSITORY = re.compile(r"[A-Za-z0-9][\w-]{0,99}/(?!\.{1,2}$)[\w.-]{1,100}", re.ASCII)
"""The pattern of `OWNER/NAME`. The names of enterprise-managed users contain an underscore."""
API = "https://api.github.com"
TOKENS = ("GITHUB_TOKEN", "GH_TOKEN")
HIDDEN = "(token)"
MAX_ISSUES = 10
"""The default of both limits on new issues."""


@dataclasses.dataclass(frozen=True, slots=True)
class Request:
    """The arguments and options of the command."""

    crash_ids: tuple[str, ...]
    all_new: bool
    repo: str
    yes: bool
    show: bool
    separately: bool
    limit: int | None
    cap: int | None
    close_after: int
    private_ok: bool
    api: str
    seconds: float
    timeout: float
    pace: float
    home: pathlib.Path | None
    as_json: bool


@click.command(
    "file",
    cls=GroupedOptions,
    groups={
        "Issues": "all-new separately limit cap close-after",
        "GitHub": "repo api timeout pace",
        "Safety": "show yes private-ok",
    },
)
@click.argument("crash_ids", nargs=-1, metavar="[CRASH-ID]...", shell_complete=completion.crashes)
@click.option(
    "--all-new",
    is_flag=True,
    help="File all groups of confirmed crashes, and update the existing issues.",
)
@click.option(
    "--separately",
    is_flag=True,
    help="Open one issue for each crash instead of each group. A crash that is given by its ID "
    "then gets one even if the issue of a group lists it.",
)
@click.option(
    "--repo", required=True, metavar="OWNER/NAME", help="File the issues in this GitHub repository."
)
@click.option(
    "--yes",
    is_flag=True,
    help="Make the changes. Without this option, only print what would be done.",
)
@click.option(
    "--show",
    is_flag=True,
    help="Print the title, labels and body of each issue, and each comment, that a dry run would "
    "send.",
)
@click.option(
    "--limit",
    type=click.IntRange(0),
    help="Create at most this many issues in this run (default: 10, or --cap if that is given).",
)
@click.option(
    "--cap",
    type=click.IntRange(0),
    help="Create at most this many issues in 24 hours (default: 10, or --limit if that is more).",
)
@click.option(
    "--close-after",
    type=click.IntRange(1),
    default=3,
    help="Close an issue after this many passing replays of a fixed version (default: 3).",
)
@click.option(
    "--private-ok",
    is_flag=True,
    help="Also file possible security bugs, if the repository is private.",
)
@click.option(
    "--api",
    envvar="GITHUB_API_URL",
    default=API,
    metavar="URL",
    help="Use the GitHub REST API at URL (default: $GITHUB_API_URL, or else "
    "https://api.github.com).",
)
@click.option(
    "--seconds",
    type=click.FloatRange(1),
    default=300.0,
    help="Give up on retries and waiting after this many seconds in total (default: 300).",
)
@click.option(
    "--timeout",
    type=click.FloatRange(1),
    default=20.0,
    help="Wait this many seconds for each response (default: 20).",
)
@click.option(
    "--pace",
    type=click.FloatRange(0),
    default=1.0,
    help="Wait this many seconds between two writes (default: 1).",
)
@click.option(
    "--home",
    type=pathlib.Path,
    help="Use this state directory (default: $FUZZ_HOME, or else .fuzz).",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(**given: Any) -> int:
    """File one GitHub issue for each group of crashes, and keep it up to date.

    \b
    Examples:
      triage file crash-123 --repo owner/name --show  # preview an issue
      triage file --all-new --repo owner/name --yes   # file all new crashes

    A new crash is added to the issue of its group. A crash that is given by its ID is filed alone,
    unless an issue already lists it.

    An issue is closed after all its crashes pass enough replays, and reopened if one returns or a
    new one appears. It is left alone if someone labelled it wontfix or fuzz-ignore, or closed it as
    not planned. If it was marked as a duplicate, the original issue receives the updates.

    A possible security bug never goes into a public issue. Its report is written to private/ in the
    state directory instead.

    The token is read from GITHUB_TOKEN or GH_TOKEN. If --limit or --cap holds issues back, the most
    severe groups are filed first. You can rerun the command after an interruption: nothing is filed
    twice.
    """
    request = Request(**given)
    if not REPOSITORY.fullmatch(request.repo):
        raise FarmError(
            f"--repo {request.repo!r} is not a repository name: write OWNER/NAME, as in "
            "octocat/hello"
        )
    if bool(request.crash_ids) == request.all_new:
        raise FarmError("give either crash IDs (see `triage list`) or --all-new, but not both")
    if request.show and request.yes:
        raise FarmError("--show is for a dry run: run with --show first, and then with --yes")
    token = _token()
    hide = _hider(token)
    root = request.home or default_root()
    home = open_home(root) if request.yes else find_home(root)
    registry = discover()
    candidates = list(_candidates(request, home, registry))
    if not token:
        if request.yes:
            raise MissingError(
                "no token: set GITHUB_TOKEN or GH_TOKEN to a token with write access to issues"
            )
        click.echo(
            "no token in GITHUB_TOKEN or GH_TOKEN, so existing issues were not checked", err=True
        )
    show, at_end = _Output(request, hide), False
    try:
        for done in _results(request, (home, registry, candidates), token, hide):
            show.add(done)
        at_end = True
    except FarmError as mistake:
        family = MissingError if isinstance(mistake, MissingError) else FarmError
        raise family(hide(str(mistake))) from None
    finally:
        show.end(at_end)
    return 2 if show.failed else damaged_folders.exit_code()


def _results(
    request: Request,
    known: tuple[Home, Registry, list[Candidate]],
    token: str,
    hide: Callable[[str], str],
) -> Iterator[Done]:
    """Yield the result of each action, or in a dry run each planned action."""
    home, registry, candidates = known
    cap = max(MAX_ISSUES, request.limit or 0) if request.cap is None else request.cap
    rules = Rules(time.time(), cap, request.close_after, request.limit)
    details = _details_of(registry, home)

    def planned(action: Action) -> Done:
        if not (request.show or request.as_json):
            return describe(action)
        draft = Drafter(details, hide, rules.close_after).draft(action)
        return dataclasses.replace(describe(action), draft=None if draft == Draft() else draft)

    if not token:
        unseen = [_noted(one, request.repo) for one in _with_privacy(candidates, registry, False)]
        yield from map(
            planned, plan(_with_groups(unseen, request, home), View(request.repo), rules)
        )
        return
    # Importing the GitHub client takes half a second, which other subcommands must not pay.
    with needed("triage", "triage file"):
        from fuzzfarm.triage.github.filing import Filing
        from fuzzfarm.triage.github.retries import Patience
        from fuzzfarm.triage.github.tracker import Access, Tracker

    deadline = time.monotonic() + request.seconds
    patience = Patience(deadline, request.repo, hide, lambda text: click.echo(text, err=True))
    timeout_s = min(request.timeout, request.seconds)
    access = Access(request.api, token, timeout_s, request.pace)
    tracker = Tracker(access, request.repo, patience)

    def filing() -> tuple[Filing, list[Candidate]]:
        name, private = tracker.open()
        marked = _with_privacy(candidates, registry, private and request.private_ok)
        view = View(name, login=tracker.login())
        return Filing(tracker, home, rules, details, hide, view), _with_groups(
            list(marked), request, home
        )

    if not request.yes:
        work, marked = filing()
        yield from map(planned, work.planned(marked))
        return
    with alone(f"{request.api} {request.repo}".casefold(), patience.left_s):
        work, marked = filing()
        yield from work.done(work.planned(marked))


def _candidates(request: Request, home: Home, registry: Registry) -> Iterator[Candidate]:
    """Yield the selected crashes, each with the reason not to file it, if there is one."""
    if request.crash_ids:
        chosen = {crash.id: crash for crash in (load(home, name) for name in request.crash_ids)}
    else:
        chosen = {crash.id: crash for crash in damaged_folders.readable(home)}
    decided = {
        name: rulings.read(rulings.place(registry.found[name]))
        for name in sorted({crash.target for crash in chosen.values()} & set(registry.found))
    }
    for crash in chosen.values():
        ruled = decided.get(crash.target, rulings.NONE)
        accepted = ruled.acceptance(crash)
        found = registry.found.get(crash.target)
        if accepted:
            yield Candidate(crash, leave=f"accepted: {accepted.reason}")
        elif request.crash_ids:
            yield Candidate(crash, is_leaving=request.separately)
        elif found is not None and found.target.on_purpose:
            yield Candidate(
                crash, leave=f"{crash.target} fails on purpose; give the crash ID to file it anyway"
            )
        elif any(spelled(subject).fault for subject in crash.subjects):
            yield Candidate(
                crash, leave="caused by an injected bug; give the crash ID to file it anyway"
            )
        elif crash.doubt and not crash.issues:
            reason = f"only a possible bug, because {crash.doubt}"
            yield Candidate(crash, leave=f"{reason}; give the crash ID to file it anyway")
        elif crash.state == "allowed":
            yield Candidate(
                crash, leave="the settings allow it; give the crash ID to file it anyway"
            )
        elif crash.state in ("new", "flaky"):
            yield Candidate(
                crash,
                hold=f"{crash.state}: confirm it with `triage verify {crash.id}`, or give its ID "
                "to file it anyway",
            )
        else:
            yield Candidate(crash, is_split=ruled.keeps_apart(crash))


def _with_privacy(
    candidates: list[Candidate], registry: Registry, allow_sensitive: bool
) -> Iterator[Candidate]:
    """Yield the candidates, with `private` set on those that must not be disclosed."""
    for candidate in candidates:
        reason = "" if allow_sensitive else sensitive.reason(candidate.crash, registry)
        yield dataclasses.replace(candidate, private=reason)


def _with_groups(candidates: list[Candidate], request: Request, home: Home) -> list[Candidate]:
    """Return the candidates with their groups, unless each crash is to be filed alone.

    Private crashes take no part, so that no evidence in an issue comes from them.
    """
    if request.crash_ids or request.separately:
        return candidates
    groups = groups_of(home, [one.crash for one in candidates if not one.private])
    group_of = {crash.id: group for group in groups for crash in group.members}
    return [dataclasses.replace(one, group=group_of.get(one.crash.id)) for one in candidates]


def _noted(candidate: Candidate, repo: str) -> Candidate:
    """Skip a crash whose issue is recorded locally. Without a token, GitHub cannot be asked."""
    for name, issue in candidate.crash.issues.items():
        if name.casefold() == repo.casefold() and not candidate.leave:
            return dataclasses.replace(candidate, leave=f"filed as {issue.url}")
    return candidate


def _details_of(registry: Registry, home: Home) -> Callable[[Crash], TargetContent]:
    """Return a function that collects a crash's check summaries and its stand-alone test.

    All its calls share one cache of parsed source code.
    """
    from fuzzfarm.triage.export.attached import attached_test
    from fuzzfarm.triage.export.closure import Library

    library = Library()

    def details(crash: Crash) -> TargetContent:
        found = registry.found.get(crash.target)
        checks = found.target.checks if found else {}
        invariants = tuple((name, checks[name].summary) for name in crash.checks if name in checks)
        return TargetContent(invariants, *attached_test(crash, registry, library, home))

    return details


def _token() -> str:
    for name in TOKENS:
        token = os.environ.get(name, "").strip()
        if token:
            if not (token.isascii() and token.isprintable()) or " " in token:
                raise FarmError(
                    f"{name} is not a valid token: remove spaces and characters other than "
                    "printable ASCII"
                )
            return token
    return ""


def _hider(token: str) -> Callable[[str], str]:
    """Return a function that removes the token from any text that is shown, sent or written."""
    return lambda text: text.replace(token, HIDDEN) if token else text


class _Output:
    """The output: a line for each action or one JSON object on stdout, and a summary on stderr."""

    def __init__(self, request: Request, hide: Callable[[str], str]) -> None:
        self._request = request
        self._hide = hide
        self._done: list[Done] = []

    @property
    def failed(self) -> bool:
        """Whether an action failed."""
        return any(done.what == "fail" for done in self._done)

    def add(self, done: Done) -> None:
        """Record an action, and print its line unless the output is JSON."""
        self._done.append(done)
        if not self._request.as_json:
            number = f"#{done.number}" if done.number else ""
            more = f"and {counted(len(done.others), 'more crash', 'es')}" if done.others else ""
            rest = "  ".join(filter(None, (more, number, safe(done.why), safe(done.url))))
            click.echo(self._hide(f"{done.what:<8}  {done.crash.id}  {rest}"))
            if done.draft is not None:
                click.echo(f"{done.draft.as_text()}\n")

    def end(self, at_end: bool) -> None:
        """Print the JSON and the summary. Omit the summary if an error came before any action."""
        counts = collections.Counter(done.what for done in self._done)
        if self._request.as_json:
            actions = [
                {
                    "action": "join" if at and done.what == "create" else done.what,
                    "crash": crash.id,
                    "group": done.crash.id,
                    "title": body.title(crash),
                    "issue": done.number,
                    "url": done.url or None,
                    "why": done.why,
                    "content": dataclasses.asdict(done.draft) if done.draft and not at else None,
                }
                for done in self._done
                for at, crash in enumerate((done.crash, *done.others))
            ]
            record = {"repo": self._request.repo, "done": self._request.yes, "actions": actions}
            click.echo(self._hide(json.dumps(record, indent=1)))
        if not at_end and not counts:
            return
        summary = ", ".join(f"{count} {what}" for what, count in counts.items()) or "nothing to do"
        how = "use --yes instead of --show" if self._request.show else "add --yes"
        dry = "" if self._request.yes else f"dry run, nothing was changed ({how} to apply): "
        if dry and not self._request.show and counts.keys() - {"skip", "postpone", "private"}:
            click.echo("add --show to see the text that would be sent", err=True)
        click.echo(f"{dry}{summary}", err=True)
        if later := [done for done in self._done if done.postponed_by]:
            names = ", ".join(done.crash.id for done in later[:8])
            more = f" and {len(later) - 8:,} more" if len(later) > 8 else ""
            click.echo(f"postponed because of {later[0].postponed_by}: {names}{more}", err=True)
