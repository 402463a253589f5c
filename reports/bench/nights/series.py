"""Runs a selection night after night as CI does: each night starts in an empty state directory."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.planning.project_python import switch
from fuzzfarm.reports.command import command_line
from fuzzfarm.targets.support.errors import FarmError, MissingError

SPARE_S: Final = 900.0
"""The time that a command may take beyond the budget of a night."""
Night = list[dict[str, Any]]
"""The events of one run as JSON, which any version of fuzzfarm can have written."""


@dataclasses.dataclass(frozen=True, slots=True)
class Series:
    """Nights of one installation, whose state directories and remote are in `folder`."""

    programs: pathlib.Path | None
    """The folder with the commands of another installation, or None for this one."""
    selections: tuple[str, ...]
    seconds: float
    folder: pathlib.Path
    change: str | None = None
    """A shell command that changes the code between two nights."""

    def nights(self, count: int, seed: int) -> Iterator[Night]:
        """Run the nights. Raise FarmError if a command is rejected, or a night tests nothing."""
        remote = str(self.folder / "remote")
        for number in range(count):
            if number:
                self._change_code()
                self._command(number, "triage", "import", str(self._home(number - 1)))
                self._command(number, "fuzz", "corpus", "pull", remote)
            options = ("--seconds", f"{self.seconds:g}", "--seed", str(seed + number))
            output = self._command(
                number, "fuzz", "run", *self.selections, *options, "--jobs", "1", "--json"
            )
            self._command(number, "fuzz", "corpus", "push", remote)
            yield [json.loads(line) for line in output.splitlines()]

    def _change_code(self) -> None:
        if self.change is None:
            return
        done = subprocess.run(["sh", "-c", self.change], check=False, timeout=SPARE_S)
        if done.returncode:
            raise FarmError(f"--change: the command exited with {done.returncode}; fix it")

    def _home(self, number: int) -> pathlib.Path:
        return self.folder / f"night-{number + 1}"

    def _command(self, number: int, program: str, *arguments: str) -> str:
        command = [str(self.programs / program)] if self.programs else command_line(program)
        command += [*arguments, "--home", str(self._home(number))]
        done = subprocess.run(
            command,
            env=switch.without_farm(os.environ) if self.programs else None,
            capture_output=True,
            text=True,
            check=False,
            timeout=self.seconds + SPARE_S,
        )
        # A run that tests only some of its jobs has the same exit code, but still has figures.
        is_incomplete = done.returncode == MissingError.exit_code
        has_tested_nothing = is_incomplete and '"event": "JobReady"' not in done.stdout
        if done.returncode == FarmError.exit_code or has_tested_nothing:
            raise FarmError(_cause(done))
        return done.stdout


def _cause(done: subprocess.CompletedProcess[str]) -> str:
    """Return why a command was rejected. A run reports a rejected job only as an event."""
    for line in done.stdout.splitlines():
        if '"event": "JobRefused"' in line:
            return str(json.loads(line)["message"])
    return done.stderr.strip().rpartition("\n")[2].removeprefix("fuzz: ")
