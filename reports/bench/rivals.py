"""A rival in a process of its own: what it needs, how it is started, and what it used."""

from __future__ import annotations

import contextlib
import os
import pathlib
import signal
import subprocess
import sys
from collections.abc import Iterator
from typing import Any, Final

from fuzzfarm.harness.early_start import ROOT
from fuzzfarm.harness.workers import limits

HYPOFUZZ: Final = ("hypofuzz>=25.11,<25.12", "hypothesis[cli]>=6.140,<6.158", "pytest>=8.3,<10")
"""What HypoFuzz does after a reduction needs an attribute that Hypothesis 6.158 has no more."""


@contextlib.contextmanager
def running(
    python: pathlib.Path, module: str, spec: pathlib.Path
) -> Iterator[subprocess.Popen[bytes]]:
    """`python -m module spec`, in the folder of the spec, where `log.txt` has what it says. At the
    end it is killed, with all that it started."""
    with (spec.parent / "log.txt").open("wb") as log:
        child = subprocess.Popen(
            [str(python), "-P", "-m", module, str(spec)],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            cwd=spec.parent,
            env=surroundings(python),
            process_group=0,
        )
        try:
            yield child
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child.pid, signal.SIGKILL)
            child.wait()


def surroundings(python: pathlib.Path) -> dict[str, str]:
    """Environment variables of a child that runs on this interpreter."""
    found = {**os.environ, "PYTHONHASHSEED": "0"}
    found.pop("PYTHONPATH", None)
    found.pop("CI", None)  # there, Hypothesis has no database, and HypoFuzz collects nothing
    if python == pathlib.Path(sys.executable):
        found["PYTHONPATH"] = ROOT
    return found


def cpu_s(group: int) -> float:
    """User and system seconds of all processes of a group, and of those that they waited for."""
    ticks = 0
    for path in pathlib.Path("/proc").glob("[0-9]*/stat"):
        try:
            text = path.read_text(encoding="ascii", errors="replace")
        except OSError:  # it ended meanwhile
            continue
        fields = text.rpartition(")")[2].split()
        if int(fields[2]) == group:
            ticks += sum(map(int, fields[11:15]))
    return ticks / os.sysconf("SC_CLK_TCK")


def hand_to_hypofuzz(file: str, variable: str, spec: str) -> None:
    """Let HypoFuzz collect `file` by pytest, as its documentation says, and run its tests until
    somebody ends this process; its workers find the spec by the environment `variable`."""
    from hypothesis.extra import cli

    limits.die_with_parent()
    os.environ[variable] = str(pathlib.Path(spec).absolute())
    sys.argv = ["hypothesis", "fuzz", "--no-dashboard", "-n", "1", "--", file]
    run: Any = cli.main
    run()
