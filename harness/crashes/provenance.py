"""The commit and the CI run in which a crash was replayed."""

from __future__ import annotations

import dataclasses
import functools
import os
import pathlib
import re
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.support import git

_COMMIT: Final = re.compile(r"[0-9a-f]{40,64}")
_RUN_URL: Final = re.compile(
    r"https?://(?P<repository>\w[\w.:-]{0,200}(?:/[\w.-]{1,100}){2})"
    r"/actions/runs/(?P<run>\d{1,20})",
    re.ASCII,
)
_ARTIFACT: Final = re.compile(r"fuzzfarm-[^/]{1,250}")


@dataclasses.dataclass(frozen=True, slots=True)
class Provenance:
    """The circumstances of a replay. A field is empty if it is unknown."""

    commit: str = ""
    committed_s: int = 0
    """The commit's date in Unix seconds. Unlike its ancestry, it is known in a shallow clone."""
    is_modified: bool = False
    """Whether tracked files differed from the commit."""
    run_url: str = ""
    """The page of the run on GitHub Actions."""
    artifact: str = ""
    """The name of that run's artifact which holds the crash."""

    def download_command(self, folder: str) -> list[str]:
        """Return the command that unpacks the artifact into a folder, or [] if there is none."""
        found = _RUN_URL.fullmatch(self.run_url)
        if found is None or not self.artifact:
            return []
        repository = found["repository"].removeprefix("github.com/")
        options = ["--repo", repository, "--name", self.artifact, "--dir", folder]
        return ["gh", "run", "download", found["run"], *options]


UNKNOWN: Final = Provenance()


def current() -> Provenance:
    """Return the provenance of the replays of this command."""
    server = os.environ.get("GITHUB_SERVER_URL", "")
    repository = os.environ.get("GITHUB_REPOSITORY", "")
    run_url = f"{server}/{repository}/actions/runs/{os.environ.get('GITHUB_RUN_ID', '')}"
    run = {"run_url": run_url, "artifact": os.environ.get("FUZZFARM_ARTIFACT", "")}
    return from_record({**_checkout(pathlib.Path.cwd()), **run})


@functools.cache
def _checkout(folder: pathlib.Path) -> Mapping[str, object]:
    try:
        commit, committed_s = git.output(folder, "log", "-1", "--format=%H %ct").split()
        changes = git.output(folder, "status", "--porcelain", "--untracked-files=no")
    except (git.GitError, ValueError):
        return {}
    return {"commit": commit, "committed_s": committed_s, "is_modified": bool(changes)}


def from_record(record: Mapping[str, Any]) -> Provenance:
    """Return the well-formed fields of a record, because they end up in links and commands."""
    commit = str(record.get("commit", ""))
    run_url = str(record.get("run_url", ""))
    artifact = str(record.get("artifact", ""))
    return Provenance(
        commit=commit if _COMMIT.fullmatch(commit) else "",
        committed_s=int(record.get("committed_s", 0)),
        is_modified=bool(record.get("is_modified")),
        run_url=run_url if _RUN_URL.fullmatch(run_url) else "",
        artifact=artifact if artifact.isprintable() and _ARTIFACT.fullmatch(artifact) else "",
    )
