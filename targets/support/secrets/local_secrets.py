"""Collects the secrets in the local files that tests or the code under test were seen to read.

A state directory lists these files for later commands. The list has their paths, and no values.
"""

from __future__ import annotations

import contextlib
import functools
import json
import pathlib
from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.support.project_folders import up_to_root
from fuzzfarm.targets.support.secrets import local_files

if TYPE_CHECKING:
    from fuzzfarm.targets.support.secrets.local_values import LocalValues

LIST: Final = "local-files.jsonl"
"""The file of a state directory that has a line `[PROJECT, FILE]` for each local file."""
MOST_FILES: Final = 200
MOST_SECRETS, FEW_SECRETS = 2000, 16
"""The number of secrets from which on each further file adds only a few, and that number."""


class LocalSecrets:
    """The local files that one command knows."""

    def __init__(self, start: str, allowed: tuple[str, ...]) -> None:
        """`start` is the working directory, and `allowed` is the setting `ignore`."""
        self.project = up_to_root(start)[-1]
        self.secrets: dict[str, tuple[str, ...]] = {}
        """The secrets by the name of their file."""
        self.boundary = functools.cache(
            lambda project: local_files.boundary_of(pathlib.Path(project), allowed)
        )
        """Return the boundary of the project in a folder."""
        self._values = functools.cache(self.new_values)
        self._read: set[str] = set()
        self._lists: dict[pathlib.Path, set[str]] = {}
        """The files in the list of each state directory that this command writes to."""

    def new_values(self, project: str) -> LocalValues:
        """Return an empty collection for the local values of a project."""
        from fuzzfarm.targets.support.secrets.local_values import LocalValues  # it is rarely needed

        return LocalValues(self.boundary(project))

    def add(self, files: Iterable[str], project: str) -> None:
        """Take in those of the files that are local, and list them in the state directories."""
        local = list(filter(self.boundary(project).is_local, files))
        for file in local:
            self._take(file, project)
        for path, listed in self._lists.items():
            new = [file for file in local if file not in listed]
            listed.update(new)
            # A temporary state directory may be gone.
            with contextlib.suppress(OSError), path.open("a", encoding="ascii") as opened:
                opened.writelines(json.dumps([project, file]) + "\n" for file in new)

    def _take(self, file: str, project: str) -> None:
        if file in self._read or len(self._read) >= MOST_FILES:
            return
        self._read.add(file)
        values = self._values(project)
        values.read(file)
        texts = values.secrets(file)
        if sum(map(len, self.secrets.values())) > MOST_SECRETS:
            texts = texts[:FEW_SECRETS]
        if texts:
            name = pathlib.Path(file).name
            self.secrets[name] = (*self.secrets.get(name, ()), *texts)

    def open(self, state: pathlib.Path, recordings: pathlib.Path, *, is_writable: bool) -> None:
        """Take in the files that a state directory lists."""
        path, listed = state / LIST, set[str]()
        for line in local_files.content(str(path)).splitlines():
            with contextlib.suppress(ValueError, TypeError):  # a killed run has cut the line
                project, file = json.loads(line)
                if self.boundary(project).is_local(file):
                    listed.add(file)
                    self._take(file, project)
        if is_writable:
            self._lists[path] = listed
        if not path.exists() and (old := sorted(recordings.glob("*.jsonl"))):
            self.add(self._sources_of(old), self.project)

    def _sources_of(self, recordings: list[pathlib.Path]) -> list[str]:
        """Return the ignored files with a secret in the recordings of a version without a list."""
        text = "".join(
            local_files.content(str(file)).decode(errors="replace") for file in recordings
        )
        boundary, values = self.boundary(self.project), self._values(self.project)
        paths = (f"{boundary.root}/{name}" for name in sorted(boundary.ignored))
        files = list(filter(boundary.is_local, paths))[:MOST_FILES]
        for file in files:
            values.read(file)
        return [file for file in files if any(secret in text for secret in values.secrets(file))]
