"""Asks Git which commit a run tests, and which commits came before it."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import pathlib
from collections.abc import Iterable

from fuzzfarm.targets.support import git


@dataclasses.dataclass(frozen=True)
class Commit:
    """The commit that is checked out in `folder`. Its `name` is "" if Git does not know one."""

    folder: pathlib.Path
    name: str = ""
    has_edits: bool = False
    untracked: tuple[str, ...] = ()
    """The files that are neither committed nor ignored, relative to `folder`."""

    def is_exact(self, paths: Iterable[str]) -> bool:
        """Return whether the code in these files and folders is that of the commit."""
        starts = tuple(f"{path}/" for path in paths)
        has_new_file = any(f"{file}/".startswith(starts) for file in self.untracked)
        return bool(self.name) and not (self.has_edits or has_new_file)

    @functools.cache  # noqa: B019 - `of_run` keeps the instance anyway
    def descends_from(self, commit: str) -> bool:
        """Return whether this is that commit or a descendant. A shallow clone may not know."""
        if self.name and self.name != commit:
            with contextlib.suppress(git.GitError):
                git.output(self.folder, "merge-base", "--is-ancestor", commit, self.name)
                return True
        return self.name == commit


@functools.cache
def of_run(folder: pathlib.Path, _run: str) -> Commit:
    """Return the commit in a project's folder. Git is asked once for all jobs of a run."""
    try:
        name = git.output(folder, "rev-parse", "--verify", "HEAD").strip()
        edits = git.output(folder, "status", "--porcelain", "--untracked-files=no")
        others = git.output(folder, "ls-files", "-z", "--others", "--exclude-standard")
    except git.GitError:
        return Commit(folder)
    files = (file for file in others.split("\0")[:-1] if "__pycache__/" not in file)
    return Commit(folder, name, bool(edits), tuple(files))
