"""Finds the source files, tests, documents and data files of a package or a project."""

from __future__ import annotations

import dataclasses
import hashlib
import importlib.machinery
import importlib.util
import itertools
import os
import pathlib
import re
import sysconfig
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support import bounded_files, deadlines, git
from fuzzfarm.targets.support.foreign_folders import is_foreign
from fuzzfarm.targets.support.inventory.package_files import Package
from fuzzfarm.targets.support.inventory.roles import names_copy, suggests_tests
from fuzzfarm.targets.support.text_encoding import text_of
from fuzzfarm.targets.support.user_code import ROOT_MARKERS, project_root
from fuzzfarm.targets.toolkit.harvest.other_literals import LEXERS

MOST_FILES: Final = 20_000
"""The number of files at which the search below one folder stops."""
MOST_IN_FOLDER: Final = 2_000
"""The number of files that are taken from one folder, so that others get their turn."""
GIT_LIMIT_S: Final = deadlines.scaled(10.0)
_DOCS: Final = (("doc",), ("docs",))
_DOCUMENTS: Final = (".md", ".rst", ".txt", "")
_NO_DATA: Final = (".py", ".pyi", ".pyc", ".pyx", ".so", ".pyd", ".sh", ".log", ".lock", ".typed")
_NO_INPUTS: Final = re.compile(
    r"(?i)(?:readme|licen[cs]e|copying|makefile|cmakelists)(?:\..*)?|cargo\.toml|go\.(?:mod|sum)"
    r"|package(?:-lock)?\.json|.*\.(?:o|a|dict|options)"
)
_DATA_FOLDER: Final = re.compile(
    r"(?i)(?:data|fixtures?|cases|corpus|corpora|seeds|inputs)_*(?:/|$)"
)
"""The end of a folder's name. Source code in such a folder is the input of a parser."""
_MORE_TESTS: Final = re.compile(
    r"(?i)(?:^|/)(?:__\w+s__|specs?|test-[\w-]+|[\w-]+-tests?|[\w-]*(?:corpus|corpora|seeds))/"
)
"""Further folders with tests or their inputs."""
_TEST_SOURCE: Final = re.compile(r"^test|(?:[._-](?:unit)?(?:tests?|spec)|Tests?)\.\w+$")
_listings: dict[pathlib.Path, tuple[list[pathlib.Path], list[pathlib.Path], str]] = {}
"""For each folder that was listed, its files, the watched paths and their state."""


@dataclasses.dataclass(frozen=True, slots=True)
class Files:
    """The files of a package. Each list is sorted."""

    code: list[pathlib.Path]
    tests: list[pathlib.Path]
    documents: list[pathlib.Path]
    data: list[pathlib.Path]
    """The files in folders of tests or examples that are not code."""
    scripts: list[pathlib.Path]
    """The other Python files of the project, among which a test command may find further tests."""
    other_tests: list[pathlib.Path]
    """The tests in other languages."""
    other_code: list[pathlib.Path]
    watched: list[pathlib.Path]
    """The folders and ignore files that determine which files are listed."""


def locate(module: str, folders: Sequence[str] = ()) -> pathlib.Path | None:
    """Return the folder or the file of a top-level module, looking in `folders` first."""
    found = importlib.machinery.PathFinder.find_spec(module, list(folders))
    if found is None or found.origin is None:
        # The project may have its own version of a library that fuzzfarm has imported for itself.
        installed = importlib.machinery.PathFinder.find_spec(module)
        if installed is not None and installed.origin is not None:
            found = installed
    if found is None or found.origin is None:  # a folder without __init__.py has the lowest rank
        try:
            found = importlib.util.find_spec(module) or found
        except (ImportError, ValueError):
            return None
    if found is None:
        return None
    if found.submodule_search_locations:
        return pathlib.Path(next(iter(found.submodule_search_locations))).absolute()
    if found.origin == "frozen":
        return _standard_library() / f"{module}.py"
    return pathlib.Path(found.origin).absolute() if found.origin and found.has_location else None


def of_packages(locations: Iterable[pathlib.Path], project: str = "", near: str = "") -> Files:
    """Return the files of top-level modules, and the tests and documents of their checkouts.

    Add the tests of a further `project`. If it is too large, those `near` a path are among them.
    """
    found = Files([], [], [], [], [], [], [], [])
    if project:
        root, inner = pathlib.Path(project), pathlib.Path(near)
        inner = inner if inner.is_dir() else inner.parent.parent
        paths = listed(root, found.watched)
        if len(paths) > MOST_FILES // 2 and root in inner.parents:
            paths = [*paths, *listed(inner, found.watched)]
        _add(found, paths, root, None)
    for location in locations:
        checkout = checkout_of(location)
        if checkout is None or not location.is_relative_to(checkout):
            _add(found, _walk(location, found.watched), location.parent, location)
        if checkout is not None:
            _add(found, listed(checkout, found.watched), checkout, location)
        elif location.parent == _standard_library():
            tests = location.parent / "test" / f"test_{location.stem}"
            paths = [tests, tests.with_suffix(".py")]
            inside = (file for path in paths for file in _walk(path, found.watched))
            _add(found, inside, location.parent, location)
    for field in dataclasses.fields(found):
        paths_of_kind = getattr(found, field.name)
        paths_of_kind[:] = sorted(set(paths_of_kind), key=str)
    return found


def listed(root: pathlib.Path, watched: list[pathlib.Path]) -> list[pathlib.Path]:
    """Return the files below a project's folder, except for hidden and git-ignored ones.

    Add the paths on which the result depends to `watched`.
    """
    files, paths, state = _listings.get(root, ([], [], ""))
    if state != state_of(paths):
        visible, paths = _known_to_git(root), []
        files = list(_walk(root, paths, visible))
        rules = [file for it in (*root.parents, *paths) if (file := it / ".gitignore").is_file()]
        paths += (*rules, root / ".git" / "info" / "exclude")
        if visible is None:
            ignored = git.ignore_pattern(map(text_in, rules))
            files = [file for file in files if not ignored.match(f"/{file.relative_to(root)}")]
        _listings[root] = (files, paths, state_of(paths))
    watched += paths
    return list(files)


def state_of(paths: Iterable[str | pathlib.Path]) -> str:
    """Return a digest of the sizes and modification times of files and folders."""
    digest = hashlib.sha256()
    for path in paths:
        try:
            status = os.stat(path)  # noqa: PTH116 - pathlib would triple the time of a warm start
            digest.update(b"%d %d," % (status.st_mtime_ns, status.st_size))
        except OSError:
            digest.update(b"missing,")
    return digest.hexdigest()


def text_in(file: pathlib.Path) -> str:
    """Return the text of a file, or "" if it cannot be read."""
    try:
        return text_of(bounded_files.content(file, bounded_files.DATA_BYTES), "replace")
    except (OSError, ValueError):
        return ""


def _add(
    found: Files, files: Iterable[pathlib.Path], root: pathlib.Path, package: pathlib.Path | None
) -> None:
    own = package and Package(package.stem, package)
    for file in files:
        is_inside = package is not None and f"{file}/".startswith(f"{package}/")
        # A package may itself be named `examples`, or lie in such a folder.
        relative = pathlib.PurePath(str(file)[len(str(package if is_inside else root)) + 1 :])
        is_readme = file.name.upper().startswith("README")
        has_examples = suggests_tests(relative)
        if file.suffix in (".py", ".pyi"):
            is_test = file.suffix == ".py" and has_examples
            if is_test and not (is_inside and own and own.entry(file).is_library):
                found.tests.append(file)
            else:
                (found.code if is_inside else found.scripts).append(file)
            continue
        has_examples = has_examples or bool(_MORE_TESTS.search(str(relative)))
        if any(map(names_copy, relative.parts[:-1])):
            continue
        is_input = has_examples and _DATA_FOLDER.search(str(relative.parent))
        if file.suffix in LEXERS and not is_input:
            is_test = has_examples or bool(_TEST_SOURCE.search(file.name))
            (found.other_tests if is_test else found.other_code).append(file)
        elif has_examples and not is_readme:
            if file.suffix not in _NO_DATA and not _NO_INPUTS.fullmatch(file.name):
                found.data.append(file)
        elif file.suffix in _DOCUMENTS and (is_readme or relative.parts[:1] in _DOCS):
            found.documents.append(file)


def _standard_library() -> pathlib.Path:
    return pathlib.Path(sysconfig.get_path("stdlib"))


def checkout_of(location: pathlib.Path) -> pathlib.Path | None:
    """Return the project that holds the tests of a top-level module, if there is one."""
    if location.parent.name.endswith("-packages") or location.is_relative_to(_standard_library()):
        root = project_root()  # the package may be an installed copy of this project
        copies = (root / folder / location.name for folder in ("", "src", "lib"))
        return root if root != location.parent and any(it.exists() for it in copies) else None
    home = pathlib.Path(os.path.expanduser("~"))  # noqa: PTH111 - pathlib raises without a home
    nearby = itertools.takewhile(lambda it: it not in (home, it.parent), location.parents)
    marked = (it for it in nearby if any((it / name).exists() for name in ROOT_MARKERS))
    return next(marked, None if location.parent == home else location.parent)


def _known_to_git(root: pathlib.Path) -> set[str] | None:
    """Return the files that git does not ignore and their folders, or None if git cannot say."""
    try:
        names = git.unignored_files(root, GIT_LIMIT_S)
    except git.GitError:
        return None
    known: set[str] = set()
    for name in names:
        rest = name
        while rest and f"{root}/{rest}" not in known:
            known.add(f"{root}/{rest}")
            rest = rest.rpartition("/")[0]
    return known


def _walk(
    root: pathlib.Path, watched: list[pathlib.Path], visible: set[str] | None = None
) -> Iterator[pathlib.Path]:
    """Yield the regular files below `root` that are not hidden, those nearest to it first."""
    if root.is_file():
        yield root
        return
    folders = [root]
    count = 0
    for folder in folders:
        try:
            with os.scandir(folder) as listing:
                entries = sorted(listing, key=lambda entry: entry.name)
        except OSError:
            continue
        watched.append(folder)
        for number, entry in enumerate(entries):
            if number >= MOST_IN_FOLDER and not entry.is_dir():
                continue
            count += 1
            if count > MOST_FILES:
                return
            if entry.name[0] == "." or (visible is not None and entry.path not in visible):
                continue
            if entry.is_file(follow_symlinks=False):
                yield folder / entry.name
            elif entry.is_dir(follow_symlinks=False) and not is_foreign(folder / entry.name):
                folders.append(folder / entry.name)
