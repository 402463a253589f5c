"""Notices, in a worker, the variables that the code under test sets, because they may be secrets.

Every assignment to `os.environ` calls `os.putenv`, so executions that set nothing cost nothing.
"""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Final

from fuzzfarm.targets.support.project_folders import up_to_root

if TYPE_CHECKING:
    from fuzzfarm.targets.support.secrets.masking import Masker

MOST_VALUES: Final = 8
"""The number of values that are noted for one variable. Later ones are probably not secrets."""
MOST_VARIABLES: Final = 512
MOST_FOLDERS: Final = 64
_LENGTHS: Final = range(4, 1 << 14)
_DERIVED_BYTES: Final = 6
"""The size from which an input that is part of a value is taken to be its origin."""

Report = Callable[[dict[str, str], tuple[str, ...]], None]
"""A function that receives new variables, and folders that have `.env` files."""


class Watch:
    """The variables and the folders that one process has noticed."""

    def __init__(self, project: str, report: Report, running: Callable[[], bytes]) -> None:
        """`project` is the command's working directory, and `running` returns the current input."""
        self._project, self._report, self._running = project, report, running
        self.variables: dict[str, list[str]] = {}
        self.folders: tuple[str, ...] = ()
        self._masker: Masker | None = None

    def note(self, name: str, value: str) -> None:
        """Report an assignment, unless its value comes from the fuzzer's input."""
        values = self.variables.get(name, [])
        is_full = len(values) >= MOST_VALUES or len(self.variables) >= MOST_VARIABLES
        if is_full or len(value) not in _LENGTHS or value in values:
            return
        data, encoded = self._running(), os.fsencode(value)
        if encoded in data or (len(data) >= _DERIVED_BYTES and data in encoded):
            return
        if not data or "".join(value.split()).isprintable():
            self.variables[name] = [*values, value]
            self._report({name: value}, ())

    def look_next_to(self, modules: Iterable[str]) -> None:
        """Report the folders with `.env` files from imported modules up to their project's root."""
        spaces = (getattr(sys.modules.get(name), "__dict__", {}) for name in modules)
        files = [file for space in spaces if isinstance(file := space.get("__file__"), str)]
        starts = sorted({file.rpartition("/")[0] for file in files})[:MOST_FOLDERS]
        folders = {folder for start in starts for folder in up_to_root(start)}
        self.folders = tuple(filter(_may_have_dotenv, sorted(folders)))
        if self.folders:
            self._report({}, self.folders)

    def masker(self) -> Masker:
        """Return a masker for the secrets of the project and for those noticed so far."""
        import pathlib

        from fuzzfarm.targets.support.secrets import masking

        if self._masker is None:
            self._masker = masking.of_project(pathlib.Path(self._project))
        pairs = [(name, value) for name, values in self.variables.items() for value in values]
        self._masker.learn(pairs, self.folders)
        return self._masker


current: Watch | None = None
"""The watch of this process, if it runs code under test."""


def begin(project: str, report: Report, running: Callable[[], bytes]) -> Watch:
    """Start to watch `os.environ`, if this process does not already."""
    global current  # noqa: PLW0603 - the environment belongs to the whole process
    if current is None:
        watch = current = Watch(project, report, running)
        putenv = os.putenv

        def noting(name: str | bytes, value: str | bytes, /) -> None:
            putenv(name, value)
            watch.note(os.fsdecode(name), os.fsdecode(value))

        os.putenv = noting  # type: ignore[assignment]
    return current


def _may_have_dotenv(folder: str) -> bool:
    with contextlib.suppress(OSError):
        return ".env" in "/".join(os.listdir(folder))  # noqa: PTH208 - only the names are needed
    return False
