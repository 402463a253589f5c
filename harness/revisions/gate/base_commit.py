"""Examines the commit that a change is compared with, to find what the change stops running."""

from __future__ import annotations

import contextlib
import json
import math
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.checkout import checkout_of, sources_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.planning import selected
from fuzzfarm.harness.revisions import cargo_outputs, revision_builds
from fuzzfarm.harness.revisions.affected import name_of
from fuzzfarm.harness.revisions.gate import base_environment, time_limit
from fuzzfarm.targets.discovery import former_names, pytest_settings
from fuzzfarm.targets.discovery.hypothesis_files import CONFTEST
from fuzzfarm.targets.discovery.ignored import is_ignored
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.support import deadlines, git, renames
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.file_kinds import Kind, kind_of
from fuzzfarm.targets.support.inventory.roles import is_collected
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.support.user_code import portable, project_root
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.binaries import builds

LIMIT_S: Final = deadlines.scaled(300.0)
"""The time limit for one command on the base, in wall-clock seconds."""
_DEFINES_TARGETS: Final = "atheris|hypothesis|fuzzfarm|func Fuzz|cargo-fuzz|^module |tool.fuzz"
"""A pattern for the content of files whose change can remove a target."""
_LIST: Final = f"import sys; from {__name__} import print_parts; print_parts(sys.argv[1:])"
_RUN: Final = "import sys; from fuzzfarm.harness.cli import main; sys.exit(main())"


class ProjectCheck(NamedTuple):
    """One check of one target, harness, function, test file or server, without its options."""

    target: str
    check: str
    name: str
    identity: str
    """The value of `Described.identity`, or the path of a suite."""


def _parts(given: Sequence[str]) -> dict[ProjectCheck, Selected]:
    """Return what the gate would run in the working directory, without all that is unusable."""
    registry = discover().collecting([])
    texts = list[str]()
    found = list[Selected]()
    for chosen in [*zip(given)] if given else [tuple(given)]:
        with contextlib.suppress(FarmError):
            texts += selected(chosen, (), warn=lambda _: None, mistakes=[])
    for text in texts:
        with contextlib.suppress(FarmError):
            found += select([text], registry)
    return {_part_of(item): item for item in found}


def _part_of(item: Selected) -> ProjectCheck:
    described = item.subject.described
    name = name_of(item)
    if item.command or (described is None and name == item.found.name):
        return ProjectCheck(item.found.name, item.check_name, short_form(item.name), "")
    name = name if described else portable(pathlib.Path(name))
    return ProjectCheck(
        item.found.name, item.check_name, name, described.identity if described else name
    )


def print_parts(given: Sequence[str]) -> None:
    """Print the parts of the project as JSON. This runs in a process of its own, on the base."""
    print(f"\n{json.dumps(list(_parts(given)))}")


def dropped(change: Changes, given: Sequence[str], *, has_unusable: bool) -> list[str]:
    """Return the names of all that the gate ran on the base and would not run now.

    `has_unusable` is whether something of the project was left out because of an error.
    """
    if not change.commit or not (has_unusable or _may_remove_targets(change)):
        return []
    printed = run_python(change, _LIST, *given)
    try:
        before = [ProjectCheck(*it) for it in json.loads(printed.rstrip().rpartition("\n")[2])]
    except ValueError:  # nothing can have run there
        return []
    now = _parts(given)
    gone = [part for part in before if part not in now and not is_ignored(part.name)]
    if now and not given:  # packages are only the default of a project without other targets
        gone = [part for part in gone if part.check != front_ends.named(part.target).package_check]
    added = {part: item for part, item in now.items() if part not in before} if gone else {}
    renamed = {name for part, item in added.items() for name in _earlier_identities(part, item)}
    return list(dict.fromkeys(it.name for it in gone if not _lives_on(it, added, renamed)))


def _earlier_identities(part: ProjectCheck, item: Selected) -> set[str]:
    if item.subject.described is not None:
        return former_names.identities(item.subject.described)
    return {it.file for it in renames.earlier(project_root(), renames.Location(part.identity))}


def _lives_on(old: ProjectCheck, added: dict[ProjectCheck, Selected], renamed: set[str]) -> bool:
    """Return whether one of the added parts is the old one under another name."""
    if old.identity:
        # A moved file keeps its last part, and so does a function that another module offers now.
        last = re.split("[/:]", old.identity)[-1]
        is_moved = any(re.split("[/:]", new.identity)[-1] == last for new in added)
        return old.identity in renamed or is_moved
    others = (it for it in added if not it.identity)
    return any(it.target == old.target or it.check == old.check for it in others)


def _may_remove_targets(change: Changes) -> bool:
    names = [str(file.relative_to(change.root)) for file in change.files]
    if any("fuzz" in name.lower() or name.endswith("Cargo.toml") for name in names):
        return True
    # A test file may inherit its properties, and pytest's settings may hide them.
    if any(map(_may_hide_tests, change.files)) and _base_mentions_hypothesis(change):
        return True
    kinds = ("*.py", "*.toml", "*.go", "*.mod")
    search = ("grep", "-lzE", _DEFINES_TARGETS, change.commit, "--", *kinds)
    found = git.output_or_empty(change.root, *search).split("\0") if names else ()
    return not {it.removeprefix(f"{change.commit}:") for it in found}.isdisjoint(names)


def _may_hide_tests(file: pathlib.Path) -> bool:
    return (
        is_collected(file) or file.name == CONFTEST or file == pytest_settings.file_in(file.parent)
    )


def _base_mentions_hypothesis(change: Changes) -> bool:
    return bool(
        git.output_or_empty(change.root, "grep", "-l", "hypothesis", change.commit, "--", "*.py")
    )


def has_broken(change: Changes, job: Job, refusal: str, deadline_s: float) -> bool:
    """Return whether the change is the reason why a harness cannot be loaded.

    That is so if the harness is new, if it runs on the base, or if it lacks a package that the
    change has removed from the requirements.
    """
    if not change.commit:
        return False
    described = job.selected.subject.described
    if described and not described.source:
        return True  # the settings name a server or a cluster
    source = os.path.relpath(described.source, change.root) if described else ""
    if not git.output_or_empty(change.root, "ls-tree", change.commit, "--", source):
        return change.root / source in change.files
    if any(word in refusal.lower().replace(",", " ").split() for word in _removed_words(change)):
        return "not installed" in refusal
    try:
        return '"JobReady"' in events_of(change, job, executions=1, seed=1, deadline_s=deadline_s)
    except FarmError:  # nothing shows that the base has the failure too
        return True


def events_of(change: Changes, job: Job, executions: int, seed: int, deadline_s: float) -> str:
    """Fuzz a job on the base, and return its events as lines of JSON.

    Raise FarmError if the base cannot be checked out, or cannot get its own dependencies.
    """
    revision = revision_builds.base_of(job, checkout_of(change))
    # The base's tests may lack an input that the change has run.
    seeds = [f"--seeds={it.absolute()}" for it in job.seed_folders] if job.harvest else []
    with (
        builds.until(deadline_s),
        revision_builds.entered(revision, revision_builds.packages_of(job.selected)),
        temporary_folder("fuzzfarm-base-") as home,
    ):
        options = (f"--executions={executions}", f"--seed={seed}", "--jobs=1", "--home", str(home))
        return run_python(
            change, _RUN, "run", job.name, "--json", *options, *seeds, deadline_s=deadline_s
        )


def _removed_words(change: Changes) -> set[str]:
    """Return the names that the change removes from the files that list requirements."""
    files = (str(it.relative_to(change.root)) for it in change.files)
    listed = [it for it in files if kind_of(pathlib.PurePath(it)) is Kind.ALL]
    words = ("diff", "--word-diff=porcelain", "--word-diff-regex=[[:alnum:]_]+", "--no-ext-diff")
    diff = git.output_or_empty(change.root, *words, change.commit, "--", *listed) if listed else ""
    removed = (line[1:].lower() for line in diff.splitlines() if line[:1] == "-" != line[1:2])
    names = {word.strip("\"',") for line in removed for word in line.split()}
    return {it for name in names for it in (name, name.removeprefix("py")) if len(it) > 2}


def run_python(change: Changes, code: str, *arguments: str, deadline_s: float = math.inf) -> str:
    """Run Python code in the base's copy of the working directory, and return its output.

    The output is empty if a signal or the monotonic deadline ends the process.
    """
    with contextlib.suppress(OSError, FarmError), tempfile.TemporaryFile() as output:
        checkout = sources_of(change)
        with contextlib.suppress(FarmError):  # the base's targets can be listed without all files
            checkout_of(change)
        cargo_folders = cargo_outputs.variables(change.root, checkout.folder)
        process = python_children.start(
            [sys.executable, "-P", "-c", code, *arguments],
            cwd=checkout.counterpart(pathlib.Path.cwd()),
            env=base_environment.variables(checkout) | cargo_folders,
            stdout=output,
            stderr=subprocess.DEVNULL,
        )
        if time_limit.wait(process, min(deadline_s, time.monotonic() + LIMIT_S)):
            output.seek(0)
            return os.fsdecode(output.read())
    return ""
