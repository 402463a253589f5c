"""Decides which files of a Python server are its own code, as opposed to its libraries."""

from __future__ import annotations

import functools
import os
import re
import sys
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.support.web_applications import named_in

_FARM: Final = re.compile(r"/fuzzfarm/(harness|targets/support/libraries)/")
_LIBRARY: Final = re.compile(r"/(?:site|dist)-packages/")


class OwnCode:
    """The files in the project, and those of the packages that the command or the settings name."""

    def __init__(self, project: str, modules: Sequence[str], command: Sequence[str]) -> None:
        self._project = f"{os.path.realpath(project)}/"
        # A project may contain its environment, but the prefix /usr may contain the project.
        prefixes = {f"{os.path.realpath(it)}/" for it in (sys.prefix, sys.base_prefix)}
        self._environments = tuple(it for it in prefixes if not self._project.startswith(it))
        self.modules = tuple(dict.fromkeys((*modules, *named_in(command))))
        paths = "|".join(re.escape(it.replace(".", "/")) for it in self.modules) or "(?!)"
        self._named = re.compile(rf"(?:{paths})(?:/|\.py$)")

    @functools.cache  # noqa: B019 - a process has one such object
    def __contains__(self, path: object) -> bool:
        file = os.path.realpath(str(path))
        if str(path).startswith("<") or _FARM.search(str(path)):
            return False
        is_installed = _LIBRARY.search(file) or file.startswith(self._environments)
        if file.startswith(self._project) and not is_installed:
            return True
        folders = (f"{os.path.realpath(it)}/" for it in sys.path)
        return any(file.startswith(it) and self._named.match(file, len(it)) for it in folders)
