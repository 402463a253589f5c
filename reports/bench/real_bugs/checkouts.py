"""Turns a release into a project under Git, and undoes a fix in it."""

from __future__ import annotations

import dataclasses
import difflib
import pathlib
import re
import shutil
from typing import Final

from fuzzfarm.reports.bench.real_bugs.catalog import PROJECTS, Bug, Entry
from fuzzfarm.reports.bench.real_bugs.releases import Cache, call
from fuzzfarm.reports.bench.subjects.projects import commit_all
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError

_IGNORED: Final = ".fuzz/\n.hypothesis/\n__pycache__/\nnode_modules/\n/target/\n"


def undone(buggy: str, fixed: str, pattern: str) -> str:
    """Return the fixed text, with the buggy side of each hunk in which `pattern` matches."""
    old, new = buggy.splitlines(keepends=True), fixed.splitlines(keepends=True)
    lines = []
    for _, a, b, c, d in difflib.SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        lines += old[a:b] if re.search(pattern, "".join(old[a:b] + new[c:d])) else new[c:d]
    return "".join(lines)


@dataclasses.dataclass(frozen=True, slots=True)
class Checkout:
    """The folder in which an entry's releases become a project."""

    entry: Entry
    folder: pathlib.Path
    cache: Cache
    fuzz: str

    def create(self, version: str) -> None:
        """Replace the folder with a project that has a release as its only commit."""
        entry = self.entry
        shutil.rmtree(self.folder, ignore_errors=True)
        self._copy(version)
        if entry.project:
            shutil.copytree(PROJECTS / entry.project, self.folder, dirs_exist_ok=True)
        if entry.registry == "npm" and entry.needs:
            modules = self.cache.node_modules(entry)
            shutil.copytree(modules, self.folder / "node_modules", symlinks=True)
        self._append(".gitignore", _IGNORED)
        if entry.ignore:
            self._append("pyproject.toml", f'[tool.fuzzfarm]\nignore = ["{entry.ignore}"]\n')
        git.output(self.folder, "init")
        if entry.language:
            new = (self.fuzz, "new", entry.target, "--language", entry.language)
            call(self.folder, *new, *(("--operation", entry.operation) if entry.operation else ()))
        else:
            line = f"{entry.target} = {entry.subject}"
            self._append("pyproject.toml", f"[tool.fuzzfarm.subjects]\n{line}\n")
        for edit in entry.edits:
            file = self.folder / edit["file"]
            if edit["old"] not in (text := _text(file)):
                raise FarmError(f"{edit['file']} lacks {edit['old']!r}: correct the entry's edits")
            _write(file, text.replace(edit["old"], edit["new"]))
        commit_all(self.folder)

    def upgrade(self, older: str, newer: str) -> None:
        """Replace the files of one release with those of another, without a commit."""
        for path in self._files(older):
            (self.folder / self.entry.into / path).unlink()
        self._copy(newer)
        git.output(self.folder, "add", "--all")

    def undo_fix(self, bug: Bug) -> None:
        """Take the hunks of the fix from the buggy release, without a commit."""
        buggy = self.cache.release(bug, bug.buggy)
        for name, pattern in bug.undo.items():
            file = self.folder / bug.into / name
            if (text := undone(_text(buggy / name), _text(file), pattern)) == _text(file):
                raise FarmError(f"no hunk of {name} matches {pattern!r}: correct `undo`")
            _write(file, text)

    def _files(self, version: str) -> set[pathlib.Path]:
        release = self.cache.release(self.entry, version)
        found = (file for pattern in self.entry.copied for file in release.glob(pattern))
        if files := {file.relative_to(release) for file in found if file.is_file()}:
            return files
        raise FarmError(f"release {version} has none of the files: correct `copied`")

    def _copy(self, version: str) -> None:
        release, into = self.cache.release(self.entry, version), self.folder / self.entry.into
        for path in self._files(version):
            (into / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(release / path, into / path)
            # An `__init__.py` that is not listed stays empty, and so imports no further code.
            for parent in path.parents[:-1] if self.entry.registry == "pypi" else ():
                (into / parent / "__init__.py").touch()

    def _append(self, name: str, text: str) -> None:
        _write(self.folder / name, f"{_text(self.folder / name)}\n{text}".lstrip())


def _text(file: pathlib.Path) -> str:
    return file.read_text("utf-8") if file.exists() else ""


def _write(file: pathlib.Path, text: str) -> None:
    """Keep the file's line endings, or the gate would take every line as changed."""
    has_crlf = file.exists() and b"\r\n" in file.read_bytes()
    file.write_text(text, "utf-8", newline="\r\n" if has_crlf else "\n")
