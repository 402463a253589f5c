"""Finds the scripts that a subject has loaded, and that may lack the present state of a source.

A source that has changed, or that is newer than its script, needs evidence that the script is
fresh: the subject's `build` command, the text in a source map, or the changed code in the script.
Any other source needs none, but its script must not have the code from before its last commit.
"""

from __future__ import annotations

import collections
import dataclasses
import functools
import os
import pathlib
import re
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.changes import changed_files
from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.obligations import Results, not_tested
from fuzzfarm.harness.planning.planning import Plan
from fuzzfarm.harness.runs.provenance import scripts
from fuzzfarm.harness.runs.provenance.scripts import Freshness, Script, Source
from fuzzfarm.harness.runs.run_status import NOT_TESTED
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery.own_code import short_form
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import Foreign, own_files
from fuzzfarm.targets.support.inventory import roles
from fuzzfarm.targets.support.user_code import corpus_name, project_root
from fuzzfarm.targets.toolkit.servers import loaded_files

RECENT_COMMITS: Final = 50
"""The number of commits to scripts in which the previous version of a source is looked for."""
_INSTALLED: Final = frozenset(("node_modules", "site-packages"))
_MODIFIED: Final = re.compile(r":\d+ \d+ (\w+) \w+ M\0([^\0]+)\0")

Outputs = dict[pathlib.Path, Freshness]
"""The files that a subject has run, and that are a source or were made from it."""


def attached(plan: Plan) -> Plan:
    """Return the plan of a run that owes fresh scripts. Its change is the uncommitted edits."""
    try:
        changes = changed_files.since(project_root(), "HEAD")
    except FarmError:  # without a commit, only the times show a change
        changes = Changes(project_root(), "nothing")
    loaded = LoadedScripts(changes, plan.home.run(plan.options.run))
    if not loaded.may_be_generated:
        return plan

    def conclude(results: Results) -> Iterator[Item]:
        yield from plan.conclude(results)
        ran = (job.selected for job in plan.jobs if job.name in results.jobs)
        for selected in {subject_of(it): it for it in ran if it.command}.values():
            yield from stale_items(selected, loaded.outputs(selected)).values()

    return plan._replace(jobs=[*map(loaded.observed, plan.jobs)], conclude=conclude)


class LoadedScripts:
    """The scripts of a project's subjects. The logs of their loaded files go below `folder`."""

    def __init__(self, changes: Changes, folder: pathlib.Path) -> None:
        self._changes = changes
        self._root = changes.root.resolve()
        self._folder = folder.absolute() / "loaded"
        self._read: dict[pathlib.Path, Source] = {}

    @functools.cached_property
    def unignored(self) -> frozenset[pathlib.Path]:
        """The files of the project that Git does not ignore."""
        try:
            return frozenset(self._root / name for name in git.unignored_files(self._root))
        except git.GitError:
            return frozenset(own_files(self._root, reasons=Foreign.HIDDEN | Foreign.INSTALLED))

    @property
    def may_be_generated(self) -> bool:
        """Whether the project has sources for a compiler, or ignored files next to scripts."""
        suffixes = {file.suffix for file in self.unignored} & scripts.SUFFIXES
        if not suffixes or suffixes - scripts.OUTPUTS:
            return bool(suffixes)
        options = ("-z", "--others", "--ignored", "--exclude-standard", "--directory")
        ignored = git.output_or_empty(self._root, "ls-files", *options).split("\0")
        paths = (self._root / name for name in filter(None, ignored))
        return any(not (it.name in _INSTALLED or self._folder.is_relative_to(it)) for it in paths)

    def observed(self, job: Job) -> Job:
        """Return a job whose workers record the files that its programs load."""
        if not job.selected.command:
            return job
        log = self._log_of(job.selected)
        log.parent.mkdir(parents=True, exist_ok=True)
        log.write_bytes(b"")
        return dataclasses.replace(job, loaded_files=str(log))

    def loaded_by(self, selected: Selected) -> list[pathlib.Path]:
        """Return the scripts and the machine code that an observed subject has loaded."""
        paths = loaded_files.read(self._log_of(selected))
        return [path for path in paths if _INSTALLED.isdisjoint(path.parts)]

    def outputs(self, selected: Selected) -> dict[pathlib.Path, Outputs]:
        """Return the outputs of each source that an observed subject has run."""
        has_build = builder.own_build(selected) is not None
        return self.outputs_among(self.loaded_by(selected), has_build=has_build)

    def outputs_among(
        self, files: Iterable[pathlib.Path], *, has_build: bool
    ) -> dict[pathlib.Path, Outputs]:
        """Return the outputs of each source among the files that a subject has loaded."""
        loaded = set(files)
        outputs = collections.defaultdict[pathlib.Path, Outputs](dict)
        for file in loaded & self._changed.keys():
            outputs[file][file] = Freshness.CURRENT
        for path in sorted(path for path in loaded if path.suffix in scripts.OUTPUTS):
            script = Script(path, self.unignored)
            is_recommitted = path in self._changed and bool(self._changed[path].old.text)
            for file in self._possible_sources(script) - loaded:
                if freshness := self._judge(script, file, was_built=has_build or is_recommitted):
                    outputs[file][path] = freshness
        return outputs

    def _possible_sources(self, script: Script) -> set[pathlib.Path]:
        """Return the changed sources, and those that the script's map or name points to."""
        files = {*script.mapped, *self._by_stem.get(script.path.stem, ())} & self._sources
        if not script.mapped and not files - {script.path} and script.path not in self.unignored:
            files = set(self._sources)  # a bundle
        return (files | self._changed.keys()) - {script.path}

    def _judge(self, script: Script, file: pathlib.Path, *, was_built: bool) -> Freshness | None:
        """Return the freshness of a script for a source, or None if that demands nothing."""
        is_changed = file in self._changed
        # A checkout does not show in which order two committed files were made.
        is_committed = bool(self._changes.commit) and script.path in self.unignored
        has_no_time = is_committed and not is_changed and script.path not in self._changed
        is_older = predates(script.path, file) and not has_no_time
        is_product = is_product_file(file.relative_to(self._root), scripts.SUFFIXES)
        is_suspect = is_older or (file in self._previous and not was_built)
        if not (is_changed or (is_product and is_suspect)):
            return None
        source = self._changed.get(file) or self._committed(file)
        if not script.is_made_from(source):
            is_open = script.is_opaque and is_product and source.changes_behavior
            if was_built or not (is_open and (is_changed or is_older)):
                return None
            return Freshness.STALE if is_older else Freshness.UNKNOWN
        judge = functools.partial(script.freshness, is_older=is_older, was_built=was_built)
        found = judge(source, [*self._changed.values()] if is_changed else [source])
        if found is Freshness.STALE and not is_changed:  # the commit may only have moved the code
            found = judge(
                source, [source, *(Source(it, b"") for it in self._possible_sources(script))]
            )
        return None if found is Freshness.UNKNOWN and not (is_changed and is_product) else found

    def _committed(self, file: pathlib.Path) -> Source:
        """Return a source with its last recent change, or else as if all of it were new."""
        if file not in self._read:
            blob = self._previous.get(file)
            before = git.output_or_empty(self._root, "cat-file", "blob", blob) if blob else ""
            source = Source(file, os.fsencode(before))
            # A new comment shows nothing about the commits before it.
            self._read[file] = source if source.changes_behavior else Source(file, b"")
        return self._read[file]

    @functools.cached_property
    def _sources(self) -> set[pathlib.Path]:
        return {it for it in self.unignored if it.suffix in scripts.SUFFIXES and it.is_file()}

    @functools.cached_property
    def _by_stem(self) -> dict[str, list[pathlib.Path]]:
        files = collections.defaultdict(list)
        for file in self._sources:
            files[file.stem].append(file)
        return files

    @functools.cached_property
    def _changed(self) -> dict[pathlib.Path, Source]:
        files = (it for it in self._changes.files if it.suffix in scripts.SUFFIXES and it.is_file())
        sources = (Source(file.resolve(), self._changes.before(file)) for file in files)
        return {it.path: it for it in sources if it.path.is_relative_to(self._root)}

    @functools.cached_property
    def _previous(self) -> dict[pathlib.Path, str]:
        """Git's object for the version that each recently edited source had before that edit."""
        options = ("--raw", "-z", "--no-abbrev", "--no-renames", "--format=", f"-{RECENT_COMMITS}")
        patterns = (f"*{suffix}" for suffix in sorted(scripts.SUFFIXES))
        log = git.output_or_empty(self._root, "log", *options, "--", *patterns)
        return {self._root / name: blob for blob, name in reversed(_MODIFIED.findall(log))}

    def _log_of(self, selected: Selected) -> pathlib.Path:
        return self._folder / corpus_name("files", subject_of(selected))


def subject_of(selected: Selected) -> str:
    """Return the name of a selection without its check."""
    return f"{selected.found.name}@{selected.subject_name}"


def predates(output: pathlib.Path, source: pathlib.Path) -> bool:
    """Return whether an output is older than a source. No build catches up with a future time."""
    return output.stat().st_mtime < source.stat().st_mtime < time.time()


def is_product_file(relative: pathlib.Path, suffixes: Collection[str]) -> bool:
    """Return whether a file has one of some suffixes, and does not look like a test."""
    is_test = roles.suggests_tests(relative.with_suffix(""))
    return relative.suffix in suffixes and not (
        is_test or relative.stem.endswith((".test", ".spec"))
    )


def stale_items(
    selected: Selected, outputs: dict[pathlib.Path, Outputs]
) -> dict[pathlib.Path, Item]:
    """Return an item for each source without a fresh output, all with one cause and fix."""
    stale = {
        file: found
        for file, found in sorted(outputs.items())
        if found and Freshness.CURRENT not in found.values()
    }
    if not stale:
        return {}
    reason = _reason(selected, [pair for found in stale.values() for pair in found.items()])
    return {
        file: not_tested(Owed.FILE, os.path.relpath(file), reason, NOT_TESTED) for file in stale
    }


def _reason(selected: Selected, outputs: Sequence[tuple[pathlib.Path, Freshness]]) -> str:
    subject = short_form(subject_of(selected))
    name = os.path.relpath(os.path.commonpath([path for path, _ in outputs]))
    add_build = f"give {subject} a `build` command in the settings"
    if all(freshness is Freshness.UNKNOWN for _, freshness in outputs):
        return f"a job ran {name}, which may be stale: {add_build}"
    if builder.own_build(selected) is None:
        return f"a job ran a stale {name}: rebuild it, or {add_build}"
    return f"a job ran a stale {name}: correct the `build` of {subject}, which did not update it"
