"""Mode `publish`, the only part of the action that may write to GitHub. It runs no project code."""

from __future__ import annotations

import sys
from collections.abc import Mapping

from fuzzfarm.harness.home import open_home
from fuzzfarm.reports.action import github, privacy
from fuzzfarm.reports.action.asked import Asked
from fuzzfarm.reports.command import follow


def publish(asked: Asked, environment: Mapping[str, str]) -> int:
    """File issues for new crashes, close the issues of fixed bugs, and return the exit code.

    The crashes come from this job and from the other jobs of the same workflow run.
    """
    privacy.screen_arrived(asked, environment)
    home = open_home(asked.home)
    arrived = sorted(str(folder.parent) for folder in asked.arrived.glob("*/kept/crashes"))
    code, _ = follow("triage", "import", *arrived, "--home", str(home.root)) if arrived else (0, "")
    repository = environment.get("GITHUB_REPOSITORY", "")
    filed, _ = follow(
        *("triage", "file", "--all-new", "--repo", repository, "--yes"),
        *("--home", str(home.root)),
    )
    _upload_alerts(asked, environment)
    return code or filed


def _upload_alerts(asked: Asked, environment: Mapping[str, str]) -> None:
    """Upload the open crashes to GitHub code scanning.

    If code scanning is disabled or the job lacks `security-events: write`, only print a warning,
    because the issues report the same crashes.
    """
    file = asked.folder / "crashes.sarif"
    options = ("--format", "sarif", "--output", str(file), "--home", str(asked.home))
    if follow("triage", "export", *options)[0] == 0:
        error = github.upload(environment, file.read_bytes())
        if error:
            sys.stderr.write(f"could not upload the crashes to code scanning: {error}\n")
