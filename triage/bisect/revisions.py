"""Reads the revisions of a git checkout from a clone, so that the user's folder is not changed.

No code of the repository runs here: its hooks and filters are left out.
"""

from __future__ import annotations

import contextlib
import pathlib
import shutil
from collections.abc import Iterator

from fuzzfarm.harness.changes import linked_files
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.temporary_folders import temporary_folder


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
            yield Export(self._top, clone, folder, self._below)


class Export:
    """A temporary clone that checks out each revision into a separate folder."""

    def __init__(
        self, top: pathlib.Path, clone: pathlib.Path, folder: pathlib.Path, below: pathlib.Path
    ) -> None:
        self._top = top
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
            linked_files.add(self._top, commit, folder)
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
    try:
        return git.output(folder, *arguments).strip()
    except git.NoGitError:
        raise MissingError("--git needs the program git: put it on PATH") from None
    except git.GitError as error:
        if fails:
            return ""
        reason = str(error).removeprefix("fatal: ")
        raise FarmError(f"{what}: {reason}: name a git checkout with commits") from None
