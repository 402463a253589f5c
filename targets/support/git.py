"""Runs git so that it executes no code of the repository and ignores an enclosing git command."""

from __future__ import annotations

import fnmatch
import os
import pathlib
import re
import subprocess
from collections.abc import Iterable, Mapping
from typing import Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.processes.running import run

LIMIT_S: Final = deadlines.scaled(120.0)
"""The time limit for one git command, in wall-clock seconds."""
_SETTINGS: Final = (
    "core.hooksPath=/dev/null",
    "core.fsmonitor=false",
    "core.quotePath=false",
    "log.showSignature=false",
    "gc.auto=0",
    "advice.detachedHead=false",
)
_OUTSIDE: Final = ("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_OBJECT_DIRECTORY")
_VARIABLES: Final = {
    "GIT_TERMINAL_PROMPT": "0",
    "GIT_LFS_SKIP_SMUDGE": "1",
    "GIT_OPTIONAL_LOCKS": "0",
    "GIT_LITERAL_PATHSPECS": "0",
    "LC_ALL": "C",
}


class GitError(Exception):
    """A git command has failed. The message is its reason, in one line."""


class GitTimeoutError(GitError):
    """A git command has not finished in time."""


class NoGitError(GitError):
    """The program git cannot be started."""


def output(
    folder: pathlib.Path,
    *arguments: str,
    variables: Mapping[str, str] | None = None,
    limit_s: float = LIMIT_S,
) -> str:
    """Run git in a folder, and return its output. Raise GitError if it fails."""
    inherited = {name: value for name, value in os.environ.items() if name not in _OUTSIDE}
    try:
        done = run(
            ["git", *(word for setting in _SETTINGS for word in ("-c", setting)), *arguments],
            limit_s,
            folder=folder,
            environment={**inherited, **_VARIABLES, **(variables or {})},
        )
    except OSError as error:
        raise NoGitError(f"git cannot be run: {error}") from error
    except subprocess.TimeoutExpired:
        raise GitTimeoutError(f"git {arguments[0]} took more than {limit_s:.0f} s") from None
    if done.returncode:
        lines = os.fsdecode(done.raw_stderr).strip().splitlines()
        fatal = [line for line in lines if line.startswith("fatal: ")]
        raise GitError((*fatal, *lines, f"git {arguments[0]} exited with {done.returncode}")[0])
    return os.fsdecode(done.raw_stdout)


def unignored_files(folder: pathlib.Path, limit_s: float = LIMIT_S) -> list[str]:
    """Return the tracked files and the untracked ones that are not ignored, or raise GitError."""
    options = ("-z", "--cached", "--others", "--exclude-standard")
    return output(folder, "ls-files", *options, limit_s=limit_s).split("\0")[:-1]


def ignored_paths(folder: pathlib.Path, limit_s: float = LIMIT_S) -> list[str]:
    """Return the ignored files and folders, or raise GitError."""
    options = ("-z", "--others", "--ignored", "--exclude-standard", "--directory")
    names = output(folder, "ls-files", *options, limit_s=limit_s).split("\0")[:-1]
    return [name.removesuffix("/") for name in names]


def ignore_pattern(rules: Iterable[str]) -> re.Pattern[str]:
    """Return a pattern for `/PATH` from the texts of `.gitignore` files, for use without git.

    Each rule applies everywhere, so the pattern can only match too much.
    """
    lines = (line.strip() for text in rules for line in text.splitlines())
    names = {line.strip("/").removeprefix("**/") for line in lines if line and line[0] not in "#!"}
    patterns = [fnmatch.translate(f"*/{name}{end}") for name in names for end in ("", "/*")]
    return re.compile("|".join(patterns) or "(?!)")


def output_or_empty(folder: pathlib.Path, *arguments: str) -> str:
    """Run git in a folder, and return its output, or "" if it fails."""
    try:
        return output(folder, *arguments)
    except GitError:
        return ""
