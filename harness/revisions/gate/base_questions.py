"""Determines how a crash can be replayed on the base, or why the base cannot excuse it."""

from __future__ import annotations

import dataclasses
import itertools
import os
import pathlib
import re
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.changes import local_files
from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.statements import statements_of
from fuzzfarm.harness.crashes import regressions, store, subject_identity
from fuzzfarm.harness.crashes.crash import Crash
from fuzzfarm.harness.engines.programs import renaming
from fuzzfarm.harness.failures.meaning import attached, meaning_of
from fuzzfarm.harness.failures.unnamed import is_unnamed
from fuzzfarm.harness.jobs.plan import Job
from fuzzfarm.harness.planning.comparison import FailingCrash, FailureRepeats
from fuzzfarm.harness.revisions import project_revisions
from fuzzfarm.harness.revisions.changed_code import ChangedCode
from fuzzfarm.harness.revisions.gate.base_replay import Question, TargetForm
from fuzzfarm.harness.revisions.gate.working_tree import WorkingTree, frames_of
from fuzzfarm.harness.revisions.project_revisions import Builder, NotBuildableError
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.discovery import former_names
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.support import git, renames
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.inventory.file_kinds import Kind, is_compiled, kind_of
from fuzzfarm.targets.support.inventory.package_files import is_test
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit import case_files, front_ends, input_sequences
from fuzzfarm.targets.toolkit.kinds import CODE


class PartOfChangeError(FarmError):
    """The change itself shows that a crash counts, whatever the base does."""


def working_tree(change: Changes) -> WorkingTree:
    """Return the files whose code must not run as that of the base. Raise GitError on failure."""
    files = {change.root / name for name in git.unignored_files(change.root)}
    return WorkingTree(change.root, project_root(), frozenset(files))


def question(home: Home, code: ChangedCode, tree: WorkingTree, failing: FailingCrash) -> Question:
    """Return the ways to replay a crash on the base.

    Raise FarmError with the reason if the base cannot excuse the crash.
    """
    crash = _with_latest_rate(store.load(home, failing.crash))
    job = failing.job
    if not failing.is_known:  # keeping the input of an open crash does not claim a fix
        _require_unkept(code.changes, crash, failing)
    is_several = is_unnamed(crash.example.failure)
    others = [it.data for it in crash.samples] if is_several else failing.inputs
    if crash.example.failed < crash.example.tries:  # each input would need hundreds of replays
        others = []
    inputs = tuple(sorted({crash.data, *others}, key=lambda it: (len(it), it)))
    if front_ends.is_of_package(job.name) and not is_several:
        inputs += tuple(call_variants(crash.data, code))
    ways = _ways(home, code, tree, FailureRepeats(crash, job, inputs))
    return Question(crash, job.environment, ways, uses_values=failing.uses_values)


def _with_latest_rate(crash: Crash) -> Crash:
    """Return a crash with the rate of this gate, because an earlier replay may have been lucky."""
    failing = [trial for trial in crash.trials.values() if trial.failed]
    if not failing:
        return crash
    latest = max(failing, key=lambda trial: trial.time_s)
    example = dataclasses.replace(crash.example, failed=latest.failed, tries=latest.tries)
    return dataclasses.replace(crash, example=example)


def of_repeats(
    home: Home, code: ChangedCode, tree: WorkingTree, repeats: FailureRepeats
) -> Question:
    """Return the ways to run the repeats of a crash on the base, or raise like `question`."""
    ways = _ways(home, code, tree, repeats)
    return Question(repeats.crash, repeats.job.environment, ways, is_of_repeats=True)


def _require_unkept(change: Changes, crash: Crash, failing: FailingCrash) -> None:
    folders = {folder.resolve() for folder in regressions.folders_of(failing.job.selected)}
    for file in (it for it in change.files if it.parent in folders and it.is_file()):
        # A change that brings a failing regression input is an incomplete fix.
        data = case_files.decisions_in(file.read_bytes())
        if file.name in (crash.id, *crash.aliases) or data in failing.inputs:
            name = os.path.relpath(file)
            raise PartOfChangeError(f"its regression input {name} is part of the change")


def _ways(
    home: Home, code: ChangedCode, tree: WorkingTree, repeats: FailureRepeats
) -> tuple[TargetForm, ...]:
    crash = repeats.crash
    job = repeats.job
    inputs = tuple(repeats.inputs)
    change = code.changes
    if reason := next(_obstacles(change, tree, job, crash), ""):
        raise FarmError(reason)
    # The job has the binary of the working tree in its settings.
    unbuilt, *_ = select([job.selected.name], discover())
    try:
        today = project_revisions.builder_of(home, crash, unbuilt, None)
    except NotBuildableError as error:
        raise FarmError(f"the base cannot be built: {error.cause}") from None
    if f"{tree.top}/" in today.command:  # it would build, or even overwrite, the working tree
        raise FarmError("the base cannot be built: the build command names the working tree")
    own = dataclasses.replace(today, harness=(), command="", targets_from=None, base=change.commit)
    if on_base := subject_identity.name_on_base(job.selected, change):
        name = own.name.replace(job.selected.subject_name, f"{CODE}://{on_base}", 1)
        own = dataclasses.replace(own, name=name)
    found = job.selected.found
    harness = today.harness + (() if found.built_in else (found.folder,))
    if found.is_kit:  # like a built-in target, it judges both versions by today's rules
        own = dataclasses.replace(own, has_todays_harness=True, targets_from=tree.project)
        own = dataclasses.replace(own, harness=(found.folder,))
        harness = today.harness
    missing = tuple(it for it in harness if _is_added(change, it))
    # The base may have a Go function in another file of its package.
    ways = [TargetForm(own, inputs)] if today.is_native or not missing else []
    if today.command:  # the change may be the one that adds the command to the settings
        ways.append(TargetForm(dataclasses.replace(own, command=today.command), inputs))
    ways += _under_earlier_names(job, own, inputs, code)
    if missing and not _lies_in(tree.failing_file(crash.example.failure), harness):
        ways.append(TargetForm(dataclasses.replace(own, harness=missing), inputs))
    if job.selected.program is not None:  # the change may be the one that adds the glue
        return (TargetForm(dataclasses.replace(own, harness=(*own.harness, *harness)), inputs),)
    if not ways:
        raise PartOfChangeError(f"it fails in {os.path.relpath(missing[0])}, which the base lacks")
    return tuple(ways)


def _obstacles(change: Changes, tree: WorkingTree, job: Job, crash: Crash) -> Iterator[str]:
    """Yield the reasons why a failure of the base would prove nothing."""
    failure = crash.example.failure
    found = job.selected.found
    is_in_project = found.built_in and found.folder.is_relative_to(tree.project)
    if is_in_project and found.folder / "__init__.py" in tree.files:
        yield "the base would be run by the fuzzfarm of the change"
    if job.server_names and not job.selected.command:
        yield "the server has no command that could start that of the base"
    is_python = job.usual_engine.is_python and not job.selected.command
    is_in_extension = is_python and (failure.tool or failure.kind == "death")
    if is_in_extension and any(map(is_compiled, change.files)):
        yield "the change has compiled sources, and the extensions of the base are not built"
    files = {frame.file for frame in frames_of(failure)}
    if any(_kind(change, it) in (Kind.ALL, Kind.DATA) for it in change.files):
        for path in local_files.generated(change.root, change.files):
            if any(pathlib.Path(it).is_relative_to(path) for it in files):
                yield f"{os.path.relpath(path)} is generated, and may differ on the base"


def _kind(change: Changes, file: pathlib.Path) -> Kind:
    return kind_of(file.relative_to(change.root))


def _is_added(change: Changes, path: pathlib.Path) -> bool:
    """Return whether the base lacks a file or folder of the repository."""
    if not path.is_relative_to(change.root) or path == change.root:
        return False
    if not any(it.is_relative_to(path) for it in change.files) and path.is_dir():
        return False  # such as an installed package in the project's environment
    name = f"{change.commit}:{path.relative_to(change.root)}"
    return not git.output_or_empty(change.root, "rev-parse", "--verify", "--quiet", name)


def _lies_in(file: pathlib.Path | None, harness: Sequence[pathlib.Path]) -> bool:
    """Return whether the file that failed may be part of the harness or the tests."""
    if file is None or is_test(file.stem, str(file)):
        return True
    return any(map(file.is_relative_to, harness))


def _under_earlier_names(
    job: Job, builder: Builder, inputs: tuple[bytes, ...], code: ChangedCode
) -> Iterator[TargetForm]:
    """Yield the ways to run a harness, function or test that may have been renamed."""
    described = job.selected.subject.described
    name = builder.name
    if test_of := job.usual_engine.inputs.test_name:
        test = test_of(input_sequences.split(inputs[0])[-1]) or ""
        file, *scopes = test.partition("[")[0].split("::")
        location = renames.Location(file, "".join(scopes[-1:]))
        for old in renames.earlier(builder.root, location) if scopes else ():
            ids = ("::".join((it.file, *scopes[:-1], it.definition)) for it in (location, old))
            new_id, old_id = (it.encode() for it in ids)
            renamed = tuple(
                attached(data.replace(new_id, old_id, 1), meaning_of(data)) for data in inputs
            )
            yield TargetForm(
                dataclasses.replace(builder, name=name.replace(file, old.file)), renamed
            )
    elif described is not None and described.identity:
        identities = sorted(former_names.identities(described))
        if front_ends.of(name).generates_calls and not front_ends.is_of_package(name):
            # Git cannot follow a function that its module only imports.
            identities += itertools.islice(earlier_names(described.identity, code), 1)
        for identity in identities:
            new = described.identity
            earlier = identity
            if new not in name:  # Go and cargo-fuzz have its last part in an option
                new, earlier = (f"={re.split('[/.:]', it)[-1]}" for it in (new, earlier))
            if new in name and new != earlier:
                yield TargetForm(
                    dataclasses.replace(builder, name=name.replace(new, earlier, 1)), inputs
                )


def call_variants(data: bytes, code: ChangedCode) -> list[bytes]:
    """Return the program with the names that its callables may have on the base."""
    return renaming.variants(data, lambda name: earlier_names(name, code))


def earlier_names(name: str, code: ChangedCode) -> Iterator[str]:
    """Yield the definition behind a name, or if that is new, those that the change removes."""
    module_name, _, qualname = name.partition(":")
    first, dot, rest = qualname.partition(".")
    packages = filter(None, map(code.package_of, code.entries))
    folders = (*{str(package.import_root) for package in packages}, *locating.search_folders())
    module = locating.find(module_name, folders)
    found = module and Sources(folders).lookup(module, first)
    if not found or found.module.file is None:
        return
    defined, file = getattr(found.node, "name", first) + dot + rest, found.module.file
    if file not in code.entries or defined in _definitions(code.changes.before(file)):
        yield f"{found.module.name}:{defined}"
        return
    removed = [old for old in _removed(code, folders) if old[1].count(".") == defined.count(".")]
    last = defined.rpartition(".")[2]
    removed.sort(key=lambda old: (old[1].rpartition(".")[2] != last, old[0] != found.module.name))
    yield from map(":".join, removed)


def _removed(code: ChangedCode, folders: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield the module and the name of each definition that is no longer in its file."""
    for file in code.entries:
        roots = [folder for folder in map(pathlib.Path, folders) if file.is_relative_to(folder)]
        if file.suffix != ".py" or not roots:
            continue
        parts = file.relative_to(max(roots)).with_suffix("").parts
        now = _definitions(file.read_bytes()) if file.is_file() else set()
        for name in sorted(_definitions(code.changes.before(file)) - now):
            yield ".".join(parts).removesuffix(".__init__"), name


def _definitions(source: bytes) -> set[str]:
    return {statement.scope for statement in statements_of(source) if statement.is_definition}
