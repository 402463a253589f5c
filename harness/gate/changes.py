"""Asks git which files a change touches."""

from __future__ import annotations

import dataclasses
import pathlib
from collections.abc import Mapping

from fuzzfarm.harness.changes.commits import changed_files
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.git import GitError

TARGET_BRANCH = "GITHUB_BASE_REF"
"""The variable in which GitHub Actions names the target branch of a pull request."""


@dataclasses.dataclass(frozen=True, slots=True)
class Changes:
    """The files that differ between a commit and the working tree, as absolute paths.

    `base` describes that commit. If the files cannot be determined, `unknown` gives the reason.
    """

    root: pathlib.Path
    base: str
    files: tuple[pathlib.Path, ...] = ()
    unknown: str = ""
    commit: str = ""
    """The hash of that commit, or "" if the files are unknown."""


def changes(start: pathlib.Path, base: str | None, variables: Mapping[str, str]) -> Changes:
    """Return the changes in the repository that contains `start` since it diverged from `base`.

    The default base is the pull request's target branch, or else `origin/HEAD`, or else the
    previous commit. Raise FarmError if `base` is given and a full clone does not have it.
    """
    try:
        root = pathlib.Path(git.output(start, "rev-parse", "--show-toplevel").rstrip("\n"))
    except GitError as error:
        if base is not None:
            raise FarmError(f"--base {base}: {start} is not in a git repository: {error}") from None
        return Changes(start, "nothing", unknown=f"no git repository was found: {error}")
    name, revision = _base(root, base, variables)
    try:
        shallow = git.output(root, "rev-parse", "--is-shallow-repository").strip() == "true"
        if revision is None:
            return Changes(root, name, unknown=_absent(name, shallow))
        left = git.output(root, "merge-base", revision, "HEAD").strip()
    except GitError:
        if base is not None and not shallow:
            raise FarmError(
                f"--base {base}: this commit does not exist here, or shares no history with HEAD: "
                "name a branch, a tag or a commit, e.g. --base origin/main"
            ) from None
        return Changes(root, name, unknown=_absent(name, shallow))
    return Changes(root, f"{name} ({left[:12]})", changed_files(root, left), commit=left)


def _base(
    root: pathlib.Path, given: str | None, variables: Mapping[str, str]
) -> tuple[str, str | None]:
    """Return a description of the base commit and its git revision, or None if it is absent."""
    if given is not None:
        return given, given
    branch = variables.get(TARGET_BRANCH)
    if branch:
        refs = (f"refs/remotes/origin/{branch}", f"refs/heads/{branch}")
        return f"the target branch {branch}", next((at for at in refs if _has(root, at)), None)
    for name, revision in (("origin/HEAD", "refs/remotes/origin/HEAD"), ("HEAD~1", "HEAD~1")):
        if _has(root, revision):
            return name, revision
    return "the previous commit", None


def _has(root: pathlib.Path, revision: str) -> bool:
    try:
        git.output(root, "rev-parse", "--verify", "--quiet", f"{revision}^{{commit}}")
    except GitError:
        return False
    return True


def _absent(name: str, shallow: bool) -> str:
    hint = ": fetch it, e.g. with fetch-depth: 0" if shallow else ""
    return f"{'this shallow clone' if shallow else 'this repository'} does not have {name}{hint}"
