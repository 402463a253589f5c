"""GitHub API calls for artifacts, jobs and code scanning. `triage file` handles issues."""

from __future__ import annotations

import base64
import contextlib
import gzip
import json
import urllib.parse
import urllib.request
from collections.abc import Mapping
from typing import Any, Final

TIMEOUT_S: Final = 20.0
"""Timeout of one API request, in seconds."""
Record = Mapping[str, Any]
"""A JSON object from the API."""


def ask(environment: Mapping[str, str], what: str, **query: str | int) -> list[Record]:
    """Return up to 100 items from this repository's `actions/WHAT` endpoint, newest first.

    Return an empty list if the request fails, because every caller can do without the result.
    """
    options = urllib.parse.urlencode({"per_page": 100, **query})
    request = _request(environment, f"actions/{what}?{options}")
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as answer:
            found: list[Record] = json.load(answer)[what.rpartition("/")[2]]
    except (OSError, ValueError, KeyError):
        return []
    return found


def repository(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the step outputs `private` and `default-branch`, from the event or else the API.

    `private` is `true`, `false`, or empty if the API did not answer.
    """
    private = environment.get("FUZZFARM_REPOSITORY_PRIVATE", "")
    branch = environment.get("FUZZFARM_DEFAULT_BRANCH", "")
    if not private or not branch:
        with (
            contextlib.suppress(OSError, ValueError, KeyError),
            urllib.request.urlopen(_request(environment, ""), timeout=TIMEOUT_S) as answer,
        ):
            found = json.load(answer)
            private = private or json.dumps(found["private"])
            branch = branch or found["default_branch"]
    return {"private": private, "default-branch": branch or "main"}


def upload(environment: Mapping[str, str], sarif: bytes) -> str:
    """Upload a SARIF file to code scanning, for the commit that the workflow runs on.

    Return the error message if the upload failed, and an empty string if it succeeded.
    """
    payload = {
        "commit_sha": environment.get("GITHUB_SHA", ""),
        "ref": environment.get("GITHUB_REF", ""),
        "sarif": base64.b64encode(gzip.compress(sarif)).decode("ascii"),
    }
    request = _request(environment, "code-scanning/sarifs", json.dumps(payload).encode())
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT_S):
            return ""
    except OSError as error:
        return str(error)


def _request(
    environment: Mapping[str, str], what: str, body: bytes | None = None
) -> urllib.request.Request:
    """Build an API request for this repository: a POST if there is a body, otherwise a GET."""
    api = environment.get("GITHUB_API_URL", "https://api.github.com")
    headers = {"Accept": "application/vnd.github+json", "Content-Type": "application/json"}
    if token := environment.get("GITHUB_TOKEN"):
        headers["Authorization"] = f"Bearer {token}"
    url = f"{api}/repos/{environment.get('GITHUB_REPOSITORY', '')}/{what}"
    return urllib.request.Request(url.removesuffix("/"), body, headers)


def spare(environment: Mapping[str, str], name: str) -> dict[str, str]:
    """Find an artifact from which to restore the state when there is no cache entry.

    Return two step outputs. `run-id` is the latest run with an unexpired artifact of this name, or
    empty if there is no such run. `earlier` is empty if no such artifact ever existed.
    """
    trusted = [
        one for one in ask(environment, "artifacts", name=name) if _is_trusted(one, environment)
    ]
    available = [one["workflow_run"]["id"] for one in trusted if not one.get("expired")]
    return {"run-id": str(available[0]) if available else "", "earlier": "yes" if trusted else ""}


def _is_trusted(artifact: Record, environment: Mapping[str, str]) -> bool:
    """Return whether the artifact comes from this repository's own default branch.

    The name alone proves nothing, because runs from forks use the same artifact names.
    """
    run = artifact.get("workflow_run") or {}
    own = run.get("head_repository_id") == run.get("repository_id")
    return own and run.get("head_branch") == environment.get("FUZZFARM_DEFAULT_BRANCH", "main")


def links(environment: Mapping[str, str], prefix: str) -> dict[str, str]:
    """Map the name of each job of this run to Markdown links to its log and its artifact.

    Artifact names start with `prefix`. Matrix jobs are named `job (NAME, …)`.
    """
    run = environment.get("GITHUB_RUN_ID", "")
    page = (
        f"{environment.get('GITHUB_SERVER_URL', 'https://github.com')}/"
        f"{environment.get('GITHUB_REPOSITORY', '')}/actions/runs/{run}"
    )
    found: dict[str, str] = {}
    for job in ask(environment, f"runs/{run}/jobs"):
        name = job["name"].partition("(")[2].partition(",")[0].rstrip(")")
        found[name] = f"[log]({job['html_url']})"
    for artifact in ask(environment, f"runs/{run}/artifacts"):
        name = artifact["name"].removeprefix(prefix)
        link = f"[files]({page}/artifacts/{artifact['id']})"
        found[name] = f"{found[name]} {link}" if name in found else link
    return found
