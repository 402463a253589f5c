"""Asks git which files a change touches."""

from __future__ import annotations

import dataclasses
import os
import pathlib
from collections.abc import Mapping

from fuzzfarm.harness.changes import default_base
from fuzzfarm.harness.support.home import is_state_directory
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.foreign_folders import is_cargo_output
from fuzzfarm.targets.support.git import GitError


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

    def before(self, file: pathlib.Path) -> bytes:
        """Return the content of a file in that commit, which is empty for a new one."""
        name = f"{self.commit}:{file.relative_to(self.root)}"
        return os.fsencode(git.output_or_empty(self.root, "cat-file", "blob", name))


def changes(start: pathlib.Path, base: str | None, variables: Mapping[str, str]) -> Changes:
    """Return the changes in the repository that contains `start` since it diverged from `base`.

    Without `base`, `default_base` chooses one. Raise FarmError if it cannot, or if `base` is given
    and a full clone does not have it.
    """
    try:
        root = pathlib.Path(git.output(start, "rev-parse", "--show-toplevel").rstrip("\n"))
    except GitError as error:
        if base is not None:
            raise FarmError(f"--base {base}: {start} is not in a git repository: {error}") from None
        return Changes(start, "nothing", unknown=f"no git repository was found: {error}")
    name, revision = default_base.choose(root, variables) if base is None else (base, base)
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
    return Changes(root, f"{name} ({left[:12]})", _changed_files(root, left), commit=left)


def since(start: pathlib.Path, revision: str) -> Changes:
    """Return the differences from exactly this revision. Raise FarmError if there is none."""
    advice = "name a branch, tag or commit, or a release as PACKAGE==VERSION"
    top = git.output_or_empty(start, "rev-parse", "--show-toplevel").rstrip("\n")
    if not top:
        raise FarmError(f"{revision}: {start} is not in a Git repository: {advice}")
    named = ("--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}")
    if not (commit := git.output_or_empty(start, "rev-parse", *named).strip()):
        raise FarmError(f"{revision} is not a revision of {top}: fetch it, or {advice}")
    root = pathlib.Path(top)
    try:
        files = _changed_files(root, commit)
    except GitError as error:
        raise FarmError(f"{revision} cannot be compared: {error}") from None
    return Changes(root, f"{revision} ({commit[:12]})", files, commit=commit)


def _absent(name: str, shallow: bool) -> str:
    hint = ": fetch it, e.g. with fetch-depth: 0" if shallow else ""
    return f"{'this shallow clone' if shallow else 'this repository'} does not have {name}{hint}"


def _changed_files(root: pathlib.Path, commit: str) -> tuple[pathlib.Path, ...]:
    """Return the files that differ from a commit, including untracked ones, or raise GitError."""
    options = ("--name-only", "--no-renames", "--no-ext-diff", "--ignore-submodules=untracked")
    differ = git.output(root, "diff", "-z", *options, commit, "--").split("\0")
    added = git.output(root, "ls-files", "--others", "--exclude-standard", "-z").split("\0")
    new = [name for name in added if not _is_from_cargo(root, pathlib.Path(name))]
    # Bytecode only mirrors its source, and not every project has it in .gitignore.
    names = {name for name in (*differ, *new) if name and "__pycache__" not in name}
    folders = {folder for name in names for folder in pathlib.Path(name).parents[:-1]}
    state = tuple(f"{folder}/" for folder in folders if is_state_directory(root / folder))
    return tuple(root / name for name in sorted(names) if not name.startswith(state))


def _is_from_cargo(root: pathlib.Path, untracked: pathlib.Path) -> bool:
    """Return whether a build wrote the file. cargo-fuzz's .gitignore omits the lock file."""
    if untracked.name == "Cargo.lock":
        return (root / untracked).with_name("Cargo.toml").exists()
    return any(is_cargo_output(root / folder) for folder in untracked.parents[:-1])
