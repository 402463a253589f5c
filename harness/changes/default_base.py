"""Chooses the commit that a change is compared with, if the user has named none.

The first of these that applies decides:

1. the event that started a job in GitHub Actions or GitLab CI;
2. the default branch, from which the change has diverged;
3. the previous commit, on the default branch itself. On any other branch, that commit may already
   have the change's bug.
"""

from __future__ import annotations

import json
import pathlib
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError

_PREVIOUS: Final = "HEAD~1"
_USUAL_BRANCHES: Final = ("main", "master")
_ASK: Final = "name the base, as in `fuzz gate --base origin/develop` or `fuzz diff origin/develop`"


class NamedBase(NamedTuple):
    """A base as reports describe it, and its Git revision, which is None if the clone lacks it."""

    name: str
    revision: str | None


def choose(root: pathlib.Path, variables: Mapping[str, str]) -> NamedBase:
    """Return the base for the repository at `root`. Raise FarmError if it would be a guess."""
    event = _event(variables)
    announced = _field(event, "repository", "default_branch") or variables.get("CI_DEFAULT_BRANCH")
    return (
        _of_pull_request(root, event, variables)
        or _of_event(root, event, variables, announced)
        or _of_default_branch(root, announced)
    )


def _of_pull_request(
    root: pathlib.Path, event: object, variables: Mapping[str, str]
) -> NamedBase | None:
    branch = variables.get("GITHUB_BASE_REF") or _field(event, "pull_request", "base", "ref")
    commit = _field(event, "pull_request", "base", "sha")
    if not (branch or commit):
        return None
    if variables.get("GITHUB_EVENT_NAME") == "pull_request_target":
        head = _field(event, "pull_request", "head", "sha")
        if head and not _contains(root, "HEAD", head):
            raise FarmError(
                "the checkout lacks the pull request, because pull_request_target checks out the "
                "target branch: run the gate on the event pull_request"
            )
    # GitHub merges the pull request into the branch's tip, which may be newer than the event's
    # commit. A branch that has the pull request already would leave nothing to compare.
    tip = _reference_of(root, branch)
    if _has(root, commit) and (tip is None or _contains(root, tip, "HEAD")):
        return NamedBase("the base of the pull request", commit)
    return NamedBase(f"the target branch {branch or commit}", tip)


def _of_event(
    root: pathlib.Path, event: object, variables: Mapping[str, str], announced: str | None
) -> NamedBase | None:
    pushed = variables.get("CI_COMMIT_BRANCH") or _field(event, "ref").removeprefix("refs/heads/")
    before = _field(event, "before") or variables.get("CI_COMMIT_BEFORE_SHA", "")
    is_default = bool(before) and pushed == (announced or _default_branch(root))
    commits = {
        "the base of the merge queue": _field(event, "merge_group", "base_sha"),
        # Only a pipeline that tests the merged result has the first of these variables.
        "the base of the merge request": variables.get("CI_MERGE_REQUEST_TARGET_BRANCH_SHA")
        or variables.get("CI_MERGE_REQUEST_DIFF_BASE_SHA", ""),
        "the commit before the push": before if is_default else "",
    }
    for name, commit in commits.items():
        if commit.strip("0"):  # zeros stand for no commit
            return NamedBase(name, commit if _has(root, commit) else None)
    return None


def _of_default_branch(root: pathlib.Path, announced: str | None) -> NamedBase:
    branch = announced or _default_branch(root)
    tip = _reference_of(root, branch)
    previous = NamedBase(_PREVIOUS, _PREVIOUS)
    if not _has(root, _PREVIOUS):
        previous = NamedBase("the previous commit", None)
    current = _answer(root, "branch", "--show-current")
    if tip is None:
        is_shallow = _answer(root, "rev-parse", "--is-shallow-repository") == "true"
        if previous.revision is None and not is_shallow:  # no commit could be the base
            return previous
        lacked = f"the default branch {branch}" if branch else "a known default branch"
        fetch = "fetch it, e.g. with fetch-depth: 0, or " if is_shallow or branch else ""
        raise FarmError(
            f"{current or 'the detached HEAD'} cannot be compared, because this "
            f"{'shallow clone' if is_shallow else 'repository'} lacks {lacked}: {fetch}{_ASK}"
        )
    is_at_tip = _answer(root, "rev-parse", tip) == _answer(root, "rev-parse", "HEAD")
    if is_at_tip and current in (branch, ""):
        # Edits on top of a published commit are the whole change.
        is_published = tip.startswith("refs/remotes/")
        if not (is_published and _answer(root, "status", "--porcelain", "--untracked-files=no")):
            return previous
    return NamedBase(tip.split("/", 2)[2], tip)


def _default_branch(root: pathlib.Path) -> str:
    """Return the name of the default branch, or "" if nothing shows it."""
    for remote in _remotes(root):
        prefix = f"refs/remotes/{remote}/"
        if _has(root, head := _answer(root, "symbolic-ref", "--quiet", f"{prefix}HEAD")):
            return head.removeprefix(prefix)
    names = (*_USUAL_BRANCHES, _answer(root, "config", "init.defaultBranch"))
    found = ((name, _reference_of(root, name)) for name in names)
    existing = [(name, reference) for name, reference in found if reference]
    # A branch that a remote has counts before one that only this clone has.
    return min(existing, key=lambda it: it[1].startswith("refs/heads/"), default=("", ""))[0]


def _reference_of(root: pathlib.Path, branch: str) -> str | None:
    """Return the reference of a branch, preferably a remote's, or None if the clone has none."""
    folders = (*(f"remotes/{remote}" for remote in _remotes(root)), "heads") if branch else ()
    references = (f"refs/{folder}/{branch}" for folder in folders)
    return next((reference for reference in references if _has(root, reference)), None)


def _remotes(root: pathlib.Path) -> Iterable[str]:
    return dict.fromkeys(("origin", *_answer(root, "remote").split()))


def _event(variables: Mapping[str, str]) -> object:
    """Return the payload of the GitHub event, or None outside GitHub Actions."""
    if not (path := variables.get("GITHUB_EVENT_PATH")):
        return None
    try:
        return json.loads(pathlib.Path(path).read_bytes())
    except (OSError, ValueError) as error:
        raise FarmError(f"GITHUB_EVENT_PATH cannot be read ({error}): {_ASK}") from None


def _field(record: Any, *keys: str) -> str:
    for key in keys:
        record = record.get(key) if isinstance(record, dict) else None
    return record if isinstance(record, str) else ""


def _has(root: pathlib.Path, revision: str) -> bool:
    named = ("--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}")
    return bool(revision and _answer(root, "rev-parse", *named))


def _contains(root: pathlib.Path, revision: str, commit: str) -> bool:
    missing = ("rev-list", "--count", "--end-of-options", f"{revision}..{commit}")
    return _answer(root, *missing) == "0"


def _answer(root: pathlib.Path, *arguments: str) -> str:
    return git.output_or_empty(root, *arguments).strip()
