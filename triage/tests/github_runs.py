"""The workflow runs of the GitHub stand-in, with their jobs and artifacts."""

from __future__ import annotations

import dataclasses
from typing import Any

REPOSITORY_ID, FORK_ID = 1, 2


@dataclasses.dataclass(slots=True)
class WorkflowRun:
    """One run. For a pull request, the branch and the commit are those of its head."""

    id: int
    branch: str = "main"
    commit: str = "0" * 40
    is_from_fork: bool = False
    jobs: list[str] = dataclasses.field(default_factory=list)
    """The names of the jobs that have started."""

    def job_records(self, repository_url: str) -> list[dict[str, Any]]:
        """Return the jobs as the API lists them."""
        page = f"{repository_url}/actions/runs/{self.id}"
        return [
            {"id": number, "run_id": self.id, "name": name, "html_url": f"{page}/job/{number}"}
            for number, name in enumerate(self.jobs, self.id * 1000)
        ]


@dataclasses.dataclass(slots=True)
class Artifact:
    """A zip file that a run uploaded. After it has expired, it is still listed."""

    id: int
    name: str
    run: WorkflowRun
    content: bytes = dataclasses.field(repr=False)
    created_at: str
    expired: bool = False

    def record(self, repository_api: str) -> dict[str, Any]:
        """Return the artifact as the API lists it."""
        return {
            "id": self.id,
            "name": self.name,
            "size_in_bytes": len(self.content),
            "archive_download_url": f"{repository_api}/actions/artifacts/{self.id}/zip",
            "expired": self.expired,
            "created_at": self.created_at,
            "workflow_run": {
                "id": self.run.id,
                "head_branch": self.run.branch,
                "head_sha": self.run.commit,
                "repository_id": REPOSITORY_ID,
                "head_repository_id": FORK_ID if self.run.is_from_fork else REPOSITORY_ID,
            },
        }
