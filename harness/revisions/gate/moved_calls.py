"""Finds the names that the callables of the working tree may have on the base."""

from __future__ import annotations

import pathlib
from collections.abc import Iterator

from fuzzfarm.harness.changes.statements import statements_of
from fuzzfarm.harness.engines.programs import renaming
from fuzzfarm.harness.revisions.changed_code import ChangedCode
from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.support.source import locating


def variants(data: bytes, code: ChangedCode) -> list[bytes]:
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
