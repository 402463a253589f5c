"""Finds the address under which a workflow can use this fuzzfarm as an action."""

from __future__ import annotations

import importlib.metadata
import json
import pathlib
import re
import urllib.parse
from collections.abc import Collection, Mapping
from typing import Any, Final

from fuzzfarm.targets.discovery.registry import FARM
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError

_ADDRESS: Final = re.compile(r"\w[\w-]*(?:/[\w.-]+)+@\w[\w./+-]*|\./[\w./-]*", re.ASCII)
_REMOTE: Final = re.compile(
    r"(?:\w+://)?(?:[^/@]+@)?(?P<host>[\w.-]+)(?::\d+)?[:/](?P<name>[\w-]+/[\w.-]+?)(?:\.git)?/?"
)


def checked(address: str) -> str:
    """Return the value of `--action`. Raise FarmError if a workflow cannot use it."""
    if not _ADDRESS.fullmatch(address):
        raise FarmError(
            f"--action {address!r} is not the address of an action: write OWNER/NAME@COMMIT"
        )
    return address


def is_placeholder(address: str) -> bool:
    """Return whether an address still has a part of the manual's `OWNER/fuzzfarm@COMMIT`."""
    return address.startswith("OWNER/") or address.endswith("@COMMIT")


def installed(project: pathlib.Path) -> str:
    """Return the address of the installed fuzzfarm. Raise FarmError if GitHub does not have it."""
    try:
        text = importlib.metadata.distribution(FARM).read_text("direct_url.json")
    except importlib.metadata.PackageNotFoundError:
        text = None
    # The project's own host may be a GitHub Enterprise Server.
    hosts = {"github.com", *(url["host"] for url in _remotes(project).values())}
    return of_origin(json.loads(text or "{}"), hosts)


def of_origin(origin: Mapping[str, Any], hosts: Collection[str]) -> str:
    """Return the address for the content of a `direct_url.json`, or raise FarmError."""
    url = origin.get("url", "")
    commit = origin.get("vcs_info", {}).get("commit_id", "")
    remote = _REMOTE.fullmatch(url)
    if commit and remote and remote["host"] in hosts:
        return f"{remote['name']}@{commit}"
    folder = pathlib.Path(urllib.parse.unquote(urllib.parse.urlsplit(url).path))
    if url.startswith("file:") and (folder / ".git").exists():
        return _of_clone(folder, commit, hosts)
    raise _unknown("fuzzfarm was not installed from a repository on GitHub")


def _of_clone(folder: pathlib.Path, commit: str, hosts: Collection[str]) -> str:
    commit = commit or git.output_or_empty(folder, "rev-parse", "HEAD").strip()
    for name, url in _remotes(folder).items():
        branches = ("for-each-ref", "--contains", commit, f"refs/remotes/{name}")
        if url["host"] in hosts and git.output_or_empty(folder, *branches):
            return f"{url['name']}@{commit}"
    raise _unknown(f"the commit of {folder} has not been pushed to GitHub")


def _remotes(folder: pathlib.Path) -> dict[str, re.Match[str]]:
    remotes = {}
    for name in git.output_or_empty(folder, "remote").split():
        url = git.output_or_empty(folder, "config", f"remote.{name}.url").strip()
        if found := _REMOTE.fullmatch(url):
            remotes[name] = found
    return remotes


def _unknown(reason: str) -> FarmError:
    return FarmError(
        f"the action's address is unknown, because {reason}: add --action OWNER/fuzzfarm@COMMIT"
    )
