"""Finds the instrumented C extensions of a subject by reading files, without importing them.

Every run does this, so the metadata of distributions is read without `importlib.metadata`.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import pathlib
import re
import sys
import urllib.parse
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final, NamedTuple

from fuzzfarm.harness.jobs import sanitized_libraries
from fuzzfarm.targets.support.foreign_folders import NO_SOURCES, walk

if TYPE_CHECKING:
    from fuzzfarm.harness.jobs.interpreter import Environment
    from fuzzfarm.targets.discovery.selection import Selected

_NAME: Final = re.compile(r"[\w.-]+(?![\w.:-])")


class Code(NamedTuple):
    """The code that a job tests."""

    packages: tuple[str, ...]
    """The normalized names of the distributions that the subject names."""
    modules: tuple[str, ...]
    """The top-level modules."""
    roots: tuple[str, ...]
    """The folders from which the job imports, in order."""


def normalized(name: str) -> str:
    """Return a distribution's name as it is spelled in the names of files."""
    return re.sub(r"[-_.]+", "_", name).lower()


def code_of(selected: Selected, environment: Environment) -> Code:
    """Return the names and the locations of the code under test."""
    subject = selected.subject
    names = (_NAME.match(text) for text in (subject.package or "", *subject.requires))
    tops = {re.split("[.:]", name)[0] for name in (*subject.instrument, subject.adapter)}
    folders = [*(subject.described.folders if subject.described else ()), *selected.found.sys_path]
    if str(environment.python) == sys.executable:
        roots = [*folders, *filter(None, sys.path)]
    else:
        roots = [*map(str, environment.python.parent.parent.glob("lib/*/site-packages")), *folders]
    return Code(
        tuple(normalized(name[0]) for name in names if name),
        tuple(sorted(tops - {"fuzzfarm", "atheris", "", *sys.stdlib_module_names})),
        (*(str(build.folder) for build in environment.builds), *roots),
    )


@functools.cache
def find(code: Code, folders: tuple[str, ...] = ()) -> tuple[str, ...]:
    """Return the paths of the instrumented libraries of the code, and of those below `folders`."""
    paths = [path for folder in folders for path in libraries_below(folder)]
    roots = list(code.roots)
    for name, info in distributions(code).items():
        # A dependency from a portable wheel is not instrumented, and may have hundreds of files.
        if name in code.packages or "-linux_" in _read(f"{info}/WHEEL"):
            files = re.findall(r"(?m)^[^,\n]+\.so[.\d]*(?=,)", _read(f"{info}/RECORD"))
            paths += (f"{info.rpartition('/')[0]}/{file}" for file in files)
        if name in code.packages:
            roots += _editable_roots(info)
    for module in code.modules:
        paths += _libraries_of(module, roots)
    return tuple(
        filter(sanitized_libraries.instrumented, sorted(set(map(os.path.realpath, paths))))
    )


def distributions(code: Code) -> dict[str, str]:
    """Return the metadata folders of the code's installed distributions and their dependencies."""
    found: dict[str, str] = {}
    own = [*code.packages, *map(normalized, code.modules)]
    waiting = list(own)
    while waiting:
        name = waiting.pop()
        info = None if name in found else _installed(code.roots).get(name)
        if info is not None:
            found[name] = info
            waiting += _requirements(info, extras=name in own)
    return found


def dependencies(code: Code) -> set[str]:
    """Return the names of the code's distributions and of all that they may import."""
    named = (_requirements(info, extras=False) for info in distributions(code).values())
    return {*code.packages, *distributions(code), *(name for names in named for name in names)}


def files_below(folder: str) -> Iterator[tuple[str, str]]:
    """Yield the folder and the name of each file, except in hidden folders and environments."""
    for parent, _, names in walk(pathlib.Path(folder), NO_SOURCES):
        yield from ((str(parent), name) for name in names)


def libraries_below(folder: str) -> list[str]:
    """Return the paths of the shared libraries below a folder."""
    files = files_below(folder)
    return [f"{parent}/{name}" for parent, name in files if name.endswith(".so") or ".so." in name]


def _libraries_of(module: str, roots: Iterable[str]) -> list[str]:
    """Return the libraries of a top-level module, from the first root that has it."""
    for root in roots:
        names = _names_in(root)
        if module in names or f"{module}.py" in names or f"{module}.so" in names:
            break
        if any(name.startswith(f"{module}.") and name.endswith(".so") for name in names):
            break
    else:
        return []
    # By convention, the accelerator of `module` is `_module`.
    own = [
        it for it in names if it.endswith(".so") and it.lstrip("_").startswith(module.lstrip("_"))
    ]
    return [*(f"{root}/{name}" for name in own), *libraries_below(f"{root}/{module}")]


def _requirements(info: str, *, extras: bool) -> list[str]:
    head = _read(f"{info}/METADATA").partition("\n\n")[0]
    lines = re.findall(r"(?m)^Requires-Dist: *([\w.-]+)(.*)", head)
    return [normalized(name) for name, rest in lines if extras or "extra" not in rest]


def _editable_roots(info: str) -> list[str]:
    """Return the source folders of an editable installation, which a hook may import from."""
    with contextlib.suppress(ValueError, LookupError, TypeError):
        origin = json.loads(_read(f"{info}/direct_url.json"))
        if origin["dir_info"]["editable"]:
            folder = urllib.parse.unquote(urllib.parse.urlsplit(origin["url"]).path)
            return [f"{folder}/src", folder]
    return []


@functools.cache
def _installed(roots: tuple[str, ...]) -> dict[str, str]:
    return {
        normalized(name.partition("-")[0]): f"{root}/{name}"
        for root in reversed(roots)
        for name in _names_in(root)
        if name.endswith(".dist-info")
    }


def _names_in(folder: str) -> list[str]:
    try:
        return os.listdir(folder)  # noqa: PTH208 - paths for all of site-packages are slow to make
    except OSError:  # the import path may name files and missing folders
        return []


def _read(path: str) -> str:
    try:
        return pathlib.Path(path).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def counters_in(paths: Iterable[str]) -> dict[str, list[int]]:
    """Return the value of `Spec.counters`. A worker in a pinned environment has no pyelftools."""
    found = ((path, sanitized_libraries.instrumented(path)) for path in paths)
    return {path: [it.counters_at, it.counters] for path, it in found if it is not None}


@functools.cache
def words_in(paths: tuple[str, ...]) -> tuple[str, ...]:
    """Return the value of `Spec.extension_words`."""
    from fuzzfarm.harness.workers.instrumentation import code_words
    from fuzzfarm.targets.toolkit.binaries.constants import library_words

    words = code_words.best({word for path in paths for word in library_words(path)})
    return tuple(word.decode("latin-1") for word in words)
