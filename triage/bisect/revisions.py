"""Reads the revisions of a git checkout from a clone, so that the user's folder is not changed.

No code of the repository runs here: hooks, filters and submodules are left out.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator

from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.temporary_folders import temporary_folder

GIT_TIMEOUT_S = 120.0
_SAFE = tuple(
    word
    for setting in (
        "core.hooksPath=/dev/null",
        "core.fsmonitor=false",
        "log.showSignature=false",
        "gc.auto=0",
        "advice.detachedHead=false",
    )
    for word in ("-c", setting)
)
_OUTSIDE = ("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY")


class Revisions:
    """The first-parent history of a checkout, up to a given revision.

    `commits` holds the full hashes, oldest first.
    """

    def __init__(self, path: pathlib.Path, last: str = "HEAD") -> None:
        if not path.is_dir():
            raise FarmError(f"--git {path} is not a folder: name a git checkout of the subject")
        top = _git(path, "rev-parse", "--show-toplevel", what=f"--git {path}")
        self._top = pathlib.Path(top)
        self._below = path.resolve().relative_to(self._top.resolve())
        self.last = self.commit(last)
        listed = _git(self._top, "rev-list", "--first-parent", "--reverse", self.last)
        self.commits = tuple(listed.split())

    @property
    def name(self) -> str:
        """The name of the checkout's folder, such as `sqlparse`."""
        return self._top.name

    def commit(self, revision: str) -> str:
        """Return the full hash of `revision`; raise FarmError if there is no such revision."""
        found = self.find(revision)
        if found is None:
            raise FarmError(
                f"{revision!r} is not a revision of {self._top}: name a commit, tag or branch"
            )
        return found

    def find(self, revision: str) -> str | None:
        """Return the full hash of `revision`, or None if there is no such revision."""
        if revision.startswith("-"):
            return None
        arguments = ("rev-parse", "--verify", "--quiet", f"{revision}^{{commit}}")
        return _git(self._top, *arguments, fails=True) or None

    def tagged(self, version: str, package: str) -> str | None:
        """Return the first-parent commit that a release was made from, or None if no tag shows
        it."""
        for tag in (version, f"v{version}", f"{package}-{version}", f"release-{version}"):
            commit = self.find(f"refs/tags/{tag}")
            if commit is not None:
                base = _git(self._top, "merge-base", commit, self.last, fails=True)
                return base if base in self.commits else None
        return None

    def subject(self, commit: str) -> str:
        """Return the first line of a commit's message. It must be escaped before it is printed."""
        return _git(self._top, "log", "-1", "--format=%s", commit, fails=True)

    @contextlib.contextmanager
    def exported(self) -> Iterator[Export]:
        """Clone the checkout into a temporary folder, which is removed afterwards."""
        with temporary_folder("fuzzfarm-bisect-") as folder:
            clone = folder / "clone"
            arguments = ("clone", "--quiet", "--no-checkout", "--shared", "--template=")
            _git(folder, *arguments, "--", str(self._top), str(clone))
            yield Export(clone, folder, self._below)


class Export:
    """A temporary clone that checks out each revision into a separate folder."""

    def __init__(self, clone: pathlib.Path, folder: pathlib.Path, below: pathlib.Path) -> None:
        self._clone = clone
        self._folder = folder
        self._below = below
        self.scratch = folder / "scratch"
        """A folder for results that the revisions share. It does not exist yet."""

    @contextlib.contextmanager
    def revision(self, commit: str) -> Iterator[pathlib.Path]:
        """Check out `commit` and yield its folder.

        The folder is a git worktree, because some builds ask git for the version.
        """
        folder = self._folder / commit
        try:
            _git(self._clone, "worktree", "add", "--quiet", "--detach", str(folder), commit)
            source = folder / self._below
            if not source.is_dir():
                raise MissingError(f"the folder {self._below} does not exist in this revision")
            yield source
        finally:
            shutil.rmtree(folder, ignore_errors=True)
            _git(self._clone, "worktree", "prune", fails=True)


def _git(folder: pathlib.Path, *arguments: str, fails: bool = False, what: str = "git") -> str:
    """Run git and return its output.

    If git fails, raise FarmError, or return an empty string if `fails` is set.
    """
    environ = {name: value for name, value in os.environ.items() if name not in _OUTSIDE}
    environ |= {"GIT_TERMINAL_PROMPT": "0", "GIT_LFS_SKIP_SMUDGE": "1", "LC_ALL": "C"}
    try:
        done = subprocess.run(
            ["git", *_SAFE, *arguments],
            cwd=folder,
            env=environ,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=GIT_TIMEOUT_S,
            check=False,
        )
    except FileNotFoundError:
        raise MissingError("--git needs the program git: put it on PATH") from None
    except subprocess.TimeoutExpired:
        raise FarmError(f"git {arguments[0]} took more than {GIT_TIMEOUT_S:.0f} s") from None
    if done.returncode != 0 and not fails:
        reason = (done.stderr.strip().splitlines() or ["no reason given"])[0]
        raise FarmError(
            f"{what}: {reason.removeprefix('fatal: ')}: name a git checkout with commits"
        )
    return done.stdout.strip() if done.returncode == 0 else ""
