"""The action's calls of GitHub's API, except those for issues, which `triage file` makes."""

from __future__ import annotations

import base64
import contextlib
import gzip
import http.client
import json
import pathlib
import shutil
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator, Mapping
from typing import Any, Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.escaping import for_terminal
from fuzzfarm.targets.support.output_streams import unguarded
from fuzzfarm.targets.support.secrets.publishing import published

TIMEOUT_S: Final = deadlines.scaled(20.0)
"""Timeout of one API request, in seconds."""
MOST_PAGES: Final = 30
PROCESSING_WAITS_S: Final = (0, 1, 2, 4, 8)
"""The pauses before each request for the status of a SARIF upload."""
Record = Mapping[str, Any]
"""A JSON object from the API."""


class RequestError(Exception):
    """A request to the API that failed."""


def warn(message: str) -> None:
    """Print the workflow command for a warning annotation."""
    sys.stderr.flush()
    text = for_terminal(" ".join(published(message).replace("%", "%25").split()))
    unguarded(sys.stderr).write(f"::warning::{text}\n")


def _items(environment: Mapping[str, str], what: str, **query: str) -> Iterator[Record]:
    """Yield the items of this repository's `actions/WHAT` endpoint, newest first.

    Raise RequestError if a request fails, or if there are more than `MOST_PAGES` pages.
    """
    for page in range(1, MOST_PAGES + 1):
        options = urllib.parse.urlencode({"per_page": 100, "page": page, **query})
        items = _call(environment, f"actions/{what}?{options}").get(what.rpartition("/")[2], ())
        yield from items
        if len(items) < 100:
            return
    raise RequestError(f"the list has more than {100 * MOST_PAGES:,} entries")


def repository(environment: Mapping[str, str]) -> tuple[str, str]:
    """Return whether the repository is private, and its default branch.

    The API is asked if the event lacks them. The first value is `true`, `false`, or empty if it is
    unknown.
    """
    private = environment.get("FUZZFARM_REPOSITORY_PRIVATE", "")
    branch = environment.get("FUZZFARM_DEFAULT_BRANCH", "")
    if not private or not branch:
        with contextlib.suppress(RequestError, KeyError):
            found = _call(environment, "")
            private = private or json.dumps(found["private"])
            branch = branch or found["default_branch"]
    return private, branch or "main"


def upload(environment: Mapping[str, str], sarif: bytes) -> None:
    """Upload a SARIF file to code scanning, for the commit that the workflow runs on.

    Raise RequestError if GitHub rejects the request, or soon reports that the file is invalid.
    """
    payload = {
        "commit_sha": environment.get("GITHUB_SHA", ""),
        "ref": environment.get("GITHUB_REF", ""),
        "sarif": base64.b64encode(gzip.compress(sarif)).decode("ascii"),
    }
    receipt = _call(environment, "code-scanning/sarifs", json.dumps(payload).encode())
    for wait_s in PROCESSING_WAITS_S:
        time.sleep(wait_s)
        try:
            status = _call(environment, f"code-scanning/sarifs/{receipt.get('id')}")
        except RequestError:  # the status may not exist right after the upload
            continue
        if status.get("processing_status") == "failed":
            errors = "; ".join(map(str, status.get("errors") or ()))
            raise RequestError(f"GitHub could not process the file: {errors}")
        if status.get("processing_status") == "complete":
            return


def listed(environment: Mapping[str, str], what: str) -> list[Record]:
    """Return the items of up to `MOST_PAGES` pages of a list, or raise RequestError."""
    found: list[Record] = []
    for page in range(MOST_PAGES):
        found += _request(environment, f"{what}?per_page=100&page={page + 1}")
        if len(found) < 100 * (page + 1):
            break
    return found


def send(environment: Mapping[str, str], what: str, body: Record, method: str) -> None:
    """Create or change something in this repository, or raise RequestError."""
    _request(environment, what, json.dumps(body).encode(), method)


def _call(environment: Mapping[str, str], what: str, body: bytes | None = None) -> Record:
    if not isinstance(answer := _request(environment, what, body), dict):
        raise RequestError("the answer is not a JSON object")
    return answer


def _request(
    environment: Mapping[str, str], what: str, body: bytes | None = None, method: str | None = None
) -> Any:
    """Send an API request for this repository. By default it is a POST if it has a body."""
    with _response(environment, what, body, method) as response:
        return json.load(response)


@contextlib.contextmanager
def _response(
    environment: Mapping[str, str], what: str, body: bytes | None = None, method: str | None = None
) -> Iterator[http.client.HTTPResponse]:
    api = environment.get("GITHUB_API_URL", "https://api.github.com")
    headers = {"Accept": "application/vnd.github+json", "Content-Type": "application/json"}
    url = f"{api}/repos/{environment.get('GITHUB_REPOSITORY', '')}/{what}".removesuffix("/")
    request = urllib.request.Request(url, body, headers, method=method)
    if token := environment.get("GITHUB_TOKEN"):
        # A download is redirected to a storage service, which must not receive the token.
        request.add_unredirected_header("Authorization", f"Bearer {token}")
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as answer:
            yield answer
    except urllib.error.HTTPError as error:
        error.close()
        raise RequestError(str(error)) from error
    except (OSError, ValueError, TypeError, http.client.HTTPException) as error:
        raise RequestError(str(error)) from error


def trusted_artifacts(environment: Mapping[str, str], name: str, branch: str) -> Iterator[Record]:
    """Yield the default branch's artifacts with this name, newest first, or raise RequestError."""
    for artifact in _items(environment, "artifacts", name=name):
        if _is_trusted(artifact, branch):
            yield artifact


def download(environment: Mapping[str, str], artifact: Record, path: pathlib.Path) -> None:
    """Write an artifact to a zip file, or raise RequestError."""
    what = f"actions/artifacts/{artifact['id']}/zip"
    with _response(environment, what) as response, path.open("wb") as file:
        shutil.copyfileobj(response, file)


def _is_trusted(artifact: Record, branch: str) -> bool:
    """Return whether the artifact comes from this repository's own default branch.

    The name alone proves nothing, because runs from forks use the same artifact names.
    """
    run = artifact.get("workflow_run") or {}
    own = run.get("head_repository_id") == run.get("repository_id")
    return own and run.get("head_branch") == branch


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
    try:
        jobs = list(_items(environment, f"runs/{run}/jobs"))
        artifacts = list(_items(environment, f"runs/{run}/artifacts"))
    except RequestError:  # the summary is complete without links
        return found
    for job in jobs:
        name = job["name"].partition("(")[2].partition(",")[0].rstrip(")")
        if name:
            found[name] = f"[log]({job['html_url']})"
    for artifact in artifacts:
        name = artifact["name"].removeprefix(prefix)
        link = f"[files]({page}/artifacts/{artifact['id']})"
        found[name] = f"{found[name]} {link}" if name in found else link
    return found
