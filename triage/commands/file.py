"""`triage file`: keeps one GitHub issue up to date for each group of crashes.

Without --yes it is a dry run.
"""

from __future__ import annotations

import contextlib
import dataclasses
import pathlib
import re
import time
from collections.abc import Callable, Iterator
from typing import Any

import click

from fuzzfarm.harness.commands.options import completion
from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.crashes.cause_groups.groups import groups_of
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.store import load
from fuzzfarm.harness.support.extras import needed
from fuzzfarm.harness.support.help_pages import GroupedOptions
from fuzzfarm.harness.support.home import Home, default_root, find_home, open_home
from fuzzfarm.targets.discovery.registry import Registry, discover
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit.kinds import spelled
from fuzzfarm.triage import damaged_folders
from fuzzfarm.triage.github import sensitive, tokens
from fuzzfarm.triage.github.actions import Action, Candidate, FilingRules
from fuzzfarm.triage.github.body import TargetContent
from fuzzfarm.triage.github.decisions import plan
from fuzzfarm.triage.github.drafts import Drafter, IssueDraft
from fuzzfarm.triage.github.lines import Done, describe
from fuzzfarm.triage.github.lock import alone
from fuzzfarm.triage.github.output import FilingOutput
from fuzzfarm.triage.github.threads import KnownIssues

REPOSITORY = re.compile(r"[A-Za-z0-9][\w-]{0,99}/(?!\.{1,2}$)[\w.-]{1,100}", re.ASCII)
"""The pattern of `OWNER/NAME`. The names of enterprise-managed users contain an underscore."""
API = "https://api.github.com"
MAX_ISSUES = 10
"""The default of both limits on new issues."""


@dataclasses.dataclass(frozen=True, slots=True)
class FilingRequest:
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
    complete_runs: tuple[str, ...]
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
    common="repo all-new show yes limit json",
    groups={
        "Issues": "separately cap close-after all-jobs-in private-ok",
        "GitHub": "api timeout pace seconds",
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
    "--all-jobs-in",
    "complete_runs",
    multiple=True,
    metavar="RUN",
    help="Assume that this run had all your jobs, and comment on the issues that it did not test. "
    "Repeat it for each run of a matrix.",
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

    With --all-new, the issue of a dismissed crash is closed. An issue that cannot be verified,
    because its job or its stored crash is gone, gets one comment.

    A possible security bug never goes into a public issue. Its report is written to private/ in the
    state directory instead.

    The token is read from GITHUB_TOKEN or GH_TOKEN. If --limit or --cap holds issues back, the most
    severe groups are filed first. You can rerun the command after an interruption: nothing is filed
    twice.
    """
    request = FilingRequest(**given)
    if not REPOSITORY.fullmatch(request.repo):
        raise FarmError(
            f"--repo {request.repo!r} is not a repository name: write OWNER/NAME, as in "
            "octocat/hello"
        )
    if bool(request.crash_ids) == request.all_new:
        raise FarmError("give either crash IDs (see `triage list`) or --all-new, but not both")
    if request.show and request.yes:
        raise FarmError("--show is for a dry run: run with --show first, and then with --yes")
    token = tokens.from_environment()
    hide = tokens.hider(token)
    root = request.home or default_root()
    home = open_home(root) if request.yes else find_home(root)
    for run in request.complete_runs:
        if not home.run(run).is_dir():
            raise FarmError(f"--all-jobs-in {run!r} is not a run: name a folder in {home.runs}")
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
    output = FilingOutput(
        request.repo, hide, yes=request.yes, show=request.show, as_json=request.as_json
    )
    is_complete = False
    try:
        for done in _results(request, home, registry, candidates, token, hide):
            output.add(done)
        is_complete = True
    except FarmError as mistake:
        # GitHub's message may repeat the token. The class of the error decides the exit code.
        family = MissingError if isinstance(mistake, MissingError) else FarmError
        raise family(hide(str(mistake))) from None
    finally:
        output.end(is_complete)
    return 2 if output.failed else damaged_folders.exit_code()


def _results(
    request: FilingRequest,
    home: Home,
    registry: Registry,
    candidates: list[Candidate],
    token: str,
    hide: Callable[[str], str],
) -> Iterator[Done]:
    """Yield the result of each action, or in a dry run each planned action."""
    cap = max(MAX_ISSUES, request.limit or 0) if request.cap is None else request.cap
    rules = FilingRules(time.time(), cap, request.close_after, request.limit)
    details = _details_of(registry, home)

    def planned(action: Action) -> Done:
        if not (request.show or request.as_json):
            return describe(action)
        draft = Drafter(details, hide, rules.close_after).draft(action)
        return dataclasses.replace(describe(action), draft=None if draft == IssueDraft() else draft)

    if not token:
        unseen = [
            _skipping_filed(candidate, request.repo)
            for candidate in _with_privacy(candidates, registry, False)
        ]
        grouped = _with_groups(unseen, request, home)
        yield from map(planned, plan(grouped, KnownIssues(request.repo), rules))
        return
    # Importing the GitHub client takes half a second, which other subcommands must not pay.
    with needed("triage", "triage file"):
        from fuzzfarm.triage.github.filing import Filing
        from fuzzfarm.triage.github.retries import RetryPolicy
        from fuzzfarm.triage.github.tracker import Access, Tracker
        from fuzzfarm.triage.github.unattended.evidence import LocalEvidence

    deadline = time.monotonic() + request.seconds
    retry_policy = RetryPolicy(
        deadline, request.repo, hide, lambda text: click.echo(text, err=True)
    )
    timeout_s = min(request.timeout, request.seconds)
    access = Access(request.api, token, timeout_s, request.pace)
    tracker = Tracker(access, request.repo, retry_policy)

    # Two commands on this machine would both find no issue, and both create one.
    lock = alone(f"{request.api} {request.repo}".casefold(), retry_policy.left_s)
    with lock if request.yes else contextlib.nullcontext():
        name, private = tracker.open()
        marked = list(_with_privacy(candidates, registry, private and request.private_ok))
        filing = Filing(
            tracker, home, rules, details, hide, KnownIssues(name, login=tracker.login())
        )
        actions = filing.planned(_with_groups(marked, request, home))
        yield from filing.done(actions) if request.yes else map(planned, actions)
        if not request.all_new:
            return
        # Issues whose crash is no longer stored would otherwise stay open without a word.
        evidence = LocalEvidence(home, registry, marked, request.complete_runs)
        for notice in filing.notices(evidence):
            if request.yes:
                yield filing.post(notice)
            elif notice.comment and (request.show or request.as_json):
                draft = IssueDraft(comment=hide(notice.comment))
                yield dataclasses.replace(notice.described(), draft=draft)
            else:
                yield notice.described()


def _candidates(request: FilingRequest, home: Home, registry: Registry) -> Iterator[Candidate]:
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
        elif any(item.covers(crash) for item in ruled.dismissed):
            yield Candidate(crash, leave=f"{rulings.FILE} dismisses it", is_dismissed=True)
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
        elif crash.state == "new" or (crash.is_open and not crash.is_failing):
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


def _with_groups(
    candidates: list[Candidate], request: FilingRequest, home: Home
) -> list[Candidate]:
    """Return the candidates with their groups, unless each crash is to be filed alone.

    Private crashes take no part, so that no evidence in an issue comes from them.
    """
    if request.crash_ids or request.separately:
        return candidates
    groups = groups_of(home, [candidate.crash for candidate in candidates if not candidate.private])
    group_of = {crash.id: group for group in groups for crash in group.members}
    return [
        dataclasses.replace(candidate, group=group_of.get(candidate.crash.id))
        for candidate in candidates
    ]


def _skipping_filed(candidate: Candidate, repo: str) -> Candidate:
    """Skip a crash whose issue is recorded locally. Without a token, GitHub cannot be asked."""
    for name, issue in candidate.crash.issues.items():
        if name.casefold() == repo.casefold() and not candidate.leave:
            return dataclasses.replace(candidate, leave=f"filed as {issue.url}")
    return candidate


def _details_of(registry: Registry, home: Home) -> Callable[[Crash], TargetContent]:
    """Return a function that collects a crash's check summaries and its exported test."""
    from fuzzfarm.triage.export.attached import attached_test

    def details(crash: Crash) -> TargetContent:
        found = registry.found.get(crash.target)
        checks = found.target.checks if found else {}
        invariants = tuple((name, checks[name].summary) for name in crash.checks if name in checks)
        return TargetContent(invariants, *attached_test(crash, registry, home))

    return details
