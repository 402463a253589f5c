"""Decides which writes to the project go to private copies instead of being blocked.

Those are all writes during an import, and later those to logs, SQLite databases, new folders and
temporary files. A path that the input chose is never redirected, because it may be a bug.

Each method returns the path to use in place of the given one, or None to leave the call alone.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import sys
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Final, NamedTuple

from fuzzfarm.harness.sandbox import attempts, mounts
from fuzzfarm.harness.sandbox.overlay import Overlay
from fuzzfarm.harness.sandbox.policy import USED, Policy, Rules, is_within
from fuzzfarm.targets.support.data_files import is_log_or_database
from fuzzfarm.targets.support.platform import host

MAX_FILES: Final = 500
"""The number of private files of a process, in case it derives their names from the input."""
_IMPORTERS: Final = ("importlib._bootstrap", "_frozen_importlib")


class _Location(NamedTuple):
    given: str
    real: str
    """The resolved path, as if the code ran in the folder that the scratch folder mirrors."""
    scratch: str
    """The resolved path if it is a new name in the scratch folder, or else empty."""


class Copies:
    """The private copies of a process. `mirrored` maps a scratch path to the project's."""

    def __init__(
        self, policy: Policy, rules: Rules, folder: str, mirrored: Callable[[str], str]
    ) -> None:
        self.is_loading = True
        self.owns_scratch = False
        """Whether no other process uses the scratch folder, or will use it."""
        self.is_chosen: Callable[[str], bool] = lambda _: False
        self.names: set[str] = set()
        """The last components of the private paths, with which most reads are ruled out."""
        self._policy, self._rules, self._mirrored = policy, rules, mirrored
        self._overlay = Overlay(folder)
        self._files: set[str] = set()
        self._own: set[str] = set()
        self._databases: set[str] = set()
        self._has_scratch_database = False
        self._unused = {path for path in policy.placeholders if _is_empty(path)}
        self._overlay.removed |= self._unused
        self.names.update(map(os.path.basename, self._unused))

    def is_elsewhere(self, path: str) -> bool:
        """Return whether a path is plainly in a writable folder, without resolving it."""
        is_plain = path.startswith("/") and ".." not in path and self._mirrored(path) == path
        folder = self.original(path).rstrip("/").rpartition("/")[0]
        return is_plain and self._rules.allows(folder) and self._rules.allows(self.original(path))

    def for_reading(self, path: str) -> str | None:
        """Return the private path of a file, if it has one."""
        head, tail = os.path.split(path.rstrip("/"))
        if tail not in self.names and os.path.basename(head) not in self.names:
            return None
        return self._find(self._place(path).real)

    def for_opening(self, path: str, flags: int) -> str | None:
        """Return the path for a file that is opened for writing."""
        place = self._place(path)
        if place.real in self._unused and not flags & os.O_EXCL:
            self._use(place.real)
        if self._overlay.is_folder(place.real):
            return self._find(place.real)
        is_new = bool(flags & os.O_EXCL) and not os.path.lexists(place.real)
        if not self._is_wanted(place, is_usual=is_new or bool(flags & os.O_APPEND)):
            return None
        private = self._overlay.take(place.real, keeps_content=not flags & os.O_TRUNC)
        if private is None and flags & os.O_APPEND:  # a log that is too large starts empty
            private = self._overlay.take(place.real, keeps_content=False)
        return self._noted(place, private, is_reported=not is_new)

    def for_database(self, path: str) -> str | None:
        """Return the path for a SQLite database that may be written."""
        place = self._place(path)
        if place.scratch and self.is_loading and not self._find(place.real):
            self._has_scratch_database = True  # a server that the adapter starts may share it
            return None
        # An allowed database is copied as well, because SQLite creates journals beside it.
        if not self._is_wanted(place, is_usual=True, changes_folder=True, is_database=True):
            return None
        self._unused.discard(place.real)
        self._databases.add(place.real)
        return self._noted(place, self._overlay.take_database(place.real))

    def for_folder(self, path: str) -> str | None:
        """Return the path for a folder that is being created."""
        place = self._place(path)
        found = self._find(place.real)
        if found is None and (place.scratch or os.path.lexists(place.real)):
            return None
        if found is not None and os.path.lexists(found):
            return found
        if not self._is_wanted(place, is_usual=True, changes_folder=True):
            return None
        return self._noted(place, self._overlay.take(place.real), is_reported=False)

    def for_removal(self, path: str, *, keeps_content: bool = False) -> str | None:
        """Return the path for a file that is being deleted or moved away."""
        place = self._place(path, follow=False)
        if not os.path.lexists(self._find(place.real) or place.real):
            return self._find(place.real)
        if not self._is_wanted(place, is_usual=False, changes_folder=True):
            return None
        private = self._overlay.take(place.real, keeps_content=keeps_content)
        if private is not None:
            self._noted(place, private, is_reported=place.real not in self._files)
            self._files.discard(place.real)
            if os.path.lexists(place.real):
                self._overlay.removed.add(place.real)
        return private

    def for_replacing(self, path: str) -> str | None:
        """Return the path for the new name of a file."""
        place = self._place(path, follow=False)
        if not self._is_wanted(place, is_usual=False, changes_folder=True):
            return None
        self._unused.discard(place.real)
        return self._noted(place, self._overlay.take(place.real, keeps_content=False))

    def changes_in(self, path: str) -> tuple[str, set[str], set[str]]:
        """Return a folder's private counterpart, and the names that it adds and hides."""
        real = self._place(path).real
        added = set(self._overlay.names(real))
        removed = map(os.path.split, self._overlay.removed)
        hidden = added | {name for folder, name in removed if folder == real}
        return self._overlay.folder + real, added, hidden

    def original(self, path: str) -> str:
        """Return the path that a private one stands for; any other path is returned as it is."""
        folder = self._overlay.folder
        return path[len(folder) :] if path.startswith(f"{folder}/") else path

    def can_fork(self) -> bool:
        """Return whether forks can have copies of their own. SQLite connections cannot move."""
        if self._has_scratch_database:
            return False
        return not self._databases or self._databases.isdisjoint(self._open_files().values())

    def move_to(self, folder: str) -> None:
        """Continue with copies of the copies in a fork, also for the files that are open."""
        if not self.can_fork():
            return
        before, files = self._overlay.folder, self._open_files() if self.names else {}
        self._overlay.folder = folder
        if os.path.isdir(before):
            shutil.copytree(before, folder, symlinks=True, dirs_exist_ok=True)
        for descriptor, real in files.items():
            with contextlib.suppress(OSError):  # the file was deleted
                new = os.open(folder + real, fcntl.fcntl(descriptor, fcntl.F_GETFL))
                os.lseek(new, os.lseek(descriptor, 0, os.SEEK_CUR), os.SEEK_SET)
                os.dup2(new, descriptor, inheritable=os.get_inheritable(descriptor))
                os.close(new)

    def _open_files(self) -> dict[int, str]:
        """Return the original path of each private file that is open, by descriptor."""
        found = {}
        for descriptor in host.descriptors():
            path = os.path.realpath(host.path_of(descriptor))
            if is_within(path, self._overlay.folder):
                found[descriptor] = self.original(path)
        return found

    def _place(self, path: str, *, follow: bool = True) -> _Location:
        head, tail = os.path.split(path.rstrip("/"))
        actual = os.path.realpath(path) if follow else os.path.join(os.path.realpath(head), tail)
        real = self._mirrored(actual)
        is_new = real != actual and not os.path.lexists(real)
        return _Location(path, self.original(real), actual if is_new else "")

    def _find(self, real: str) -> str | None:
        if real in self._unused and not _is_empty(real):  # another process has written it
            self._use(real)
        return self._overlay.find(real)

    def _use(self, placeholder: str) -> None:
        self._unused.discard(placeholder)
        self._overlay.removed.discard(placeholder)

    def _is_wanted(
        self,
        place: _Location,
        *,
        is_usual: bool,
        changes_folder: bool = False,
        is_database: bool = False,
    ) -> bool:
        """Return whether to redirect a change. `is_usual` means that its kind alone suffices."""
        real, folder = place.real, os.path.dirname(place.real)
        is_private = self._find(real) is not None
        if place.scratch and not is_private:
            is_free = os.path.isdir(os.path.dirname(place.scratch))
            if not is_free and self._find(folder):
                return True
            is_shared = is_free and not self.owns_scratch and not os.path.lexists(place.scratch)
            return is_shared and (is_database or self._is_log(real))
        if self._rules.allows(real):
            return is_private or (changes_folder and not self._rules.allows(folder))
        if not self._is_candidate(real, is_private=is_private):
            return False
        is_known = is_private or is_usual or self._find(folder) is not None or self._is_log(real)
        is_deletion = changes_folder and os.path.lexists(real)
        is_known = is_known or (not is_deletion and self._is_importing())
        # A path that the code has used without the input may turn up in a later input by chance.
        if is_known and (place.given in self._own or not self.is_chosen(place.given)):
            if len(self._own) < MAX_FILES:
                self._own.add(place.given)
            return True
        if self._policy.rehearsal:
            os.makedirs(f"{self._policy.rehearsal}/{USED}", exist_ok=True)
        return bool(self._policy.rehearsal)

    def _is_candidate(self, real: str, *, is_private: bool) -> bool:
        """Return whether the path is the project's, and could be written without the sandbox."""
        if not is_within(real, self._policy.project) or "/__pycache__" in real:
            return False
        folder = os.path.dirname(real)
        if is_private:
            return True
        if len(self.names) >= 2 * MAX_FILES or len(self._files) >= MAX_FILES:
            self._forget_deleted()
        if len(self._files) >= MAX_FILES or not self._overlay.is_folder(folder):
            return False
        path = real if os.path.lexists(real) else self._find(folder) or folder
        return os.access(path, os.W_OK) or mounts.is_read_only(path)

    def _is_importing(self) -> bool:
        """Return whether a module is being imported, or a harness is being run as a script."""
        codes = (frame.f_code for frame in _frames())
        scripts = (code.co_filename for code in codes if code.co_name == "<module>")
        is_script = self.is_loading and any(is_within(it, self._policy.project) for it in scripts)
        return is_script or _is_inside(_IMPORTERS)

    def _forget_deleted(self) -> None:
        """Drop the temporary files that are gone, so that they neither count nor use memory."""
        self._files = set(filter(self._overlay.find, self._files))
        self.names.intersection_update(map(os.path.basename, self._files | self._overlay.removed))

    def _is_log(self, real: str) -> bool:
        """Return whether the path's name or the caller shows a log, or a file of a database."""
        name = real.removeprefix(self._policy.project)
        return is_log_or_database(name) or _is_inside(("logging",))

    def _noted(
        self, place: _Location, private: str | None, *, is_reported: bool = True
    ) -> str | None:
        if private is not None and place.real not in self._files:
            self._files.add(place.real)
            self.names.update(map(os.path.basename, (place.real, place.given.rstrip("/"))))
            if is_reported and not self._policy.rehearsal:
                name = place.real.removeprefix(f"{self._policy.project}/")
                attempts.record_copy(self._policy.root, name)
        return private


def _is_empty(path: str) -> bool:
    return os.path.isfile(path) and not os.path.getsize(path)


def _is_inside(modules: tuple[str, ...]) -> bool:
    """Return whether a function of one of these modules or packages is running."""
    prefixes = tuple(f"{module}." for module in modules)
    return any(f"{it.f_globals.get('__name__')}.".startswith(prefixes) for it in _frames())


def _frames() -> Iterator[FrameType]:
    frame: FrameType | None = sys._getframe()
    while frame is not None:
        yield frame
        frame = frame.f_back
