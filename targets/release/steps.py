"""Runs external programs with a time limit, and quotes their output when they fail."""

from __future__ import annotations

import os
import pathlib
import subprocess
from collections.abc import Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support import uv_program
from fuzzfarm.targets.support.processes import running
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

LIMIT_S: Final = 600.0
"""The wall-clock seconds that one program may take."""
_OURS: Final = ("PYTHON", "VIRTUAL_ENV", "UV_PROJECT_ENVIRONMENT")
"""The prefixes of the variables that would point a program at fuzzfarm's own Python environment."""
SHOWN_LINES: Final = 15
RUN_TOOL: Final = ("tool", "run", "--quiet", "--isolated")
"""The arguments with which uv runs a tool from its cache.

Without `--isolated`, uv creates the user's folder of installed tools, which the sandbox may deny.
"""


def environment(further: Mapping[str, str]) -> dict[str, str]:
    """Return the environment for a child program, without fuzzfarm's Python variables.

    The variables in `further` are added.
    """
    kept = {key: one for key, one in os.environ.items() if not key.startswith(_OURS)}
    return kept | {**uv_program.VARIABLES, **further}


def run(
    words: Sequence[str],
    failure: str,
    folder: pathlib.Path | None = None,
    further: Mapping[str, str] | None = None,
    *,
    key: str,
) -> str:
    """Run a program and return its standard output.

    If it cannot start, exits with an error or times out, raise a violation with the message
    `failure` and the crash key `key`.
    """
    failure, key = f"release: {failure}", f"release: {key}"
    note("command", words)
    try:
        done = running.run(words, LIMIT_S, folder=folder, environment=environment(further or {}))
    except subprocess.TimeoutExpired:
        raise Violation(failure, f"timed out after {LIMIT_S:.0f} s: {words}", key=key) from None
    except OSError as error:
        raise Violation(failure, f"{words[0]}: {error.strerror}", key=key) from None
    if done.returncode:
        last = "\n".join(f"{done.stdout}\n{done.stderr}".strip().splitlines()[-SHOWN_LINES:])
        raise Violation(failure, f"exit code {done.returncode}: {last}", key=key)
    return done.stdout
