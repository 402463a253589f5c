"""Identifies the CI job that files an issue. Only that job is expected to have its crashes."""

from __future__ import annotations

import hashlib
import os

from fuzzfarm.triage.github import markers
from fuzzfarm.triage.github.threads import Thread


def current() -> str:
    """Return a digest of the workflow and the job that run this command, or "" outside CI."""
    if not os.environ.get("GITHUB_RUN_ID"):
        return ""
    workflow = os.environ.get("GITHUB_WORKFLOW_REF", "").partition("@")[0].rpartition("/")[2]
    names = (workflow, os.environ.get("GITHUB_JOB", ""), os.environ.get("FUZZFARM_NAME", ""))
    return hashlib.sha256(ascii(names).encode()).hexdigest()[:12]


def is_current(thread: Thread, login: str) -> bool:
    """Return whether this job has filed an issue. Outside CI, compare the account `login`."""
    if filer := markers.read_filer(thread.body):
        return filer == current()
    # Earlier versions wrote no marker, but linked the run that found the crash.
    is_from_ci = "\n- run: " in thread.body
    return is_from_ci if current() else not is_from_ci and login in ("", thread.author)
