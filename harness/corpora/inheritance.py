"""Gives a renamed or moved subject, harness, function or test the inputs of its earlier names.

The corpus is copied. Regression inputs stay where they are, because a run never changes the
repository, and a notice has the command that moves them.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import os
import pathlib
import shlex
import shutil
from collections.abc import Collection, Iterator, Sequence

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.corpora import CLAIMS, reader_of
from fuzzfarm.harness.corpora.corpus_claims import Claims
from fuzzfarm.harness.crashes import input_records, regressions, store, subject_identity
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.support.home import Home, write_atomic
from fuzzfarm.targets.discovery import former_names
from fuzzfarm.targets.discovery.hypothesis_files import tests_in
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.frontends.pytest import node_ids
from fuzzfarm.targets.support.renames import Location
from fuzzfarm.targets.support.user_code import corpus_name, project_root
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.kinds import Described, spelled

Inputs = dict[str, bytes]
"""Regression inputs, by the ID of their crash."""


@dataclasses.dataclass(slots=True)
class Inheritance:
    """The regression inputs that the jobs of a run take over."""

    inputs: dict[str, Inputs] = dataclasses.field(default_factory=dict)
    """The inputs of each job, by its name."""
    paths: set[pathlib.Path] = dataclasses.field(default_factory=set)
    """The folders, or for tests the files, that these inputs come from."""
    notices: list[str] = dataclasses.field(default_factory=list)


def of(selected: Sequence[Selected], home: Home) -> Inheritance:
    """Return what these checks inherit, and copy the corpus of each that has none yet."""
    found = Inheritance()
    claimed = {folder for item in selected for folder in regressions.folders_of(item)}
    corpora = {home.corpus(item.found.name, item.corpus) for item in selected}
    for item in selected:
        if engine_of(item.check).capabilities.tests_project:
            _take_tests(item, found)
        elif item.subject.described is not None and item.subject.described.identity:
            _take_regressions(item, claimed, found)
            _take_corpus(item, corpora, home)
    return found


def take_state(jobs: Sequence[Job], home: Home) -> None:
    """Give the jobs the crashes, the corpus index and the history of their earlier names."""
    own = [job for job in jobs if subject_identity.is_followed(job.selected.subject_name)]
    # The run itself reports a state directory that cannot be written.
    with contextlib.suppress(OSError):
        for job in own:
            _take_index(job, home)
        for target in {job.selected.found.name for job in own}:
            for crash in subject_identity.crashes_of(home, target, "://"):
                store.follow(home, crash)


def _take_index(job: Job, home: Home) -> None:
    """Copy the index and the history, because other branches still have the old name."""
    item = job.selected
    reader = reader_of(job)
    claims = Claims(home.corpus(item.found.name, CLAIMS) / job.corpus)
    index = claims.path(reader)
    own = history_files.path_of(index)
    # A name can return, and its history then lacks the runs under the names in between.
    others = (path for path in own.parent.glob(f".*{history_files.SUFFIX}") if path != own)
    since_s = history_files.read(own).time_s
    if own.exists() and all(history_files.read(path).time_s <= since_s for path in others):
        return
    for name in subject_identity.earlier_names(item, home):
        old = claims.path(name + reader.removeprefix(item.subject_name))
        if old.is_file() and not index.exists():
            write_atomic(index, old.read_bytes(), durable=False)
        history = history_files.read(history_files.path_of(old))
        if history.executions:
            history = dataclasses.replace(history, job=item.name.partition("==")[0])
            history_files.update(own, history)


def _take_regressions(
    item: Selected, claimed: Collection[pathlib.Path], found: Inheritance
) -> None:
    own = regressions.folder_to_keep_in(item)
    for folder in _others(own, claimed):
        inputs = dict(regressions.inputs_in(folder, item))
        if inputs and (name := _successor(item, folder.name, own.name)):
            found.inputs.setdefault(item.name, {}).update(inputs)
            found.paths.add(folder)
            old, new = (shlex.quote(os.path.relpath(it)) for it in (folder, own.with_name(name)))
            found.notices.append(
                f"{short_form(item.name)} replays the regression inputs of its earlier name; "
                f"to give them the new one, run: mkdir -p {new} && git mv {old}/* {new}"
            )


def _take_corpus(item: Selected, claimed: Collection[pathlib.Path], home: Home) -> None:
    own = home.corpus(item.found.name, item.corpus)
    if any(own.glob("?" * 64)):
        return
    for folder in _others(own, claimed):
        if folder.name.startswith(f"{item.check_name}-") and _had_name(item, folder.name):
            own.mkdir(exist_ok=True)
            for path in folder.glob("?" * 64):
                with contextlib.suppress(OSError):  # another run may be pruning that corpus
                    shutil.copyfile(path, draft := own.with_name(f".inherited-{os.getpid()}"))
                    draft.replace(own / path.name)


def _others(own: pathlib.Path, claimed: Collection[pathlib.Path]) -> Iterator[pathlib.Path]:
    folders = sorted(own.parent.glob("[!.]*"))
    return (folder for folder in folders if folder not in claimed and folder.is_dir())


def _successor(item: Selected, old: str, own: str) -> str:
    """Return the name that the folder `old` should have now, or "" if it is not this code's."""
    described = item.subject.described
    if described is not None and described.regressions:  # named after the function alone
        return own if old in former_names.definitions(described) else ""
    if not old.startswith(f"{item.check_name}-"):
        return ""
    if _had_name(item, old):
        return own
    # The inputs for a function's oracles have a folder whose name continues with them.
    has_oracles = regressions.oracles_of(item) and _had_name(item, old.rsplit("-", 2)[0])
    return own + regressions.oracles_of(item) if has_oracles else ""


def _had_name(item: Selected, folder: str) -> bool:
    """Return whether a folder is named like the corpus that the code had under an earlier name."""
    described, (readable, _, digest) = item.subject.described, folder.rpartition("-")
    assert described is not None, "only the user's own code has earlier names"
    is_moved_binary = (
        bool(CommonSettings.of(described.settings).binary)
        and readable == item.corpus.rpartition("-")[0]
    )
    return is_moved_binary or f"-{digest}" in _earlier_digests(described)


@functools.cache
def _earlier_digests(described: Described) -> set[str]:
    return {corpus_name("", identity) for identity in former_names.identities(described)}


def _take_tests(item: Selected, found: Inheritance) -> None:
    """Take over the regression inputs whose tests are now in this suite, under another ID."""
    lost = regressions.without_test(item)
    if not lost:
        return
    root = project_root()
    words = shlex.split(spelled(item.subject_name).argument)
    paths = [pathlib.Path(word.partition("::")[0]).absolute() for word in words]
    files = [it for path in paths for it in (tests_in(path) if path.is_dir() else [path])]
    moves: dict[Location, Location] = {}
    for file in (it for it in files if it.is_file() and it.is_relative_to(root)):
        moves |= former_names.tests(os.path.relpath(file, root))
    for path, test in lost.items():
        file_name, *names = test.partition("[")[0].split("::")
        steps = [moves.get(Location(file_name, name)) for name in names]
        new_file = next(filter(None, (*steps, moves.get(Location(file_name)))), None)
        if new_file is None:
            continue
        renamed = [it.definition if it else name for it, name in zip(steps, names, strict=True)]
        new = "::".join((new_file.file, *renamed)) + "".join(test.partition("[")[1:])
        if node_ids.has_test(new):
            data = path.read_bytes().replace(test.encode(), new.encode(), 1)
            found.inputs.setdefault(item.name, {})[path.name] = input_records.with_meaning(
                path, data
            )
            found.paths.add(path)
