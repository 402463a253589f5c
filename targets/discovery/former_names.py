"""Derives what a harness, a function or a test was called before it was renamed or moved."""

from __future__ import annotations

import itertools
import pathlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support import renames
from fuzzfarm.targets.support.git import output_or_empty
from fuzzfarm.targets.support.renames import Location
from fuzzfarm.targets.support.user_code import project_root
from fuzzfarm.targets.toolkit.kinds import Described

MOST_SOURCES: Final = 3
"""The number of files that are followed if several define the same name."""
C_SUFFIXES: Final = (".c", ".cc", ".cpp", ".cxx")


def identities(described: Described) -> set[str]:
    """Return candidates for the earlier values of `Described.identity`."""
    found: set[str] = set()
    for location in _locations(described):
        for old in renames.earlier(project_root(), location):
            found.update(_variants(described.identity, location, old))
    return found - {described.identity}


def definitions(described: Described) -> set[str]:
    """Return the earlier names of the function or class."""
    root = project_root()
    olds = (old for it in _locations(described) for old in renames.earlier(root, it))
    return {old.definition for old in olds} - {described.definition}


def _locations(described: Described) -> list[Location]:
    """Return the files that define the code, which a package may only import."""
    root, source, name = project_root(), pathlib.Path(described.source), described.definition
    if not described.source or not source.is_relative_to(root):
        return []
    if not name and source.suffix in (".py", ".rs"):
        return [Location(str(source.relative_to(root)))]
    if not name:  # a binary usually has the name of its source file
        files = _listed(root, *(f"*{source.name}{suffix}" for suffix in C_SUFFIXES))
        return [Location(it) for it in files if pathlib.Path(it).stem == source.name]
    if source.is_file() and _defines(source, name):
        return [Location(str(source.relative_to(root)), name)]
    folder = (source if source.is_dir() else source.parent).relative_to(root)
    files = _listed(root, f"{folder}/*{source.suffix if source.is_file() else '_test.go'}")
    defining = (Location(it, name) for it in files if _defines(root / it, name))
    return list(itertools.islice(defining, MOST_SOURCES))


def _listed(root: pathlib.Path, *patterns: str) -> list[str]:
    listing = ("ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", *patterns)
    return [it for it in output_or_empty(root, *listing).split("\0") if (root / it).is_file()]


def _defines(file: pathlib.Path, name: str) -> bool:
    return name in renames.definitions(file.read_text("utf-8", "replace"))


def _variants(identity: str, new: Location, old: Location) -> Iterator[str]:
    """Yield the identity with each combination of the differences between two locations."""
    pairs = dict(zip(_spellings(new), _spellings(old), strict=True))
    changed = [(ours, theirs) for ours, theirs in pairs.items() if ours and ours != theirs]
    for size in range(1, len(changed) + 1):
        for chosen in itertools.combinations(changed, size):
            text = identity
            for ours, theirs in chosen:
                before, found, after = text.rpartition(ours)
                text = before + theirs + after if found else text
            yield text


def _spellings(location: Location) -> tuple[str, ...]:
    """Return the path, module, folder, stem and definition, any of which an identity may have."""
    path = pathlib.PurePosixPath(location.file)
    parts = [it for it in path.with_suffix("").parts if it not in ("src", "__init__")]
    return (location.definition, location.file, ".".join(parts), str(path.parent), path.stem)


def tests(file: str) -> dict[Location, Location]:
    """Return the current location of each test of a file, by its earlier locations."""
    root = project_root()
    names = renames.definitions((root / file).read_text("utf-8", "replace"))
    current = (Location(file, name) for name in names if name.lower().startswith("test"))
    moved = {Location(old.file): Location(file) for old in renames.earlier(root, Location(file))}
    return moved | {old: it for it in current for old in renames.earlier(root, it)}
