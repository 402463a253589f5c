"""Restores the saved state from the artifact of an earlier run, if the cache lacks it.

A run that cannot get that artifact starts a new state, and notes the gap in it. Later runs then
look for the last artifact before the gap, so that one failed request loses nothing.
"""

from __future__ import annotations

import enum
import itertools
import math
import pathlib
import shutil
import sys
import tempfile
import zipfile
import zlib
from collections.abc import Mapping
from typing import Final

from fuzzfarm.reports.action import github
from fuzzfarm.reports.action.action_inputs import ActionInputs

GAP: Final = "gap.txt"
"""The file with the ID of the run that started without the state of the runs before it."""
MOST_DOWNLOADS: Final = 5
_STATE: Final = ("kept/runs/", "kept/crashes/", "kept/corpus/")


class ArtifactLookup(enum.Enum):
    """The result of looking for an artifact with saved state."""

    RESTORED = enum.auto()
    NONE = enum.auto()
    GONE = enum.auto()
    NOT_LISTED = enum.auto()
    NOT_DOWNLOADED = enum.auto()


_RETRIED: Final = (ArtifactLookup.NOT_LISTED, ArtifactLookup.NOT_DOWNLOADED)


def restore(inputs: ActionInputs, environment: Mapping[str, str], branch: str) -> bool:
    """Unpack the newest saved state, and return whether this run should have had one."""
    search = _fetch(inputs, environment, branch, inputs.kept)
    if search in _RETRIED:
        _note_gap(inputs, environment.get("GITHUB_RUN_ID", ""))
    if search is ArtifactLookup.NOT_LISTED:
        # Without a cache, every run would start from the seeds and still pass.
        return inputs.corpus == "artifact"
    return search is not ArtifactLookup.NONE


def refresh(
    inputs: ActionInputs, environment: Mapping[str, str], branch: str, after_run: int = 0
) -> None:
    """Unpack the newest state that a run after `after_run` has saved, if one can be had."""
    inputs.folder.mkdir(parents=True, exist_ok=True)
    try:
        artifacts = github.trusted_artifacts(environment, inputs.artifact, branch)
        for artifact in itertools.islice(artifacts, MOST_DOWNLOADS):
            if artifact["workflow_run"]["id"] <= after_run or artifact.get("expired"):
                return
            if _unpack(environment, artifact, inputs.kept) is not ArtifactLookup.NONE:
                return
    except github.RequestError as error:
        sys.stderr.write(f"did not look for the state of the latest nightly run: {error}\n")


def close_gap(inputs: ActionInputs, environment: Mapping[str, str], branch: str) -> None:
    """Unpack the state that an earlier run has missed into `inputs.missed`, if there is one."""
    run = _gap_of(inputs.kept)
    if not run:
        return
    search = _fetch(inputs, environment, branch, inputs.missed, before_run=int(run))
    _note_gap(inputs, run if search in _RETRIED else _gap_of(inputs.missed))


def save_gap(inputs: ActionInputs) -> None:
    """Record in the state to save which gap remains."""
    (inputs.kept / GAP).unlink(missing_ok=True)
    if _gap_of(inputs.folder):
        shutil.copy(inputs.folder / GAP, inputs.kept)


def _note_gap(inputs: ActionInputs, run: str) -> None:
    (inputs.folder / GAP).write_text(run, encoding="ascii")


def _gap_of(folder: pathlib.Path) -> str:
    try:
        return str(int((folder / GAP).read_bytes()))
    except (OSError, ValueError):
        return ""


def _fetch(
    inputs: ActionInputs,
    environment: Mapping[str, str],
    branch: str,
    destination: pathlib.Path,
    before_run: float = math.inf,
) -> ArtifactLookup:
    inputs.folder.mkdir(parents=True, exist_ok=True)
    downloads = 0
    try:
        for artifact in github.trusted_artifacts(environment, inputs.artifact, branch):
            if artifact["workflow_run"]["id"] >= before_run:
                continue
            if artifact.get("expired") or downloads == MOST_DOWNLOADS:
                return ArtifactLookup.GONE
            downloads += 1
            search = _unpack(environment, artifact, destination)
            if search is not ArtifactLookup.NONE:  # the artifact of a gate may have only reports
                return search
    except github.RequestError as error:
        github.warn(
            f"cannot look for the artifact of an earlier run ({error}), so a saved corpus may be "
            "missed: make sure that the job has the permission `actions: read`"
        )
        return ArtifactLookup.NOT_LISTED
    return ArtifactLookup.NONE


def _unpack(
    environment: Mapping[str, str], artifact: github.Record, destination: pathlib.Path
) -> ArtifactLookup:
    run = artifact["workflow_run"]["id"]
    with tempfile.TemporaryDirectory(dir=destination.parent) as scratch:
        file = pathlib.Path(scratch, "artifact.zip")
        try:
            github.download(environment, artifact, file)
            with zipfile.ZipFile(file) as archive:
                names = [name for name in archive.namelist() if name.startswith("kept/")]
                archive.extractall(scratch, names)
        except (github.RequestError, zipfile.BadZipFile, zlib.error, EOFError) as error:
            github.warn(
                f"cannot download the artifact of run {run} ({error}): the next run tries again"
            )
            return ArtifactLookup.NOT_DOWNLOADED
        if not any(name.startswith(_STATE) for name in names):
            return ArtifactLookup.NONE
        shutil.rmtree(destination, ignore_errors=True)
        pathlib.Path(scratch, "kept").rename(destination)
    sys.stderr.write(f"downloaded the saved state from the artifact of run {run}\n")
    return ArtifactLookup.RESTORED
