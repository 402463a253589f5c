"""Determines which targets a change affects, and why."""

from __future__ import annotations

import dataclasses
import functools
import itertools
import pathlib
import shlex
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness import revisions
from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.revisions.import_graph import ImportGraph, ImportReach, names_of
from fuzzfarm.targets.discovery import seed_settings
from fuzzfarm.targets.discovery.registry import Found
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.support.inventory.file_kinds import Kind, kind_of
from fuzzfarm.targets.support.user_code import split_options
from fuzzfarm.targets.toolkit import front_ends
from fuzzfarm.targets.toolkit.front_ends import CommonSettings
from fuzzfarm.targets.toolkit.kinds import spelled

_CORPORA: Final = frozenset(("corpus", "corpora", "artifacts", "seeds", "seed_corpus"))
_HARNESS: Final = pathlib.Path(revisions.__file__).resolve().parents[1]
_WORKERS: Final = (
    "fuzzfarm.harness.workers",
    "fuzzfarm.harness.engines",
    *(
        f"fuzzfarm.harness.engines.{file.parent.name}"
        for file in sorted(_HARNESS.glob("engines/*/__init__.py"))
    ),
)
"""The fuzzfarm packages that run in the workers of every target."""
_SHOWN: Final = 1
"""The number of files that a reason names. The others are only counted."""


@dataclasses.dataclass(frozen=True, slots=True)
class Choice:
    """The decision whether to fuzz a target, with the reason as text."""

    name: str
    runs: bool
    why: str
    jobs: frozenset[str] = frozenset()
    is_suite: bool = False
    files: frozenset[pathlib.Path] = frozenset()
    """The changed files that it may use, as absolute paths."""
    imported: frozenset[pathlib.Path] = frozenset()
    """Those of them that it imports, or that lie in a package which it imports."""
    inputs: frozenset[pathlib.Path] = frozenset()
    """Those of them that are its seeds, dictionaries, regression inputs or triage decisions."""


@dataclasses.dataclass(frozen=True, slots=True)
class Changed:
    """The changed files, grouped by kind. `for_all` is the reason why all targets run, or ""."""

    root: pathlib.Path
    code: tuple[pathlib.Path, ...] = ()
    data: tuple[pathlib.Path, ...] = ()
    owned: Mapping[str, tuple[pathlib.Path, ...]] = dataclasses.field(default_factory=dict)
    """The changed seeds, dictionaries, regression inputs and triage decisions of each target."""
    count: int = 0
    for_all: str = ""
    shared: tuple[pathlib.Path, ...] = ()
    """The files that any target may use."""


def name_of(selected: Selected) -> str:
    """Return the name to report for a selection: its target, tests, harness or function."""
    if selected.subject.described is not None:
        return seed_settings.code_name(selected)
    if engine_of(selected.check).capabilities.tests_project:
        return spelled(selected.subject_name).argument
    return selected.found.name


def choose(
    selected: Sequence[Selected], known: Collection[Found], changes: Changes
) -> list[Choice]:
    """Decide for each selected target whether it runs. `known` are all targets that own data."""
    changed = sorted_out(changes, known)
    groups: dict[str, list[Selected]] = {}
    for one in selected:
        groups.setdefault(name_of(one), []).append(one)
    paths = dict.fromkeys(path for one in selected for path in one.found.sys_path)
    # Harnesses in different folders may each have a helper module of the same name.
    project_for = functools.cache(lambda folders: ImportGraph(changes.root, (*folders, *paths)))
    choices = []
    for name, group in groups.items():
        described = group[0].subject.described
        if engine_of(group[0].check).prepare is not None and not changes.unknown:
            choice = _native_choice(name, group[0], changes)
        else:
            project = project_for(described.folders if described else ())
            choice = _choice(name, group, changed, project)
        jobs = frozenset(item.name for item in group)
        is_suite = engine_of(group[0].check).capabilities.tests_project
        choices.append(dataclasses.replace(choice, jobs=jobs, is_suite=is_suite))
    return choices


def sorted_out(changes: Changes, known: Collection[Found]) -> Changed:
    """Group the changed files by kind."""
    if changes.unknown:
        return Changed(changes.root, for_all="the changed files could not be determined")
    code: list[pathlib.Path] = []
    data: list[pathlib.Path] = []
    owned: dict[str, tuple[pathlib.Path, ...]] = {}
    for_all: dict[pathlib.Path, str] = {}
    for file in changes.files:
        path, real = file.relative_to(changes.root), file.parent.resolve() / file.name
        kind = kind_of(path)
        if kind is Kind.ALL and path.name == "setup.py" and any(_packages(changes.root, path)):
            kind = Kind.CODE  # it is an ordinary module of a package
        owners = [found.name for found in known if _owns(found, real, kind)]
        owned.update({name: (*owned.get(name, ()), path) for name in owners})
        if owners or kind is Kind.NOTHING:
            continue
        if _is_harness(real):
            for_all[path] = f"{_shown(path)} changed, which is part of fuzzfarm itself"
        elif kind is Kind.ALL:
            for_all[path] = f"{_shown(path)} changed, which may affect every target"
        elif kind is Kind.CODE:
            code.append(path)
        elif kind is Kind.DATA and not any(_packages(changes.root, path)):
            for_all[path] = f"{_shown(path)} changed, and any target may read it"
        else:
            data.append(path)
    count, why = len(changes.files), next(iter(for_all.values()), "")
    return Changed(changes.root, tuple(code), tuple(data), owned, count, why, tuple(for_all))


def _owns(found: Found, file: pathlib.Path, kind: Kind) -> bool:
    """Return whether a file belongs to a target.

    A target owns its seeds, dictionaries, regression inputs and triage decisions, and any data or
    text file in its folder.
    """
    if any(file.is_relative_to(path.resolve()) for path in (found.corpus, rulings.place(found))):
        return True
    return kind in (Kind.DATA, Kind.TEXT) and file.is_relative_to(found.folder)


def _choice(name: str, group: Sequence[Selected], changed: Changed, project: ImportGraph) -> Choice:
    own = (*changed.owned.get(group[0].found.name, ()), *_companions(group[0], changed))
    imported, hidden = _imported(group, changed, project)
    # A program in any language may load any file, which no import graph shows.
    by_program = (*changed.code, *changed.data) if group[0].command else ()
    by_name = changed.code if hidden else ()
    if changed.for_all:
        why = changed.for_all
    elif own:
        why = f"its own data changed: {_listed(own)}"
    elif by_program:
        why = f"its program may use {_listed(by_program)}, which changed"
    elif imported:
        why = f"it uses {_listed(imported)}, which changed"
    elif by_name:
        why = f"{_listed(by_name)} changed, and {hidden} may import any module"
    else:
        return _unaffected(name, changed.count)

    def absolute(*paths: pathlib.Path) -> frozenset[pathlib.Path]:
        return frozenset(changed.root / path for path in paths)

    files = absolute(*changed.shared, *own, *by_program, *imported, *by_name)
    return Choice(name, True, why, files=files, imported=absolute(*imported), inputs=absolute(*own))


def _imported(
    group: Sequence[Selected], changed: Changed, project: ImportGraph
) -> tuple[list[pathlib.Path], str]:
    """Return the changed files that a target imports or finds in its packages.

    The second value is the location of an import whose name is computed, or "".
    """
    if group[0].command or not (changed.code or changed.data):
        return [], ""
    modules = {*_modules(group), *(name for top in _WORKERS for name in project.below(top))}
    for item in group:  # a run of a package calls its modules, even if nothing imports them
        if front_ends.is_of_package(item.name):
            modules.update(name for top in item.subject.instrument for name in project.within(top))
    # Parsing all of a large project takes seconds, and adds nothing once each change is found.
    wanted = [] if changed.data else [(changed.root / file).resolve() for file in changed.code]
    files = (*_tests(group, project), *_files(group, project))
    reach = project.reach(modules, files, until=wanted)
    code = [file for file in changed.code if _is_imported(file, changed.root, reach)]
    data = [it for it in changed.data if not reach.packages.isdisjoint(_packages(changed.root, it))]
    return [*code, *data], reach.hidden


def _native_choice(name: str, selected: Selected, changes: Changes) -> Choice:
    root = changes.root.resolve()
    files = [root / file.relative_to(changes.root) for file in changes.files]
    own, used = own_data(selected, files), used_by_binary(selected, files, root)
    if own or used:
        listed = _listed([file.relative_to(root) for file in own or used])
        why = f"its own data changed: {listed}"
        if not own:
            why = f"it may be built from {listed}, which changed"
        return Choice(name, True, why, files=frozenset((*own, *used)), inputs=frozenset(own))
    return _unaffected(name, len(files))


def _unaffected(name: str, count: int) -> Choice:
    files = "the changed file" if count == 1 else f"any of the {count} changed files"
    return Choice(name, runs=False, why=f"it does not use {files}" if count else "nothing changed")


def _companions(selected: Selected, changed: Changed) -> list[pathlib.Path]:
    """Return the changed seeds, dictionary and options of a harness."""
    subject = selected.subject
    if subject.described is None:
        return []
    paths = [
        *CommonSettings.of_subject(subject).seeds,
        *map(str, seed_settings.folders_of(selected)),
    ]
    paths += [subject.inputs.dictionary] if subject.inputs and subject.inputs.dictionary else []
    paths += (f"{file.removesuffix('.py')}.options" for file in subject.described.files)
    own = [pathlib.Path(path).resolve() for path in paths]
    root = changed.root.resolve()
    return [
        it for it in (*changed.data, *changed.code) if any(map((root / it).is_relative_to, own))
    ]


def _files(group: Sequence[Selected], project: ImportGraph) -> list[pathlib.Path]:
    """Return the project's files that a harness or function is loaded from."""
    described = (one.subject.described for one in group)
    files = (pathlib.Path(file).resolve() for it in described if it for file in it.files)
    return [file for file in files if project.is_own(file)]


def _is_imported(file: pathlib.Path, root: pathlib.Path, reach: ImportReach) -> bool:
    """Return whether a source file is imported, or may have been before it was deleted."""
    path = root / file
    if path.exists():
        return path.resolve() in reach.files
    return any(name in reach.names for name in names_of(file))


def _packages(root: pathlib.Path, file: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the packages that contain a file, innermost first. Their code may read the file."""
    for folder in file.parents[:-1]:
        if (root / folder / "__init__.py").is_file():
            yield (root / folder).resolve()


def _is_harness(file: pathlib.Path) -> bool:
    """Return whether a file is harness code, which runs with every target. Tests are excluded."""
    return file.is_relative_to(_HARNESS) and "tests" not in file.relative_to(_HARNESS).parts


def _modules(group: Sequence[Selected]) -> set[str]:
    """Return the modules that the checks and subjects of a target refer to."""
    found = {one.found.module for one in group}
    for one in group:
        found.update(one.subject.instrument)
        argument = spelled(one.subject_name).argument
        parts: tuple[Any, ...] = (one.check, one.subject, one.check.inputs(one.subject))
        texts = [getattr(part, field.name) for part in parts for field in dataclasses.fields(part)]
        if one.subject.described is not None:  # options such as `inverse` name further functions
            texts += (text for values in split_options(argument)[1].values() for text in values)
        for text in (argument, *texts):
            module, colon, _ = text.partition(":") if isinstance(text, str) else ("", "", "")
            if colon and all(word.isidentifier() for word in module.split(".")):
                found.add(module)
    return found


def _tests(group: Sequence[Selected], project: ImportGraph) -> list[pathlib.Path]:
    """Return the files of a test suite that pytest may collect, and those with its fixtures."""
    found: list[pathlib.Path] = []
    for one in group:
        if not engine_of(one.check).capabilities.tests_project:
            continue
        for word in shlex.split(spelled(one.subject_name).argument):
            path = pathlib.Path(word.partition("::")[0])
            if path.is_dir():
                found += (file for file in path.rglob("*.py") if project.is_own(file.resolve()))
            elif path.is_file():
                found.append(path)
            around = (folder / "conftest.py" for folder in path.resolve().parents)
            found += (file for file in around if project.is_own(file) and file.is_file())
    return found


def _listed(files: Sequence[pathlib.Path]) -> str:
    more = len(files) - _SHOWN
    return ", ".join(map(_shown, files[:_SHOWN])) + (f" and {more} more" if more > 0 else "")


def _shown(file: pathlib.Path) -> str:
    """Return a path as one line, quoted if it contains unprintable characters."""
    name = str(file)
    return name if name.isprintable() else repr(name)


def own_data(selected: Selected, files: Iterable[pathlib.Path]) -> list[pathlib.Path]:
    """Return the absolute `files` that are the target's seeds, dictionary or options."""
    subject = selected.subject
    settings = CommonSettings.of_subject(subject)
    paths = [*settings.seeds, *map(str, seed_settings.folders_of(selected))]
    paths += [subject.inputs.dictionary] if subject.inputs and subject.inputs.dictionary else []
    options = f"{pathlib.Path(settings.binary).name}.options"
    own = _resolved(paths)
    return [file for file in files if file.name == options or any(map(file.is_relative_to, own))]


def used_by_binary(
    selected: Selected, files: Sequence[pathlib.Path], root: pathlib.Path
) -> list[pathlib.Path]:
    """Return the absolute `files` that may go into the target's binary.

    A file counts unless it is known not to. The settings may list all `sources`. The compiler's
    own list settles it only for files in its language, because a build may read any other file.
    """
    described, front_end = selected.subject.described, front_ends.named(selected.found.name)
    settings = CommonSettings.of_subject(selected.subject)
    sources, compiled = _resolved(settings.sources), _resolved(settings.compiled)
    decisions = rulings.place(selected.found).parent.resolve()

    def is_used(file: pathlib.Path) -> bool:
        if any(map(file.is_relative_to, (*sources, *compiled))):
            return True
        if sources:
            return file.name == "pyproject.toml"  # it holds the build command
        if described and (known := front_end.is_built_from(described, file)) is not None:
            return known
        path = file.relative_to(root)
        kind = kind_of(path)
        if kind is Kind.DATA and (file.is_relative_to(decisions) or _is_fuzzer_data(path)):
            return False
        if kind is Kind.CODE:  # it may generate sources for a binary, unlike for cargo and go
            return front_ends.is_one_binary(selected.name)
        return kind in (Kind.ALL, Kind.DATA)

    return [file for file in files if is_used(file)]


def _is_fuzzer_data(path: pathlib.Path) -> bool:
    """Return whether a file is a seed, a dictionary or the options of some fuzz target."""
    folders = path.parts[:-1]
    if path.suffix in (".dict", ".options") or path.name.endswith("_seed_corpus.zip"):
        return True
    is_go_seed = ("testdata", "fuzz") in itertools.pairwise(folders)
    return is_go_seed or any(it in _CORPORA or it.endswith("_seed_corpus") for it in folders)


def _resolved(paths: Iterable[str]) -> set[pathlib.Path]:
    return {pathlib.Path(path).resolve() for path in paths}
