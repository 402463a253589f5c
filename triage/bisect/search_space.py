"""The versions to bisect: the releases of a crash's package, or the revisions of a checkout."""

from __future__ import annotations

import contextlib
import dataclasses
import difflib
import pathlib
import sys
import time
from collections.abc import Callable, Iterator

from packaging.version import InvalidVersion, Version

from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.home import Home
from fuzzfarm.harness.jobs import checkouts, environments
from fuzzfarm.harness.jobs.environments import INSTALL_TIMEOUT_S
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.project_folders import up_to_root
from fuzzfarm.triage.bisect.attempts import Attempt, attempt
from fuzzfarm.triage.bisect.releases import released
from fuzzfarm.triage.bisect.revisions import Export, Revisions
from fuzzfarm.triage.bisect.search import Verdict
from fuzzfarm.triage.bisect.search_result import shortened
from fuzzfarm.triage.bisect.search_steps import Course, OutOfTime, follow
from fuzzfarm.triage.bisect.version_cache import Ledger, open_ledger

SHORT = 12
"""The number of hex digits of a commit hash that are shown."""
Given = tuple[str | None, str | None, bool]
"""The values of `--good`, `--bad` and `--pre`."""
Make = Callable[[str, float], Environment]
"""A function that builds a version's environment within a limit in seconds, or raises
MissingError."""


@dataclasses.dataclass(frozen=True, slots=True)
class Ground:
    """The versions to bisect, oldest first, and the means to test them.

    The search starts at `bad`. If `bad` is None, the search first looks for a bad version.
    """

    over: str
    noun: str
    names: tuple[str, ...]
    good: str | None
    bad: str | None
    look: Callable[[str, float], Attempt]
    """A function that tests a version. It raises `OutOfTime` at the given monotonic deadline."""
    ledger: Ledger
    written: Callable[[str], str] = str
    opened: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext

    def search(self, deadline_s: float, report: Callable[[str], None]) -> Course:
        """Search until the monotonic time `deadline_s`, and report each version's verdict."""
        known = self.ledger.read()

        def look(name: str) -> Attempt:
            if name in known:
                _report_verdict(report, self.written(name), known[name], "known")
                return known[name]
            began_s = time.monotonic()
            if began_s >= deadline_s:
                raise OutOfTime
            seen = self.look(name, deadline_s)
            self.ledger.write(name, seen)
            _report_verdict(report, self.written(name), seen, f"{time.monotonic() - began_s:.1f} s")
            return seen

        with self.opened():
            return follow(self.names, self.bad, self.good, look)


def _report_verdict(report: Callable[[str], None], name: str, seen: Attempt, how: str) -> None:
    report(f"{name}: {seen.verdict} ({how}){': ' if seen.note else ''}{shortened(seen.note)}")


def of_package(home: Home, crash: Crash, registry: Registry, given: Given) -> Ground:
    """Return the released versions of the crash's package.

    Raise FarmError if the subject has no package, or if `--good` or `--bad` is not a release of it.
    """
    selected, found = _selected(crash, registry)
    package = selected.subject.package
    if package is None:
        raise FarmError(
            f"{crash.id}: {_named(selected)} is not from a package, so it has no "
            "released versions: name a checkout of it with --git PATH"
        )
    everything = released(package)
    good, bad = (_released(text, package, everything) for text in given[:2])
    start = bad or (Version(found) if found else None)
    wanted = {version for version in everything if given[2] or not version.is_prerelease}
    wanted |= {version for version in (good, start) if version is not None}
    names = tuple(str(version) for version in sorted(wanted))
    with_ = crash.example.requirements

    def make(name: str, limit_s: float) -> Environment:
        try:
            return environments.prepare(
                home.envs, selected.subject, name, with_, selected.found.brings, limit_s
            )
        except MissingError:
            if with_ or requirements.installed(package) != name:
                raise
            # This version is installed with fuzzfarm.
            return Environment(pathlib.Path(sys.executable), name)

    over = f"package {package}"
    return Ground(
        over=over,
        noun=f"versions of {package}",
        names=names,
        good=None if good is None else str(good),
        bad=None if start is None else str(start),
        look=_looking(home, crash, selected, make),
        ledger=open_ledger(home, crash, over),
    )


def _named(selected: Selected) -> str:
    described = selected.subject.described
    return described.project if described else f"subject {selected.subject_name}"


def _released(text: str | None, package: str, known: tuple[Version, ...]) -> Version | None:
    if text is None:
        return None
    with contextlib.suppress(InvalidVersion):
        if Version(text) in known:
            return Version(text)
    names = [str(version) for version in known]
    near = difflib.get_close_matches(text, names, n=3, cutoff=0.3) or names[-3:]
    raise FarmError(
        f"{text!r} is not a released version of {package} that this Python can run: the closest "
        f"are {', '.join(near)}"
    )


def of_checkout(
    home: Home, crash: Crash, registry: Registry, git: pathlib.Path, given: Given
) -> Ground:
    """Return the revisions of the checkout at `git`.

    Raise FarmError if the path is not a checkout, or if `--good` or `--bad` is not a usable
    revision.
    """
    selected, found = _selected(crash, registry)
    good, bad, pre = given
    if pre:
        raise FarmError("--pre applies only to released versions: omit it with --git")
    if selected.subject.described is not None and git.is_dir():
        git = pathlib.Path(up_to_root(str(git.resolve()))[-1])  # `.` may be the harness's folder
    checkout = Revisions(git)
    checkouts.require_tested_code(selected)
    start = None if bad is None else checkout.commit(bad)
    if start is not None and start not in checkout.commits:
        checkout = Revisions(git, start)  # for example, on another branch
    before = None if good is None else checkout.commit(good)
    if before is not None and before not in checkout.commits:
        raise FarmError(
            f"--good {good} is not in the first-parent history of {bad or 'HEAD'}: "
            f"name an ancestor, e.g. {bad or 'HEAD'}~10"
        )
    if start is None and found and selected.subject.package:
        start = checkout.tagged(found, selected.subject.package)
    subjects: dict[str, str] = {}

    def written(commit: str) -> str:
        if commit not in subjects:
            subjects[commit] = checkout.subject(commit)
        return f"{commit[:SHORT]} ({subjects[commit]})" if subjects[commit] else commit[:SHORT]

    exports: list[Export] = []

    @contextlib.contextmanager
    def opened() -> Iterator[None]:
        with checkout.exported() as export:
            exports.append(export)
            yield

    def make(commit: str, limit_s: float) -> Environment:
        with exports[-1].revision(commit) as source:
            return checkouts.prepare(
                home.envs, selected, source, commit, crash.example.requirements, limit_s
            )

    over = f"git {checkout.name}"
    return Ground(
        over=over,
        noun=f"revisions of {checkout.name}",
        names=checkout.commits,
        good=before,
        bad=start,
        look=_looking(home, crash, selected, make),
        ledger=open_ledger(home, crash, over),
        written=written,
        opened=opened,
    )


def _selected(crash: Crash, registry: Registry) -> tuple[Selected, str | None]:
    """Return the selection that the crash failed on, and separately its pinned version."""
    text, _, version = crash.example.selection.partition("==")
    items = select([text], registry)
    if len(items) != 1:
        raise FarmError(
            f"{text} selects {', '.join(item.name for item in items)}, but bisecting needs "
            "exactly one check and subject"
        )
    item = items[0]
    if item.subject.package is None and not item.is_users:
        raise FarmError(
            f"{crash.id}: subject {item.subject_name} is built into fuzzfarm and has no versions "
            "to search: only your own subjects and those from packages can be bisected"
        )
    line = requirements.complaint(item, pinned=True)
    if line is not None:
        raise MissingError(line)
    return item, version or None


def _looking(
    home: Home, crash: Crash, selected: Selected, make: Make
) -> Callable[[str, float], Attempt]:
    """Return a function that builds a version's environment and runs the crash's input in it."""

    def look(name: str, deadline_s: float) -> Attempt:
        left_s = max(1.0, deadline_s - time.monotonic())
        try:
            environment = make(name, min(INSTALL_TIMEOUT_S, left_s))
        except MissingError as error:
            if time.monotonic() >= deadline_s:
                raise OutOfTime from error
            return Attempt(Verdict.SKIP, str(error).partition(": select a released version")[0])
        return attempt(home, crash, selected, environment)

    return look
