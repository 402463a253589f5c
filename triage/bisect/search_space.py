"""The versions to bisect: the releases of a crash's package, or the revisions of a checkout."""

from __future__ import annotations

import contextlib
import dataclasses
import difflib
import functools
import json
import pathlib
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from packaging.version import InvalidVersion, Version

from fuzzfarm.harness.crashes import subject_identity
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.crashes.store import place
from fuzzfarm.harness.jobs import checkouts, environments
from fuzzfarm.harness.jobs.dependencies.revision import revision_of
from fuzzfarm.harness.jobs.environments import INSTALL_TIMEOUT_S
from fuzzfarm.harness.jobs.interpreter import Environment
from fuzzfarm.harness.revisions import project_revisions
from fuzzfarm.harness.revisions.attempts import OutOfTime, VersionAttempt, VersionVerdict, attempt
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.targets.discovery import requirements, server_subjects
from fuzzfarm.targets.discovery.registry import Registry
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.project_folders import up_to_root
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.binaries.builds import MissingToolError
from fuzzfarm.triage.bisect.releases import released
from fuzzfarm.triage.bisect.revisions import Export, Revisions
from fuzzfarm.triage.bisect.search_result import shortened
from fuzzfarm.triage.bisect.search_steps import BisectionState, follow

FORMAT = 1
SKIP_HOLDS_S = 3600.0
"""Seconds after which a skipped version is tried again, because the index may have been down."""
SHORT = 12
"""The number of hex digits of a commit hash that are shown."""
Given = tuple[str | None, str | None, bool]
"""The values of `--good`, `--bad` and `--pre`."""
Make = Callable[[str, float], Environment]
"""A function that builds a version's environment within a limit in seconds, or raises
MissingError."""


@dataclasses.dataclass(frozen=True, slots=True)
class VersionSource:
    """The values of `--git` and `--build`."""

    git: pathlib.Path | None
    build: str | None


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
    look: Callable[[str, float], VersionAttempt]
    """A function that tests a version. It raises `OutOfTime` at the given monotonic deadline."""
    cache: VersionCache
    written: Callable[[str], str] = str
    opened: Callable[[], contextlib.AbstractContextManager[None]] = contextlib.nullcontext

    def search(self, deadline_s: float, report: Callable[[str], None]) -> BisectionState:
        """Search until the monotonic time `deadline_s`, and report each version's verdict."""
        known = self.cache.read()

        def look(name: str) -> VersionAttempt:
            if name in known:
                _report_verdict(report, self.written(name), known[name], "known")
                return known[name]
            began_s = time.monotonic()
            if began_s >= deadline_s:
                raise OutOfTime
            seen = self.look(name, deadline_s)
            self.cache.write(name, seen)
            _report_verdict(report, self.written(name), seen, f"{time.monotonic() - began_s:.1f} s")
            return seen

        with self.opened():
            return follow(self.names, self.bad, self.good, look)


def _report_verdict(
    report: Callable[[str], None], name: str, seen: VersionAttempt, how: str
) -> None:
    report(f"{name}: {seen.verdict} ({how}){': ' if seen.note else ''}{shortened(seen.note)}")


def of_crash(
    home: Home, crash: Crash, registry: Registry, given: Given, source: VersionSource
) -> Ground:
    """Return the versions to search. Code without releases needs no `--git`."""
    selected, _ = _selected(crash, registry)
    if project_revisions.runs_in_project(selected):
        builder = project_revisions.builder_of(home, crash, selected, source.build)
        return _of_project(builder, crash, source.git or builder.root, given)
    if source.build is not None:
        raise FarmError("--build applies only to native targets and servers: omit it")
    if selected.subject.package is None and source.git is None and _is_in_git(project_root()):
        return of_checkout(home, crash, registry, project_root(), given)
    if source.git is None:
        return of_package(home, crash, registry, given)
    return of_checkout(home, crash, registry, source.git, given)


def _is_in_git(folder: pathlib.Path) -> bool:
    return any((it / ".git").exists() for it in (folder, *folder.parents))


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
                home.envs,
                selected.subject,
                name,
                with_,
                environments.brought_for(selected),
                limit_s,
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
        cache=open_cache(home, crash, over),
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
    if selected.subject.described is not None:
        git = _project_around(git)
    history = _History(git, given)
    checkouts.require_tested_code(selected)
    if history.bad is None and found and selected.subject.package:
        history.bad = history.checkout.tagged(found, selected.subject.package)

    def make(commit: str, limit_s: float) -> Environment:
        with history.revision(commit) as source:
            revision = revision_of(git, source, home, history.scratch)
            return checkouts.prepare(
                revision, selected, commit, crash.example.requirements, limit_s
            )

    cache = open_cache(home, crash, history.over)
    return history.ground(_looking(home, crash, selected, make), cache)


def _of_project(
    builder: project_revisions.Builder, crash: Crash, git: pathlib.Path, given: Given
) -> Ground:
    history = _History(_project_around(git), given)

    def look(commit: str, deadline_s: float) -> VersionAttempt:
        try:
            with history.revision(commit) as source:
                return builder.look(crash, source, commit, history.scratch, deadline_s)
        except MissingToolError:
            raise
        except MissingError as error:  # the revision is older than the project's folder
            return VersionAttempt(VersionVerdict.SKIP, str(error))

    cache = open_cache(builder.home, crash, history.over)
    cache.key["build"] = builder.command
    return history.ground(look, cache)


def _project_around(git: pathlib.Path) -> pathlib.Path:
    """Return the project's root, because `--git .` may name the harness's folder."""
    return pathlib.Path(up_to_root(str(git.resolve()))[-1]) if git.is_dir() else git


class _History:
    """The revisions of a checkout, with those that `--good` and `--bad` name."""

    def __init__(self, git: pathlib.Path, given: Given) -> None:
        good, bad, pre = given
        if pre:
            raise FarmError("--pre applies only to released versions: omit it with --git")
        self.checkout = Revisions(git)
        self.bad = None if bad is None else self.checkout.commit(bad)
        if self.bad is not None and self.bad not in self.checkout.commits:
            self.checkout = Revisions(git, self.bad)  # for example, on another branch
        self.good = None if good is None else self.checkout.commit(good)
        if self.good is not None and self.good not in self.checkout.commits:
            raise FarmError(
                f"--good {good} is not in the first-parent history of {bad or 'HEAD'}: "
                f"name an ancestor, e.g. {bad or 'HEAD'}~10"
            )
        self.over = f"git {self.checkout.name}"
        self._subject = functools.cache(self.checkout.subject)
        self._exports: list[Export] = []

    def ground(self, look: Callable[[str, float], VersionAttempt], cache: VersionCache) -> Ground:
        """Return the search space, in which `look` tests a revision."""
        return Ground(
            over=self.over,
            noun=f"revisions of {self.checkout.name}",
            names=self.checkout.commits,
            good=self.good,
            bad=self.bad,
            look=look,
            cache=cache,
            written=self._written,
            opened=self._opened,
        )

    @contextlib.contextmanager
    def _opened(self) -> Iterator[None]:
        """Clone the checkout for the duration of the search."""
        with self.checkout.exported() as export:
            self._exports.append(export)
            yield

    @property
    def scratch(self) -> pathlib.Path:
        """A folder that is removed when the search ends."""
        return self._exports[-1].scratch

    def revision(self, commit: str) -> contextlib.AbstractContextManager[pathlib.Path]:
        """Check out a revision in the clone, and yield its folder."""
        return self._exports[-1].revision(commit)

    def _written(self, commit: str) -> str:
        subject = self._subject(commit)
        return f"{commit[:SHORT]} ({subject})" if subject else commit[:SHORT]


def _selected(crash: Crash, registry: Registry) -> tuple[Selected, str | None]:
    """Return the selection that the crash failed on, and separately its pinned version."""
    text, _, version = subject_identity.followed(crash).example.selection.partition("==")
    items = select([text], registry)
    if len(items) != 1:
        raise FarmError(
            f"{text} selects {', '.join(item.name for item in items)}, but bisecting needs "
            "exactly one check and subject"
        )
    item = items[0]
    is_server = server_subjects.identity(item.found.name, item.subject_name, item.subject)
    if is_server and not item.command:
        raise FarmError(
            f"{crash.id} is a crash of a server that you start yourself, so no other revision can "
            "be tried: give its entry in pyproject.toml a command instead of an address"
        )
    is_own = item.is_users or project_revisions.runs_in_project(item)
    if item.subject.package is None and not is_own:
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
) -> Callable[[str, float], VersionAttempt]:
    """Return a function that builds a version's environment and runs the crash's input in it."""

    def look(name: str, deadline_s: float) -> VersionAttempt:
        left_s = max(1.0, deadline_s - time.monotonic())
        try:
            environment = make(name, min(INSTALL_TIMEOUT_S, left_s))
        except MissingError as error:
            if time.monotonic() >= deadline_s:
                raise OutOfTime from error
            return VersionAttempt(
                VersionVerdict.SKIP, str(error).partition(": select a released version")[0]
            )
        return attempt(home, crash, selected, environment)

    return look


@dataclasses.dataclass(slots=True)
class VersionCache:
    """The cached verdicts for one input, selection and Python, by search space and version."""

    path: pathlib.Path
    key: dict[str, Any]
    over: str
    """The search space: `package NAME` or `git NAME`."""

    def read(self) -> dict[str, VersionAttempt]:
        """Return the verdicts by version. A damaged file, or one for another input, is ignored."""
        now_s = time.time()
        known = {}
        for version, record in self._records().get(self.over, {}).items():
            try:
                found = VersionAttempt(VersionVerdict(record["verdict"]), str(record["note"]))
                age_s = now_s - float(record["time_s"])
            except (KeyError, TypeError, ValueError):
                continue
            if found.verdict is not VersionVerdict.SKIP or age_s < SKIP_HOLDS_S:
                known[version] = found
        return known

    def write(self, version: str, seen: VersionAttempt) -> None:
        """Store the verdict on one version."""
        records = self._records()
        record = {"verdict": seen.verdict.value, "note": seen.note, "time_s": time.time()}
        records.setdefault(self.over, {})[version] = record
        text = json.dumps({"format": FORMAT, **self.key, "tried": records}, indent=1)
        write_atomic(self.path, text.encode("utf-8", "backslashreplace"), durable=False)

    def _records(self) -> dict[str, dict[str, Any]]:
        try:
            stored = json.loads(self.path.read_bytes())
            if stored["format"] != FORMAT or any(stored[key] != self.key[key] for key in self.key):
                return {}
            tried = stored["tried"]
        except (OSError, ValueError, KeyError, TypeError, RecursionError):
            return {}
        if not isinstance(tried, dict):
            return {}
        return {over: seen for over, seen in tried.items() if isinstance(seen, dict)}


def open_cache(home: Home, crash: Crash, over: str) -> VersionCache:
    """Return the verdict cache for the crash's current input."""
    key = {
        "sha256": crash.example.sha256,
        "selection": crash.example.selection.partition("==")[0],
        "requirements": list(crash.example.requirements),
        "fingerprint": crash.fingerprint,
        "python": sys.version,
    }
    return VersionCache(place(home, crash.id) / "bisect.json", key, over)
