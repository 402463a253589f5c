"""Does what a maintainer does with an issue, a job summary or an artifact, in a fresh checkout."""

from __future__ import annotations

import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import zipfile

from fuzzfarm.reports.tests.action_steps import FOREIGN
from fuzzfarm.reports.tests.runner.repository import Repository
from fuzzfarm.reports.tests.runner.results import Run

_SUGGESTED = re.compile(r"(?m)(?:^ +|^next: |`)((?:fuzz|triage|reports|git) [a-z]+[^`\n]*)")


class Checkout:
    """A clone at the commit of a run. Nothing can be installed from an index there."""

    def __init__(self, repository: Repository, run: Run) -> None:
        self.folder = repository.clone()
        self._run = run
        self.type(f"git fetch --quiet origin {run.commit} && git checkout --quiet {run.commit}")

    def type(self, command: str, *codes: int) -> str:
        """Run a command that must exit with one of the codes, or else 0. Return its output."""
        if command.startswith("gh run download"):
            self._download(command)
            return ""
        variables = {
            name: text for name, text in os.environ.items() if not name.startswith(FOREIGN)
        }
        path = f"{pathlib.Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        done = subprocess.run(
            ["bash", "-c", command],
            cwd=self.folder,
            env={**variables, "PATH": path, "UV_OFFLINE": "1"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            timeout=300,
            check=False,
        )
        assert done.returncode in (codes or (0,)), f"$ {command}\n{done.stdout}"
        return done.stdout

    def follow(self, markdown: str) -> str:
        """Run the shell blocks and then the suggested commands. Return what the replays print."""
        blocks = re.findall(r"```sh\n(.*?)\n```", markdown, re.DOTALL)
        commands = [line for block in blocks for line in block.splitlines()]
        replays, is_direct = [], False
        for command in (*commands, *_SUGGESTED.findall(markdown)):
            if command.startswith("fuzz replay"):
                replays.append(self.type(command, 1))
            elif is_direct:
                replays.append(self.type(f"! {{ {command}; }}"))
            else:
                self.type(command)
            is_direct = command == "# or, without fuzzfarm:"
        return "".join(replays)

    def import_artifacts(self, *runs: Run) -> dict[str, str]:
        """Import each artifact as a zip file, and return the state of each crash by its title."""
        for run in runs:
            assert run.artifacts
            for file in run.artifacts.values():
                self.type(f"triage import {file}")
        crashes = json.loads(self.type("triage list --all --json 2>/dev/null"))["crashes"]
        return {crash["title"]: crash["state"] for crash in crashes}

    def _download(self, command: str) -> None:
        number, *words = shlex.split(command)[3:]
        options = dict(zip(words[::2], words[1::2], strict=True))
        assert self._run.url.endswith(f"//{options['--repo']}/actions/runs/{number}")
        with zipfile.ZipFile(self._run.artifacts[options["--name"]]) as artifact:
            artifact.extractall(self.folder / options["--dir"])
