"""Keeps the files that the build of a base has made, so that a later command need not build it.

An entry has all files that the command has written in the checkout, because a program may need a
shared library or a whole `dist` folder. Its key covers all files that were there before.
"""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.harness.jobs import builder
from fuzzfarm.harness.jobs.instrumenting import shims
from fuzzfarm.harness.revisions.cargo_outputs import FINGERPRINTS
from fuzzfarm.harness.support.home import Home
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.checkouts import DEPENDENCIES
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.support.temporary_folders import temporary_folder
from fuzzfarm.targets.toolkit.binaries import builds

FOLDER: Final = f"{builds.FOLDER}/bases"
"""The folder of the entries in the state directory."""
MOST_BYTES: Final = 2 << 30
"""The size of all entries together, above which those that were used least recently are removed."""
_DONE: Final = "built"
_LIST: Final = "files.json"
_TOOLS: Final = ("cc --version", "clang --version", "go version", "node --version", "rustc -V")
_TOOL_LIMIT_S: Final = deadlines.scaled(10.0)
_VARIABLES: Final = re.compile(r"(CARGO_|CGO_|RUST)\w+|GO[A-Z0-9]+|CC|CXX|\w*FLAGS|NODE_ENV")
"""The environment variables that change what a compiler makes."""
_CACHES: Final = ("__pycache__", ".cache", ".tmp")

Files = dict[pathlib.Path, tuple[int, int]]
"""The size and the time of the last change of each path in a checkout."""


@dataclasses.dataclass(frozen=True, slots=True)
class KeptBuilds:
    """The builds of one commit."""

    home: Home
    commit: str
    checkout: pathlib.Path

    def make(self, build: builder.OwnBuild, scratch: pathlib.Path) -> None:
        """Get the results of a build into the checkout, or raise like `builder.run`."""
        # Several subjects, and several processes of one gate, may ask for the same build.
        done = scratch / _DONE / hashlib.sha256(repr(build).encode()).hexdigest()
        if not done.exists():
            done.parent.mkdir(parents=True, exist_ok=True)
            self._restore_or_run(build, scratch)
            done.touch()

    @staticmethod
    def start_again(scratch: pathlib.Path) -> None:
        """Forget which builds the checkout has, because its sources have changed."""
        remove_tree(scratch / _DONE)

    def _restore_or_run(self, build: builder.OwnBuild, scratch: pathlib.Path) -> None:
        before = _files(self.checkout)
        entry = self.home.root / FOLDER / _key(build, self.commit, before)
        with contextlib.suppress(OSError, ValueError):  # it is missing, or is just being removed
            _copy(json.loads((entry / _LIST).read_bytes()), entry / "files", self.checkout)
            (entry / _LIST).touch()
            return
        scratch.touch()  # the times of files come from a coarser clock than that of this process
        began_ns = scratch.stat().st_mtime_ns
        builder.run(build, scratch)
        after = _files(self.checkout)
        made = [path for path, state in after.items() if before.get(path) != state]
        has_removed = not before.keys() <= after.keys()
        if made and not has_removed and not _has_installed(before, after, began_ns):
            names = [str(path.relative_to(self.checkout)) for path in made]
            with contextlib.suppress(OSError):  # the next command builds again
                _keep(entry, names, self.checkout, sum(after[path][0] for path in made))


def _key(build: builder.OwnBuild, commit: str, files: Files) -> str:
    named = re.findall(r"\$\{?(\w+)", build.command)
    variables = {
        name: value
        for name, value in sorted(os.environ.items())
        if name in named or _VARIABLES.fullmatch(name)
    }
    # The folder counts, because compilers write its path into their results.
    facts = [commit, *map(str, build), variables, _tool_versions(build.folder)]
    facts.append(shims.version() if build.coverage else "")
    digest = hashlib.sha256(json.dumps(facts).encode())
    for path in sorted(files):
        if not _is_intermediate(path):
            # npm lists the installed versions in this file, and a bundler copies their code.
            file = path / ".package-lock.json" if path.name in DEPENDENCIES else path
            with contextlib.suppress(OSError), file.open("rb") as content:
                digest.update(bytes(file) + hashlib.file_digest(content, "sha256").digest())
    return digest.hexdigest()[:32]


@functools.cache
def _tool_versions(folder: pathlib.Path) -> list[str]:
    # A toolchain that the checkout asks for is part of its files, and must not be installed here.
    variables = {**os.environ, "GOTOOLCHAIN": "local", "RUSTUP_AUTO_INSTALL": "0"}
    versions = []
    for command in map(str.split, _TOOLS):
        with contextlib.suppress(OSError, subprocess.SubprocessError):
            output = subprocess.check_output(
                command, cwd=folder, env=variables, stderr=subprocess.DEVNULL, timeout=_TOOL_LIMIT_S
            )
            versions.append(os.fsdecode(output))
    return versions


def _files(checkout: pathlib.Path) -> Files:
    found: Files = {}
    for path in _walk(checkout):
        status = path.lstat()
        is_folder = path.name in DEPENDENCIES or (path.is_dir() and not path.is_symlink())
        found[path] = (0, 0) if is_folder else (status.st_size, status.st_mtime_ns)
    return found


def _walk(folder: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yield the paths below a folder, without installed packages and what only Cargo reads."""
    is_profile = (folder / FINGERPRINTS).is_dir()
    skipped = (".git", "__pycache__", *((FINGERPRINTS, "incremental") if is_profile else ()))
    for path in folder.iterdir():
        if is_profile and path.name == "deps":
            yield from (file for file in path.iterdir() if file.suffix in (".so", ".dylib"))
        elif is_profile and path.name == "build":
            for results in path.glob("*/out"):
                yield from _walk(results)
        elif path.name not in skipped:
            yield path
            if path.is_dir() and not path.is_symlink() and path.name not in DEPENDENCIES:
                yield from _walk(path)


def _is_intermediate(path: pathlib.Path) -> bool:
    """Return whether a file is among those that `cargo_outputs` may have lent to the checkout."""
    folders = (folder for folder in path.parents if folder.name in ("deps", "build"))
    return any(folder.with_name(FINGERPRINTS).is_dir() for folder in folders)


def _has_installed(before: Files, after: Files, began_ns: int) -> bool:
    """Return whether a build has written among the installed packages, which are not kept."""
    for packages in (path for path in after if path.name in DEPENDENCIES):
        if packages not in before:
            return True
        for folder, below, names in os.walk(packages):
            below[:] = set(below).difference(_CACHES)
            files = (pathlib.Path(folder, name) for name in names)
            if any(file.lstat().st_mtime_ns >= began_ns for file in files if not file.is_symlink()):
                return True
    return False


def _keep(entry: pathlib.Path, names: list[str], checkout: pathlib.Path, size: int) -> None:
    if size > MOST_BYTES:
        return
    entry.parent.mkdir(parents=True, exist_ok=True)
    lists = sorted(entry.parent.glob(f"*/{_LIST}"), key=os.path.getmtime, reverse=True)
    for other in (file.parent for file in lists):
        size += sum(path.lstat().st_size for path in other.rglob("*"))
        if size > MOST_BYTES or other == entry:
            remove_tree(other)
    with temporary_folder(".draft-", entry.parent) as folder:
        draft = folder / "entry"
        _copy(names, checkout, draft / "files")
        (draft / _LIST).write_text(json.dumps(names), encoding="utf-8")
        draft.rename(entry)


def _copy(names: Iterable[str], source: pathlib.Path, destination: pathlib.Path) -> None:
    for name in names:
        path, copy = source / name, destination / name
        copy.parent.mkdir(parents=True, exist_ok=True)
        if path.is_dir() and not path.is_symlink():
            copy.mkdir(exist_ok=True)
        else:
            copy.unlink(missing_ok=True)  # it may be a link into the working tree
            shutil.copy(path, copy, follow_symlinks=False)
