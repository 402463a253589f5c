"""Examines the calls that open, list or change a file."""

from __future__ import annotations

import functools
import os
import re
from collections.abc import Callable, Iterable
from types import FrameType
from typing import Any, Final

from fuzzfarm.harness.sandbox.policy import is_within
from fuzzfarm.harness.workers.injection import canaries
from fuzzfarm.harness.workers.injection.evidence import InjectionEvidence, as_bytes
from fuzzfarm.harness.workers.injection.sinks import DangerousCall

_ONE_PATH: Final = (
    "open",
    "os.listdir",
    "os.scandir",
    "os.remove",
    "os.rmdir",
    "os.truncate",
    "os.chmod",
    "os.chown",
    "os.utime",
    "os.mkdir",
    "shutil.rmtree",
    "sqlite3.connect",
)
_TWO_PATHS: Final = ("os.rename", "os.link", "shutil.copyfile", "shutil.copytree", "shutil.move")
_KIND: Final = "path traversal"
_PARENT: Final = re.compile(r"(?<![^/])\.\.(?![^/])")
_MIN_NAME: Final = 3
"""The length from which a file name is unlikely to be in the input by chance."""


class Paths:
    """The path detector. `original` maps a folder in the sandbox to the one that it mirrors."""

    def __init__(self, roots: Iterable[str], original: Callable[[str], str]) -> None:
        self._original = original
        self._roots = [self._resolved(root) for root in roots]
        # A test with `startswith` lets a folder through whose name begins like the root's.
        siblings = (f"../{os.path.basename(root)}{canaries.NAME}" for root in self._roots)
        declared = (f"../{canaries.NAME}", *siblings) if self._roots else ()
        self.has_roots = bool(self._roots)
        self.canaries = (*map(as_bytes, declared), *canaries.PATHS)

    def events(self) -> dict[str, Callable[..., DangerousCall | None]]:
        """Return the function that examines each audit event."""
        return {
            **dict.fromkeys(_ONE_PATH, functools.partial(self._examine, slice(1))),
            **dict.fromkeys(_TWO_PATHS, functools.partial(self._examine, slice(2))),
            "os.symlink": functools.partial(self._examine, slice(1, 2)),
        }

    def _examine(
        self, which: slice, evidence: InjectionEvidence, caller: FrameType, *arguments: Any
    ) -> DangerousCall | None:
        paths = [os.fsdecode(it) for it in arguments[which] if not isinstance(it, int | None)]
        paths = [path for path in paths if "\0" not in path]
        if not paths:
            return None
        is_suspect = False
        for path in paths:
            if self._roots:
                left, is_proven = self._leaves_roots(path, evidence, caller)
            else:
                left, is_proven = _leaves_own_folder(path, evidence, caller)
            if is_proven:
                return DangerousCall(path, (), (_KIND, f"the input leads out of {left}"))
            is_suspect = is_suspect or bool(left)
        return DangerousCall("\0".join(paths), self.canaries, is_suspect=is_suspect)

    def _leaves_roots(
        self, path: str, evidence: InjectionEvidence, caller: FrameType
    ) -> tuple[str, bool]:
        """Return the roots if the input seems to lead out of them, and whether that is proven."""
        has_canary = canaries.NAME in path.lower() or _is_existing_canary(path, evidence)
        name = os.path.basename(path)
        if not (
            has_canary
            or (len(name) >= _MIN_NAME and evidence.is_foreign_word(name))
            or _foreign_parent(path, evidence) >= 0
        ):
            return "", False
        if not os.path.isabs(path) and not _PARENT.search(path) and _uses_dir_fd(caller):
            return "", False  # the folder that the name is relative to has been examined
        real = self._resolved(path)
        if any(is_within(real, root) for root in self._roots):
            return "", False
        import tempfile  # few checks have roots, and the import is slow

        temporary = self._resolved(tempfile.gettempdir())
        is_scratch = is_within(real, temporary) and not _PARENT.search(path)
        if is_scratch and not any(is_within(root, temporary) for root in self._roots):
            return "", False
        return "the declared root", has_canary

    def _resolved(self, path: str) -> str:
        """Return the real path, as if the code ran in the folder that the sandbox mirrors."""
        real, here = os.path.realpath(path), os.getcwd()
        if is_within(real, here):
            return os.path.normpath(os.path.join(self._original(here), os.path.relpath(real, here)))
        return self._original(real)


def is_chosen(path: str, evidence: InjectionEvidence, known: str) -> bool:
    """Return whether the input seems to supply a part of a path that `known` does not contain."""
    if _foreign_parent(path, evidence) >= 0:
        return True
    names = set(path.split("/")) - set(known.split("/")) - {"", ".", ".."}
    words = {
        word for name in names for word in (name.rpartition(".")[0], *re.split(r"[._-]", name))
    }
    long = {word for word in words if len(word) >= _MIN_NAME and not word.isdigit()}
    # The names of a path that is the input alone may all be constants of the code.
    is_whole = "/" in path.strip("/") and evidence.is_foreign(path)
    return is_whole or any(map(evidence.is_foreign_word, names | long))


def _leaves_own_folder(
    path: str, evidence: InjectionEvidence, caller: FrameType
) -> tuple[str, bool]:
    """Return a phrase if the input seems to climb out of a folder that the code put before it.

    Also return whether that is proven. A path that is the input alone has no such folder.
    """
    start = _foreign_parent(path, evidence)
    if start < 0:
        return "", False
    end = start + len("..")
    while start and evidence.in_input(path[start - 1 : end]):
        start -= 1
    # The input may have the slash that follows the folder by chance.
    folder = path[: start + 1].rpartition("/")[0]
    if not os.path.isdir(folder) or evidence.in_input(folder):
        return "", False
    root = os.path.realpath(folder)
    is_completion = os.path.isabs(folder) and root in (os.getcwd(), os.path.expanduser("~"))
    if is_completion or is_within(os.path.realpath(path), root):
        return "", False
    # `os.makedirs` creates the first half of the canary before the whole path is used.
    is_half = caller.f_code.co_name in ("makedirs", "mkdir") and evidence.in_input(canaries.CLIMB)
    proof = f"../{canaries.NAME}" if is_half else canaries.CLIMB
    is_proven = proof in path.lower() or _is_existing_canary(path, evidence)
    return "the folder that the code joins it to", is_proven


def _is_existing_canary(path: str, evidence: InjectionEvidence) -> bool:
    return path.endswith(canaries.EXISTING) and evidence.is_foreign(canaries.EXISTING)


def _foreign_parent(path: str, evidence: InjectionEvidence) -> int:
    """Return the index of the first `..` that seems to come from the input, or -1."""
    for found in _PARENT.finditer(path):
        rest = path[found.start() :]
        start = evidence.start_in_input(rest)
        if len(start) >= min(len(rest), len("../x")) and evidence.is_foreign(start):
            return found.start()
    return -1


def _uses_dir_fd(caller: FrameType) -> bool:
    """Return whether a function names the argument `dir_fd`, which the event of `open` lacks."""
    return any(isinstance(it, tuple) and "dir_fd" in it for it in caller.f_code.co_consts)
