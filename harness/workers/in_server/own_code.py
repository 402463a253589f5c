"""Decides which files of a Python server are its own code, as opposed to its libraries."""

from __future__ import annotations

import functools
import itertools
import os
import pathlib
import re
import sys
from collections.abc import Iterator, Sequence
from typing import Final

_LIBRARY: Final = re.compile(r"/(?:site|dist)-packages/")
_HOSTS: Final = frozenset(
    {"daphne", "django", "fastapi", "flask", "granian", "gunicorn", "hypercorn", "litestar"}
    | {"quart", "sanic", "uvicorn", "waitress", "coverage", "pip", "poetry", "uv", "fuzzfarm"}
)
"""The programs that run somebody else's application."""
_APPLICATION: Final = re.compile(r"(?:--[\w-]+=)?([^\W\d][\w.]*):[^\W\d][\w.]*(?:\(.*\))?")
_ENTRY_POINT: Final = re.compile(r"(?m)^from ([\w.]+) import [\w.]+\nif __name__")
_SCRIPT_BYTES: Final = 1024


class OwnCode:
    """The files in the project, and those of the packages that the command or the settings name."""

    def __init__(self, project: str, modules: Sequence[str], command: Sequence[str]) -> None:
        self._project = f"{os.path.realpath(project)}/"
        # A project may contain its environment, but the prefix /usr may contain the project.
        prefixes = {f"{os.path.realpath(it)}/" for it in (sys.prefix, sys.base_prefix)}
        self._environments = tuple(it for it in prefixes if not self._project.startswith(it))
        self.modules = tuple(dict.fromkeys((*modules, *_named_in(command))))
        paths = "|".join(re.escape(it.replace(".", "/")) for it in self.modules) or "(?!)"
        self._named = re.compile(rf"(?:{paths})(?:/|\.py$)")

    @functools.cache  # noqa: B019 - a process has one such object
    def __contains__(self, path: object) -> bool:
        file = os.path.realpath(str(path))
        if str(path).startswith("<") or "/fuzzfarm/harness/" in str(path):
            return False
        is_installed = _LIBRARY.search(file) or file.startswith(self._environments)
        if file.startswith(self._project) and not is_installed:
            return True
        folders = (f"{os.path.realpath(it)}/" for it in sys.path)
        return any(file.startswith(it) and self._named.match(file, len(it)) for it in folders)


def _named_in(command: Sequence[str]) -> Iterator[str]:
    """Yield the packages of `-m MODULE`, of `MODULE:APP`, and of an installed script.

    >>> [*_named_in(["python", "-m", "uvicorn", "shop.main:app", "--bind=localhost:80"])]
    ['shop']
    >>> [*_named_in(["python", "-m", "http.server"])]
    ['http.server']
    """
    names = [after for before, after in itertools.pairwise(command) if before == "-m"][:1]
    names += [found[1] for word in command if (found := _APPLICATION.fullmatch(word))]
    for script in map(pathlib.Path, command[1:2]):
        if script.parent.name == "bin" and os.access(script, os.R_OK) and script.is_file():
            text = script.read_bytes()[:_SCRIPT_BYTES].decode(errors="replace")
            names += _ENTRY_POINT.findall(text)
    for name in names:
        top = name.partition(".")[0]
        if top not in _HOSTS:
            yield name if top in sys.stdlib_module_names else top
