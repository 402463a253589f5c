"""Finds what belongs to the project and is used by no job, so that a run can name it."""

from __future__ import annotations

import contextlib
import difflib
import functools
import os
import pathlib
import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.engines.registry import engine_of
from fuzzfarm.harness.events.events import LeftOut
from fuzzfarm.harness.events.records import Item
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.workers.protocol.evidence import Owed
from fuzzfarm.targets.discovery import attached_servers, cluster_tables, project_code
from fuzzfarm.targets.discovery.former_names import C_SUFFIXES
from fuzzfarm.targets.discovery.ignored import SETTING, is_ignored
from fuzzfarm.targets.discovery.project_code import PartKind
from fuzzfarm.targets.discovery.registry import Found, Registry
from fuzzfarm.targets.discovery.selection import Selected, select
from fuzzfarm.targets.frontends.project_parts import DISCOVERED, Parts
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.foreign_folders import own_files
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit import dictionaries
from fuzzfarm.targets.toolkit.front_ends import CommonSettings, is_of_package
from fuzzfarm.targets.toolkit.harvest.folders import SEED_PARENTS
from fuzzfarm.targets.toolkit.servers.settings import TABLE

REGRESSIONS: Final = "regression input"
"""The kind of omission with which a gate gives no verdict."""
OTHER_INPUTS: Final = "kept input"
"""The kind for the regression inputs of a built-in target, which runs only if it is named."""
_COMPANION: Final = re.compile(
    r"(.+?)(?:[-_]seeds?(?:_corpus)?|_corpus)(?:\.zip)?|(.+)\.(dict|options)"
)
_ENTRY: Final = re.compile(rb"\bint\s+LLVMFuzzerTestOneInput\s*\([^;{]*\)\s*\{")


def of_selection(selected: Sequence[Selected], taken: Collection[pathlib.Path]) -> list[LeftOut]:
    """Return the unused files near the selected code. `taken` are the inherited inputs."""
    suites = [it for it in selected if engine_of(it.check).capabilities.tests_project]
    lost = [path for it in suites[:1] for path in regressions.without_test(it) if path not in taken]
    reason = "the test no longer exists; restore it, or delete the input"
    return [*_event(REGRESSIONS, lost, reason), *_companions(selected)]


def of_project(
    selected: Sequence[Selected], registry: Registry, taken: Collection[pathlib.Path]
) -> list[LeftOut]:
    """Return what a run without a selection does not use, in addition to `of_selection`."""
    return [
        *_entries(selected),
        *_applications(selected, registry),
        *_unlisted_harnesses(selected),
        *_unbuilt_sources(selected),
        *_regressions(selected, registry, taken),
    ]


def dictionary_notices(paths: Iterable[pathlib.Path | None]) -> Iterator[str]:
    """Yield a warning for each of these dictionaries that has malformed lines."""
    for path in filter(None, dict.fromkeys(paths)):
        mistakes: list[str] = []
        with contextlib.suppress(FarmError):  # the workers of its jobs report an unreadable file
            dictionaries.read(path, mistakes.append)
        if mistakes:
            skipped = f"{len(mistakes)} malformed line{'s' * (len(mistakes) > 1)}"
            yield f"skipping {skipped} of the dictionary {os.path.relpath(path)}: {mistakes[0]}"


def packages(selected: Sequence[Selected], registry: Registry) -> Iterator[LeftOut]:
    """Yield the packages that a run without a selection leaves out in favour of other jobs."""
    if not any(is_of_package(item.name) for item in selected):
        names = (part.name for part in Parts(registry).of(PartKind.PACKAGE))
        yield from _event("target", names, "a whole package runs only if you select it by name")


def items_of(unused: Sequence[LeftOut], *, is_strict: bool) -> Iterator[Item]:
    """Yield the items of the account for the kept inputs that no job replays."""
    for event in unused:
        if event.kind in (REGRESSIONS, OTHER_INPUTS):
            code = MissingError.exit_code if is_strict and event.kind == REGRESSIONS else 0
            yield from (not_tested(Owed.KEPT_INPUT, it, event.reason, code) for it in event.names)


def _event(kind: str, parts: Iterable[pathlib.Path | str], reason: str) -> Iterator[LeftOut]:
    kept = (it for it in parts if not is_ignored(it))
    if names := [os.path.relpath(it) if isinstance(it, pathlib.Path) else it for it in kept]:
        yield LeftOut(kind, tuple(dict.fromkeys(names)), reason)


def _entries(selected: Sequence[Selected]) -> Iterator[LeftOut]:
    """Yield the clusters and servers of the settings that run only if they are named."""
    subjects = {it.subject_name for it in selected}
    tables = cluster_tables.tables()[1]
    clusters = [f"cluster@{name}" for name in tables if f"cluster://{name}" not in subjects]
    yield from _event("target", clusters, "a cluster needs a run of its own; select it by name")
    servers = [it for it in attached_servers.entries().values() if it.address]
    reason = "a server that you start yourself runs only if you select it by name"
    yield from _event("target", (f"{it.target}@{it.name}" for it in servers), reason)


def _applications(selected: Sequence[Selected], registry: Registry) -> Iterator[LeftOut]:
    chosen = {item.subject_name.partition("://")[2] for item in selected}
    names = (part.name for part in Parts(registry).of(PartKind.APPLICATION))
    reason = f"an application needs an entry in [{TABLE}], and the extra `api`"
    yield from _event("target", (name for name in names if name not in chosen), reason)


def _unlisted_harnesses(selected: Sequence[Selected]) -> Iterator[LeftOut]:
    file, table = find_project(pathlib.Path.cwd()) or (pathlib.Path(), {})
    if not table.get("harnesses"):  # an empty list switches the search off
        return
    sources = (it.subject.described.source for it in selected if it.subject.described)
    used = {pathlib.Path(source).resolve() for source in sources if source}
    others = (it for it in project_code.harnesses_below(file.parent) if it.resolve() not in used)
    yield from _event("target", others, f"add the path to `harnesses`, or to {SETTING}")


def _unbuilt_sources(selected: Sequence[Selected]) -> Iterator[LeftOut]:
    """Yield the C and C++ fuzz targets if there are fewer binaries than those."""
    root, sources = project_root(), list[pathlib.Path]()
    if not project_code.is_project(root):
        return
    for file in own_files(root, C_SUFFIXES):
        is_likely = "fuzz" in str(file.relative_to(root)).lower()
        if is_likely and file.is_file() and _ENTRY.search(file.read_bytes()):
            sources.append(file)
    paths = (CommonSettings.of_subject(it.subject).binary for it in selected)
    binaries = [pathlib.Path(it) for it in paths if it]
    stems = {binary.name for binary in binaries}
    if len(sources) > len(binaries):
        reason = f"no binary was found; build one in [[tool.fuzzfarm.builds]], or use {SETTING}"
        yield from _event("target", (it for it in sources if it.stem not in stems), reason)
    used = _used_files(selected)
    beside = (path for it in sources if it.stem in stems for path in _named_after(it))
    reason = "it is used only next to the binary; let the build make a copy there"
    copied = {path.name for path in used} | {f"{stem}.options" for stem in stems}
    yield from _event("seed file", (it for it in beside if it.name not in copied), reason)


def _named_after(source: pathlib.Path) -> Iterator[pathlib.Path]:
    return (path for path, owner in _candidates(source.parent) if owner == source.stem)


def _used_files(selected: Sequence[Selected]) -> set[pathlib.Path]:
    seeds = [path for it in selected for path in CommonSettings.of_subject(it.subject).seeds]
    dictionaries = [it.subject.inputs.dictionary for it in selected if it.subject.inputs]
    return {pathlib.Path(path) for path in (*seeds, *dictionaries) if path}


def _candidates(folder: pathlib.Path) -> Iterator[tuple[pathlib.Path, str]]:
    """Yield the seeds, dictionaries and options in a folder, each with the name that it is for."""
    for path in sorted(folder.glob("[!.]*")):
        if (found := _COMPANION.fullmatch(path.name)) and path.name not in SEED_PARENTS:
            yield path, found[1] or found[2]
    for parent in SEED_PARENTS:
        yield from ((path, path.name) for path in sorted(folder.glob(f"{parent}/[!.]*/")))


def _companions(selected: Sequence[Selected]) -> Iterator[LeftOut]:
    """Yield the seeds, dictionaries and options whose names fit no harness in their folder."""
    names: dict[pathlib.Path, set[str]] = {}
    for item in selected:
        if own := CommonSettings.of_subject(item.subject).companions_of:
            names.setdefault(pathlib.Path(own).parent, set()).add(pathlib.Path(own).name)
    used = _used_files(selected)
    for folder, stems in names.items():
        siblings = (*folder.glob("*"), *folder.glob("fuzz_targets/*"))
        owners = {it.stem for it in siblings if it.is_file() and not _COMPANION.fullmatch(it.name)}
        for path, owner in _candidates(folder):
            is_used = path in used or (path.suffix == ".options" and owner in stems)
            if is_used or (owner in owners and owner not in stems):
                continue
            near = difflib.get_close_matches(owner, stems, 1, 0.6)
            # Dictionaries and folders with other names may have nothing to do with fuzzing.
            if near or "seed_corpus" in path.name or path.parent != folder:
                right = _right_name(path, folder, (*near, *sorted(stems))[0])
                reason = f"the name fits no harness; rename it to {right}, or add it to {SETTING}"
                yield from _event("seed file", [path], reason)


def _right_name(path: pathlib.Path, folder: pathlib.Path, stem: str) -> str:
    if path.parent != folder:
        return stem
    return stem + ("" if path.suffix in (".dict", ".options") else "_seed_corpus") + path.suffix


def _regressions(
    selected: Sequence[Selected], registry: Registry, taken: Collection[pathlib.Path]
) -> Iterator[LeftOut]:
    """Yield the regression inputs that no job of the project replays."""
    claimed = {*taken, *(folder for it in selected for folder in regressions.folders_of(it))}
    named_only = {it.name for it in attached_servers.entries().values() if it.address}
    named_only.update(cluster_tables.tables()[1])
    of_the_gate = functools.cache(lambda: _discovered_folders(registry))
    lost, others = list[pathlib.Path](), list[pathlib.Path]()
    for folder, found in _regression_folders(selected, registry):
        if folder in claimed or folder.name.partition("-")[2] in named_only:
            continue
        check = found.target.checks.get(folder.name) if found else None
        is_suite = check is not None and engine_of(check).capabilities.tests_project
        is_optional = (check is not None and not is_suite) or folder in of_the_gate()
        (others if is_optional else lost).extend(regressions.files_in(folder))
    reason = (
        "the harness, function or check is not part of the project; restore it, add it to the "
        "settings, or delete the input"
    )
    yield from _event(REGRESSIONS, lost, reason)
    yield from _event(OTHER_INPUTS, others, "the check runs only if you select it by name")


def _discovered_folders(registry: Registry) -> set[pathlib.Path]:
    """Return the folders for the regression inputs of the project's packages and applications."""
    folders: set[pathlib.Path] = set()
    for part in Parts(registry).of(*DISCOVERED):
        with contextlib.suppress(FarmError):  # then nothing can replay them
            for item in select(part.selections, registry):
                folders.update(regressions.folders_of(item))
    return folders


def _regression_folders(
    selected: Sequence[Selected], registry: Registry
) -> Iterator[tuple[pathlib.Path, Found | None]]:
    project = find_project(pathlib.Path.cwd())
    for root in dict.fromkeys((project_root(), project[0].parent if project else project_root())):
        for folder in sorted(root.glob(f".fuzzfarm/*/{regressions.FOLDER}/[!.]*/")):
            yield folder, registry.found.get(folder.parts[-3])
    for found in (it for it in registry.found.values() if not it.built_in):
        if found.corpus.resolve().is_relative_to(project_root().resolve()):
            yield from ((it, found) for it in found.corpus.glob(f"{regressions.FOLDER}/[!.]*/"))
    described = (it.subject.described for it in selected)
    for parent in {
        pathlib.Path(it.regressions).parent for it in described if it and it.regressions
    }:
        yield from ((folder, None) for folder in sorted(parent.glob("[!.]*/")))
