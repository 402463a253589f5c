"""Replaces the folders of a node with the user's folders in the texts that the node sends."""

from __future__ import annotations

import dataclasses
import pathlib
import re
import sysconfig
from collections.abc import Mapping
from typing import Final

from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.support import home as home_module
from fuzzfarm.harness.support.home import Home

_ENDS: Final = r"(?![\w-]|\.\w)"
"""A pattern for the end of a folder's name."""
_PACKAGES: Final = r"/[^\s\"':]{0,300}?/(?:site|dist)-packages"


def folders_of(home: Home, project: pathlib.Path | None) -> dict[str, str]:
    """Return the folders of this machine that tracebacks and messages may name, by role."""
    folders = {"home": str(home.root), "farm": str(pathlib.Path(home_module.__file__).parents[2])}
    return folders | ({"project": str(project)} if project else {})


class Translator:
    """The translation of one node's paths, given the `folders_of` both machines."""

    def __init__(self, theirs: Mapping[str, object], ours: Mapping[str, str]) -> None:
        self._folders = {
            folder: ours[role]
            for role, folder in theirs.items()
            if role in ours and isinstance(folder, str) and re.fullmatch("/.{3,4096}", folder)
        }
        self._packages = sysconfig.get_path("purelib")
        known = sorted(self._folders, key=len, reverse=True)
        # An environment may lie anywhere on a node, so it is recognized by its name.
        pattern = "|".join([f"(?P<packages>{_PACKAGES})", *map(re.escape, known)])
        self._pattern = re.compile(rf"(?<![\w.])(?:{pattern}){_ENDS}")

    def text(self, text: str) -> str:
        """Return the text with the user's folders in place of the node's."""
        return self._pattern.sub(self._replacement, text) if "/" in text else text

    def _replacement(self, found: re.Match[str]) -> str:
        return self._packages if found["packages"] else self._folders[found[0]]

    def failure(self, failure: Failure) -> Failure:
        """Return the failure with the user's folders in place of the node's."""
        frames = {
            it: dataclasses.replace(it, file=self.text(it.file), module=self.text(it.module))
            for it in {*failure.frames, *filter(None, [failure.culprit])}
        }
        return dataclasses.replace(
            failure,
            message=self.text(failure.message),
            text=self.text(failure.text),
            evidence=failure.evidence and failure.evidence.with_texts(self.text),
            frames=tuple(frames[frame] for frame in failure.frames),
            culprit=failure.culprit and frames[failure.culprit],
            chain=tuple(map(self.failure, failure.chain)),
            members=tuple(map(self.failure, failure.members)),
            suppressed=failure.suppressed and self.failure(failure.suppressed),
        )
