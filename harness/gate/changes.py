"""The files that a change touches, as git tells them."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import subprocess
from collections.abc import Mapping

from fuzzfarm.targets.support.errors import FarmError

LIMIT_S = 120.0
"""Wall seconds that one question to git may take."""
TARGET_BRANCH = "GITHUB_BASE_REF"
"""Variable in which GitHub's CI names the branch that a pull request is for."""


@dataclasses.dataclass(frozen=True, slots=True)
class Changes:
    """Files that differ between a commit and the working tree, as absolute paths.

    `base` is that commit in words; `unknown` says why nobody can tell which files differ.
    """

    root: pathlib.Path
    base: str
    files: tuple[pathlib.Path, ...] = ()
    unknown: str = ""


class _GitError(Exception):
    """Git cannot answer; its own last line."""


def changes(start: pathlib.Path, base: str | None, variables: Mapping[str, str]) -> Changes:
    """Changes in the repository around `start` since it left `base`.

    Without one: since the branch that the pull request is for, else that of `origin`, else the
    commit before. FarmError for a `base` that a whole clone does not have.
    """
    try:
        root = pathlib.Path(_git(start, "rev-parse", "--show-toplevel").rstrip("\n"))
    except _GitError as error:
        if base is not None:
            raise FarmError(f"--base {base}: {start} is in no git repository: {error}") from None
        return Changes(start, "nothing", unknown=f"there is no git repository to ask: {error}")
    name, revision = _base(root, base, variables)
    try:
        shallow = _git(root, "rev-parse", "--is-shallow-repository").strip() == "true"
        if revision is None:
            return Changes(root, name, unknown=_absent(name, shallow))
        left = _git(root, "merge-base", revision, "HEAD").strip()
    except _GitError:
        if base is not None and not shallow:
            raise FarmError(
                f"--base {base}: this repository has no such commit, or none in common with it: "
                "name a branch, a tag or a commit, e.g. --base origin/main"
            ) from None
        return Changes(root, name, unknown=_absent(name, shallow))
    differ = _git(root, "diff", "--name-only", "--no-renames", "--no-ext-diff", "-z", left, "--")
    added = _git(root, "ls-files", "--others", "--exclude-standard", "-z")
    names = sorted(
        # Compiled code follows its source, and not everybody has git ignore it.
        {name for name in (differ + added).split("\0") if name and "__pycache__" not in name}
    )
    return Changes(root, f"{name} ({left[:12]})", tuple(root / name for name in names))


def _base(
    root: pathlib.Path, asked: str | None, variables: Mapping[str, str]
) -> tuple[str, str | None]:
    """The commit to compare with, in words and as git finds it; None: it is not here."""
    if asked is not None:
        return asked, asked
    branch = variables.get(TARGET_BRANCH)
    if branch:
        places = (f"refs/remotes/origin/{branch}", f"refs/heads/{branch}")
        return f"the target branch {branch}", next((at for at in places if _has(root, at)), None)
    for name, revision in (("origin/HEAD", "refs/remotes/origin/HEAD"), ("HEAD~1", "HEAD~1")):
        if _has(root, revision):
            return name, revision
    return "the commit before", None


def _has(root: pathlib.Path, revision: str) -> bool:
    try:
        _git(root, "rev-parse", "--verify", "--quiet", f"{revision}^{{commit}}")
    except _GitError:
        return False
    return True


def _absent(name: str, shallow: bool) -> str:
    hint = ": fetch it, e.g. with fetch-depth: 0" if shallow else ""
    return f"{'this shallow clone' if shallow else 'this repository'} does not have {name}{hint}"


def _git(folder: pathlib.Path, *arguments: str) -> str:
    """Output of git; `_GitError` when it fails, or is not there."""
    try:
        ended = subprocess.run(
            ["git", "-c", "core.quotePath=false", *arguments],
            cwd=folder,
            capture_output=True,
            timeout=LIMIT_S,
            check=False,
            env={**os.environ, "LC_ALL": "C", "GIT_OPTIONAL_LOCKS": "0"},
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise _GitError(f"git cannot be run: {error}") from error
    if ended.returncode:
        lines = os.fsdecode(ended.stderr).strip().splitlines()
        raise _GitError(lines[-1] if lines else f"git {arguments[0]} ended with {ended.returncode}")
    return os.fsdecode(ended.stdout)
