"""A repository on the tests' GitHub server, whose workflows run under act."""

from __future__ import annotations

import contextlib
import json
import pathlib
import platform
import shutil
import tempfile
from collections.abc import Iterator, Mapping
from typing import Any

import yaml

from fuzzfarm.harness.tests.farm import git
from fuzzfarm.reports.tests.runner import workflows
from fuzzfarm.reports.tests.runner.machine import INSIDE, Machine
from fuzzfarm.reports.tests.runner.results import Run
from fuzzfarm.reports.tests.runner.supplies import Supplies
from fuzzfarm.triage.tests.github_runs import REPOSITORY_ID, WorkflowRun
from fuzzfarm.triage.tests.github_server import TOKEN, GitHub

SERVER_URL = "http://hub.localhost"
"""GITHUB_SERVER_URL. GitHub's libraries would take 127.0.0.1 for an Enterprise Server."""
Files = Mapping[str, str | bytes | None]
"""The content of each path, or None to delete the file."""
_RUN = f"{INSIDE}/run"
_ACT_OPTIONS = (
    "--json",
    "--rm",
    "--action-offline-mode",
    "--no-skip-checkout",
    "--platform=ubuntu-latest=-self-hosted",
    "--platform=ubuntu-24.04=-self-hosted",
    "--container-daemon-socket=-",
    f"--secret=GITHUB_TOKEN={TOKEN}",
    f"--workflows={_RUN}/workflow.yml",
    f"--eventpath={_RUN}/event.json",
    "--artifact-server-addr=127.0.0.1",
    "--cache-server-addr=127.0.0.1",
    "--artifact-server-port=7999",  # the default is in the range of the GitHub server's port
    f"--artifact-server-path={_RUN}/artifacts",
    f"--action-cache-path={_RUN}/jobs",
)
_ACT_VARIABLES = {
    "ACT_DISABLE_VERSION_CHECK": "1",
    "DOCKER_HOST": f"unix://{INSIDE}/missing.sock",
    "GOMAXPROCS": "1",  # parallel jobs write to act's table of local actions without a lock
}


class Repository:
    """A Git project with the default branch `main`, and what GitHub keeps between its runs."""

    def __init__(
        self, folder: pathlib.Path, github: GitHub, supplies: Supplies, fuzzfarm: pathlib.Path
    ) -> None:
        self.github = github
        """The server's state, with `issues`, `comments_of`, `alerts` and `artifacts`."""
        self.path = folder / "origin"
        self.defaults: dict[str, object] = {}
        """Replacements for the defaults of the action's inputs."""
        self.variables: dict[str, str] = {}
        """Further environment variables for all steps. An empty value removes a variable."""
        self.executions = 3000
        self.timeout_s = 900.0
        self._folder, self._fuzzfarm = folder, fuzzfarm
        self.path.mkdir(parents=True)
        git(self.path, "init", "--quiet", "--initial-branch=main")
        readable = (self.path, fuzzfarm, workflows.STAND_INS)
        self._machine = Machine(folder / "machine", supplies, readable)
        self._machine.install()
        self._caches = self._machine.folder / "caches"
        self._caches.mkdir()

    def commit(self, files: Files, message: str = "Change the project") -> str:
        """Commit these files and any other changes in `path`, and return the commit's hash."""
        for name, content in files.items():
            file = self.path / name
            if content is None:
                file.unlink()
            else:
                file.parent.mkdir(parents=True, exist_ok=True)
                file.write_bytes(content.encode() if isinstance(content, str) else content)
        git(self.path, "add", "--all")
        git(self.path, "commit", "--quiet", "--allow-empty", "--message", message)
        return self._hash("HEAD")

    def commit_fuzzfarm(self) -> str:
        """Make fuzzfarm itself the project, for workflows with `uses: ./`."""
        workflows.copy_working_tree(self.path)
        workflows.set_defaults(self.path, self.defaults, self.executions)
        git(self.path, "add", "--all", "--force")
        # `uv sync` resolves for every platform, but the supplies have only the wheels of this one.
        here = (
            f"python_full_version == '{platform.python_version()}' and sys_platform == 'linux' "
            f"and platform_machine == '{platform.machine()}'"
        )
        settings = (self.path / "pyproject.toml").read_text("utf-8")
        return self.commit(
            {"pyproject.toml": f'{settings}\n[tool.uv]\nenvironments = ["{here}"]\n'}
        )

    def clone(self) -> pathlib.Path:
        """Return a fresh checkout of the default branch."""
        folder = tempfile.mkdtemp(prefix="clone-", dir=self._folder)
        git(self.path, "clone", "--quiet", ".", folder)
        return pathlib.Path(folder)

    def run(
        self, workflow: str, event: str = "schedule", inputs: Mapping[str, str] | None = None
    ) -> Run:
        """Run a workflow on the default branch."""
        payload = {"inputs": dict(inputs or {})} if event == "workflow_dispatch" else {}
        return self._run(workflow, event, payload, "main", "refs/heads/main")

    def pull_request(self, workflow: str, files: Files) -> Run:
        """Open a pull request that changes these files, and run a workflow on its merge commit."""
        number = self.github.create("Change the project", "octo")
        branch, ref = f"change-{number}", f"refs/pull/{number}/merge"
        git(self.path, "switch", "--quiet", "--create", branch)
        self.commit(files)
        git(self.path, "switch", "--quiet", "--detach", "main")
        git(self.path, "merge", "--quiet", "--no-ff", "--no-edit", branch)
        git(self.path, "update-ref", ref, "HEAD")
        git(self.path, "switch", "--quiet", "main")
        request: dict[str, Any] = {"number": number}
        for side, name in (("base", "main"), ("head", branch)):
            request[side] = {"ref": name, "sha": self._hash(name), "repo": self._record()}
        payload = {"action": "opened", "number": number, "pull_request": request}
        return self._run(workflow, "pull_request", payload, branch, ref)

    def evict_caches(self) -> None:
        """Delete every cache entry."""
        shutil.rmtree(self._caches)
        self._caches.mkdir()

    def expire_artifacts(self) -> None:
        """Make every artifact so far expire. The API still lists them."""
        for artifact in self.github.artifacts.values():
            artifact.expired = True

    @contextlib.contextmanager
    def failing_downloads(self) -> Iterator[None]:
        """Reject downloads of earlier runs' artifacts inside the block."""
        usual = self.github.faults

        def faults(method: str, path: str) -> str:
            return "forbidden" if path.endswith("/zip") else usual(method, path)

        self.github.faults = faults
        try:
            yield
        finally:
            self.github.faults = usual

    @contextlib.contextmanager
    def failing_uploads(self) -> Iterator[None]:
        """Reject uploads of artifacts inside the block."""
        self.variables["STAND_IN_UPLOADS_FAIL"] = "1"
        try:
            yield
        finally:
            del self.variables["STAND_IN_UPLOADS_FAIL"]

    def _run(self, text: str, event: str, payload: dict[str, Any], branch: str, ref: str) -> Run:
        number = max(self.github.runs, default=100) + 1
        listed = self.github.runs[number] = WorkflowRun(number, branch, self._hash(branch))
        url = f"{SERVER_URL}/{self.github.repo}/actions/runs/{number}"
        run = Run(number, self._hash(ref), url, payload.get("number"))
        self._write_files(run, text, {**payload, "repository": self._record()})
        workflow = yaml.safe_load(text)
        command = ["act", event, *_ACT_OPTIONS, *self._options(run, workflow, ref)]
        variables = {**_ACT_VARIABLES, **self.variables}
        lines = self._machine.run(command, variables, self.github, self.timeout_s)
        try:
            for line in lines:
                run.record(line, workflow)
                listed.jobs = list(run.jobs)
        finally:
            lines.close()
            print(run.log)  # pytest shows it if the test fails
        assert run.jobs, f"no job ran for the event {event}"
        downloads = self._folder / f"artifacts-{number}"
        downloads.mkdir()
        for artifact in self.github.artifacts.values():
            if artifact.run is listed:
                run.artifacts[artifact.name] = downloads / f"{artifact.name}.zip"
                run.artifacts[artifact.name].write_bytes(artifact.content)
        return run

    def _write_files(self, run: Run, workflow: str, event: dict[str, Any]) -> None:
        folder = self._machine.folder / "run"
        shutil.rmtree(folder, ignore_errors=True)
        (folder / "artifacts" / str(run.id)).mkdir(parents=True)
        (folder / "workflow.yml").write_text(workflow, "utf-8")
        (folder / "event.json").write_text(json.dumps(event), "utf-8")
        if run.pull_request:  # the default branch never sees what a pull request saves
            shutil.copytree(self._caches, folder / "caches")
        workflows.set_defaults(self._fuzzfarm, self.defaults, self.executions)

    def _options(self, run: Run, workflow: dict[str, Any], ref: str) -> list[str]:
        context = {
            "GITHUB_API_URL": self.github.url,
            "GITHUB_GRAPHQL_URL": f"{self.github.url}/graphql",
            "GITHUB_SERVER_URL": SERVER_URL,
            "GITHUB_REPOSITORY": self.github.repo,
            "GITHUB_RUN_ID": run.id,
            "GITHUB_REF": ref,
            "SHA_REF": run.commit,
            "RUNNER_ENVIRONMENT": "github-hosted",
            "STAND_IN_ORIGIN": self.path.as_uri(),
            "STAND_IN_ARTIFACTS": f"{_RUN}/artifacts/{run.id}",
        }
        actions = workflows.local_actions(workflow, self._fuzzfarm)
        return [
            f"--directory={self.path}",
            f"--cache-server-path={_RUN if run.pull_request else INSIDE}/caches",
            *(f"--env={name}={value}" for name, value in context.items()),
            *(f"--local-repository={address}={folder}" for address, folder in actions.items()),
        ]

    def _record(self) -> dict[str, Any]:
        """Return the repository as events describe it."""
        return {
            "id": REPOSITORY_ID,
            "full_name": self.github.repo,
            "private": self.github.private,
            "default_branch": "main",
        }

    def _hash(self, ref: str) -> str:
        return git(self.path, "rev-parse", ref).strip()
