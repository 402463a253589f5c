"""Follows the name of a function or class through moves and renames, without importing it.

The evidence is the history of the source code, and that of `[tool.fuzzfarm.subjects]`. A name that
still stands for other code has not been renamed, whatever has replaced it in the settings.
"""

from __future__ import annotations

import ast
import functools
import os
import pathlib
import re
from collections.abc import Collection, Iterator
from typing import NamedTuple

from fuzzfarm.targets.discovery.default_subjects import FOLDER, subject_in
from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.support import bounded_files, renames, user_code
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.git import output_or_empty
from fuzzfarm.targets.support.project import find_project
from fuzzfarm.targets.support.renames import Location
from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.text_encoding import text_of
from fuzzfarm.targets.support.user_code import project_root


class CodeName(NamedTuple):
    """`MODULE:NAME`, and the further folders from which the module is imported."""

    module: str
    qualname: str
    folders: tuple[str, ...] = ()

    @classmethod
    def parse(cls, argument: str) -> CodeName:
        """Return the name in a subject's argument or in a setting. The code need not exist."""
        text, options = user_code.split_options(argument)
        module, _, qualname = text.partition(":")
        return cls(module, qualname, tuple(options.get(FOLDER, ())))

    @property
    def first(self) -> str:
        """The attribute of the module, such as `Store` for `Store.open`."""
        return re.split(r"[.(]", self.qualname)[0]

    def in_place_of(self, argument: str) -> str:
        """Return this name with the other options of a subject's argument."""
        options = {**user_code.split_options(argument)[1], FOLDER: list(self.folders)}
        return user_code.with_options(f"{self.module}:{self.qualname}", options)

    def __str__(self) -> str:
        return self.in_place_of("")


def definition(name: CodeName) -> CodeName:
    """Return the name under which the project defines the code that `name` may only export.

    Installed code keeps its public name, which an upgrade is less likely to change.
    """
    search = locating.search_folders(name.folders)
    module = locating.find(name.module, search)
    found = Sources(search).lookup(module, name.first) if module else None
    if found is None or not is_in_project(found.module.file):
        return name
    qualname = getattr(found.node, "name", name.first) + name.qualname.removeprefix(name.first)
    is_plain = locating.find(found.module.name, locating.search_folders()) == found.module
    return CodeName(found.module.name, qualname, () if is_plain else name.folders)


def is_in_project(file: pathlib.Path | None) -> bool:
    """Return whether a file is the project's own, and not installed in its environment."""
    if file is None or "site-packages" in file.parts:
        return False
    return file.is_relative_to(project_root())


def is_gone(name: CodeName) -> bool:
    """Return whether the source code shows that nothing has this name."""
    search = locating.search_folders(name.folders)
    module = locating.find(name.module, search)
    if module is None or module.is_namespace:  # `__pycache__` outlasts a moved package
        return True
    sources = Sources(search)
    found = sources.lookup(module, name.first)
    if found is None:
        names = sources.names(module)
        return names is not None and name.first not in names
    member = re.match(r"\w+\.(\w+)", name.qualname)
    if member and isinstance(found.node, ast.ClassDef) and not found.node.bases:
        return not re.search(rf"\b{member[1]}\b", ast.unparse(found.node))
    return False


def configured(target: str, revision: str = "") -> tuple[CodeName, ...]:
    """Return the code that the settings name for a target, in a commit or in the working tree."""
    try:
        project = find_project(pathlib.Path.cwd())
        if project is None:
            return ()
        file, settings = project
        if revision:
            text = output_or_empty(file.parent, "cat-file", "blob", f"{revision}:./{file.name}")
            settings = bounded_files.toml_data(text_of(os.fsencode(text)))["tool"]["fuzzfarm"]
        value = settings["subjects"][target]
    except (FarmError, ValueError, LookupError, TypeError):
        return ()  # a commit may have any mistake, and selecting reports today's
    names = []
    for entry in value if isinstance(value, list) else [value]:
        code = subject_in(entry, file.parent)
        if code is not None and ":" in code and "://" not in code:
            name = CodeName.parse(code)
            if name.module.endswith(".py") and not locating.find(name.module, [str(file.parent)]):
                name = _in_file(file.parent / name.module, name.qualname)
            names.append(name)
    return tuple(names)


def replacements(
    before: Collection[CodeName], after: Collection[CodeName]
) -> dict[CodeName, CodeName]:
    """Return the entry that has replaced each one that a setting has lost, if that is clear."""
    removed = set(before) - set(after)
    added = set(after) - set(before)
    pairs = {}
    for field in ("qualname", "module"):
        for value in {getattr(name, field) for name in removed}:
            olds = [name for name in removed if getattr(name, field) == value]
            news = [name for name in added if getattr(name, field) == value]
            if len(olds) == len(news) == 1:
                pairs[olds[0]] = news[0]
                removed.remove(olds[0])
                added.remove(news[0])
    if len(removed) == len(added) == 1:
        pairs[removed.pop()] = added.pop()
    return pairs


def earlier(target: str, name: CodeName) -> tuple[CodeName, ...]:
    """Return the names that Git shows for some code. With a `target`, its setting counts too."""
    # The working directory is a key of the cache, because it determines the project.
    return _earlier(target, name, pathlib.Path.cwd())


@functools.cache
def _earlier(target: str, name: CodeName, _working_directory: pathlib.Path) -> tuple[CodeName, ...]:
    defined = definition(name)
    names = list(_earlier_entries(target, name))
    for location in _locations(defined):
        if (project_root() / location.file).is_file():
            names += (_at(old, defined) for old in renames.earlier(project_root(), location))
    return tuple(old for old in dict.fromkeys(names) if old != name and _may_be(old, name))


def _may_be(old: CodeName, name: CodeName) -> bool:
    return is_gone(old) or definition(old) == definition(name)


def _earlier_entries(target: str, name: CodeName) -> Iterator[CodeName]:
    """Yield the entries that were in the place of `name` in the settings, the latest first."""
    after = configured(target)
    if name not in after:
        return
    for revision in _settings_revisions(pathlib.Path.cwd()):
        before = configured(target, revision)
        if name not in before:
            old = _replaced_by(name, before, after, revision)
            if old is None:
                return
            yield old
            name = old
        after = before


@functools.cache
def _settings_revisions(working_directory: pathlib.Path) -> list[str]:
    """Return HEAD, and the commits before the latest changes of a `MODULE:NAME` in the settings."""
    project = find_project(working_directory)
    assert project is not None, "it has named a subject"
    search = ("--first-parent", "--no-patch", "-G[[:alnum:]_]:[[:alpha:]_]")
    log = ("log", f"-{2 * renames.MOST_STEPS}", "--format=%H^", *search, "--", project[0].name)
    return ["HEAD", *output_or_empty(project[0].parent, *log).split()]


def _replaced_by(
    name: CodeName, before: Collection[CodeName], after: Collection[CodeName], revision: str
) -> CodeName | None:
    for old, new in replacements(before, after).items():
        if new == name:
            if _is_defined(old, revision) and _is_defined(new, revision):
                return None  # two functions that have existed side by side are not one
            return old
    return None


def in_revision(target: str, name: CodeName, revision: str) -> CodeName | None:
    """Return the name that a subject has in a commit, or None if nothing shows it there."""
    before = configured(target, revision)
    if name in before:
        return name
    names = earlier(target, name)
    for old in before:
        if old in names:
            return old
    # A shallow clone lacks the commits in between.
    replaced = _replaced_by(name, before, configured(target), revision)
    if replaced is not None and _may_be(replaced, name):
        return replaced
    if any(re.search(rf"\b{re.escape(name.first)}\b", text) for text in _texts(name, revision)):
        return name  # the module may only import it
    return next((old for old in (definition(name), *names) if _is_defined(old, revision)), None)


def current(target: str, name: CodeName, setting: tuple[CodeName, ...] = ()) -> CodeName:
    """Return today's name of some code, which is `name` unless that has a successor.

    `setting` is the target's setting at the time of that name, for clones without the history.
    """
    return _current(target, name, setting, pathlib.Path.cwd())


@functools.cache
def _current(
    target: str, name: CodeName, setting: tuple[CodeName, ...], _working_directory: pathlib.Path
) -> CodeName:
    today = configured(target)
    if name in today:
        return name
    if not is_gone(name):
        return next((new for new in today if definition(new) == definition(name)), name)
    for new in today:
        if name in earlier(target, new):
            return new
    root = project_root()
    removed = [location for location in _locations(name) if renames.was_removed(root, location)]
    for location in removed:
        if moved := renames.latest(root, location):
            return _at(moved, name)
    if removed:
        return name
    if name in setting:
        return replacements(setting, today).get(name, name)
    # The records of older versions lack the setting, so the names themselves must be alike.
    alike = [new for new in today if new not in setting and _is_alike(name, new)]
    return alike[0] if len(alike) == 1 else name


def _is_alike(old: CodeName, new: CodeName) -> bool:
    is_same_package = old.module.partition(".")[0] == new.module.partition(".")[0]
    return old.module == new.module or (is_same_package and old.qualname == new.qualname)


def _is_defined(name: CodeName, revision: str) -> bool:
    parts = set(re.findall(r"\w+", name.qualname))
    return any(parts <= renames.definitions(text).keys() for text in _texts(name, revision))


def _texts(name: CodeName, revision: str) -> Iterator[str]:
    for location in _locations(name):
        yield output_or_empty(project_root(), "cat-file", "blob", f"{revision}:./{location.file}")


def _locations(name: CodeName) -> Iterator[Location]:
    """Yield the files of the project that may have, or may have had, the module of a name."""
    for folder in _import_folders(name):
        stem = os.path.relpath(folder.joinpath(*name.module.split(".")), project_root())
        yield Location(f"{stem}.py", name.first)
        yield Location(f"{stem}/__init__.py", name.first)


def _import_folders(name: CodeName) -> list[pathlib.Path]:
    search = locating.search_folders(name.folders)
    folders = [pathlib.Path(folder) for folder in search]
    # An editable install may lie in any folder of the project.
    if package := locating.find(name.module.partition(".")[0], search):
        folders += (pathlib.Path(location).parent for location in package.locations)
    return [folder for folder in dict.fromkeys(folders) if is_in_project(folder)]


def _at(location: Location, like: CodeName) -> CodeName:
    """Return the name that the code `like` has in another location."""
    file = project_root() / location.file
    qualname = location.definition + like.qualname.removeprefix(like.first)
    if like.folders:
        return _in_file(file, qualname)
    folder = max(folder for folder in _import_folders(like) if file.is_relative_to(folder))
    module = ".".join(file.relative_to(folder).with_suffix("").parts)
    return CodeName(module.removesuffix(".__init__"), qualname)


def _in_file(file: pathlib.Path, qualname: str) -> CodeName:
    module, folder = locating.module_of_file(file)
    if str(folder) in locating.search_folders():
        return CodeName(module, qualname)
    return CodeName(module, qualname, (user_code.portable(folder),))
