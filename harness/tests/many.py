"""Runs many commands in one child process, and records the output, exit code and time of each.

As a program, it reads one JSON list of arguments per line and answers each with one line.
"""

from __future__ import annotations

import contextlib
import dataclasses
import importlib
import io
import json
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Sequence

import click

from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.tests.farm import ROOT, Done, bytecode_settings
from fuzzfarm.harness.tests.lean import FEW_PLUGINS

LIMIT_S = 120.0
"""The time limit for a whole batch of commands."""
GROUPS = {"fuzz": "fuzzfarm.harness.commands", "triage": "fuzzfarm.triage.cli"}
"""The module that defines each program's commands, under the program's name."""


@dataclasses.dataclass(frozen=True, slots=True)
class Ended(Done):
    """The result of one command."""

    peak_mib: int
    """The peak memory of the process so far, in MiB."""


def run_all(
    program: str,
    project: pathlib.Path,
    commands: Sequence[Sequence[str]],
    home: pathlib.Path | None = None,
) -> list[Ended]:
    """Run `fuzz` or `triage` commands in a project, one after another.

    `home` is the default state directory.
    """
    variables = FEW_PLUGINS | bytecode_settings()
    if home is not None:
        variables["FUZZ_HOME"] = str(home)
    done = subprocess.run(
        [sys.executable, "-P", "-m", __name__, program],
        cwd=project,
        env={"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), "COLUMNS": "80", **variables},
        input="".join(f"{json.dumps(list(command))}\n" for command in commands),
        capture_output=True,
        text=True,
        timeout=LIMIT_S,
        check=False,
    )
    ended = [Ended(**json.loads(line)) for line in done.stdout.splitlines()]
    assert len(ended) == len(commands), done.stderr
    return ended


def _main(program: str) -> None:
    """Answer every line of stdin."""
    group: click.Command = getattr(importlib.import_module(GROUPS[program]), program)
    answers = os.fdopen(os.dup(1), "w", encoding="ascii")
    for line in sys.stdin:
        ended = _run(group, json.loads(line))
        answers.write(f"{json.dumps(dataclasses.asdict(ended))}\n")
        answers.flush()


def _run(group: click.Command, command: list[str]) -> Ended:
    raw = [io.BytesIO(), io.BytesIO()]
    variables, erred = (io.TextIOWrapper(stream, encoding="utf-8") for stream in raw)
    began_s = time.monotonic()
    with contextlib.redirect_stdout(variables), contextlib.redirect_stderr(erred):
        code = exit_status.run(group, command)
    wall_s = time.monotonic() - began_s
    variables.flush()
    erred.flush()
    texts = [stream.getvalue().decode("utf-8", "backslashreplace") for stream in raw]
    # Not ru_maxrss: that begins with the size of the process that forked this one.
    status = pathlib.Path("/proc/self/status").read_text(encoding="ascii")
    peak_mib = int(status.partition("VmHWM:")[2].split()[0]) >> 10
    return Ended(code, texts[0], texts[1], wall_s, peak_mib)


if __name__ == "__main__":
    _main(sys.argv[1])
