"""Measures how the time and memory of commands grow with the number of crashes or modules."""

from __future__ import annotations

import os
import pathlib
import sys
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.bench import driver, size_data
from fuzzfarm.reports.command import CODE

LIMIT_S: Final = 600.0
"""The CPU seconds after which a command is stopped."""
# The peak that `getrusage` reports would include the memory of the process that forked the command.
_PEAK: Final = "import atexit; atexit.register(lambda: print(open('/proc/self/status').read()))\n"
_END_OF_RUN: Final = """\
from fuzzfarm.harness.support import home; from fuzzfarm.harness.output import group_description
from fuzzfarm.reports import journals; state = home.find_home(home.default_root())
print(*group_description.of_run(state, journals.read(state, None).finished))"""


def table(scratch: pathlib.Path, crashes: int, modules: int) -> Iterator[str]:
    """Yield the lines of a table that compares these sizes with a tenth of them."""
    small, large = scratch / "small", scratch / "large"
    for folder, divisor in ((small, 10), (large, 1)):
        size_data.write_state(open_home(folder / ".fuzz"), crashes // divisor)
        size_data.write_package(folder, modules // divisor)
    first = min(path.name for path in (small / ".fuzz" / "crashes").glob("crash-*"))
    commands = [
        *(f"triage {it}" for it in ("list", "list --all", "list --json", f"show {first}")),
        "grouping at the end of a run",
        *(f"reports build --format {it}" for it in ("markdown", "json", "html")),
        "fuzz suggest shop",
    ]
    yield "| command | sizes | CPU seconds | wall seconds | peak MiB |\n|---|---|--:|--:|--:|"
    for command in commands:
        size = modules if command.startswith("fuzz") else crashes
        pairs = zip(_measured(command, small), _measured(command, large), strict=True)
        cells = " | ".join(f"{one:.1f}, {ten:.1f} ({ten / one:.1f}×)" for one, ten in pairs)
        yield f"| {command.removesuffix(f' {first}')} | {size // 10:,}, {size:,} | {cells} |"


def _measured(command: str, folder: pathlib.Path) -> tuple[float, float, float]:
    """Return the CPU seconds, wall seconds and peak MiB of a command in a new process."""
    program, *arguments = command.split()
    code = _END_OF_RUN if program == "grouping" else CODE.format(program.replace("fuzz", "harness"))
    words = [sys.executable, "-P", "-c", _PEAK + code, *arguments]
    variables = {**os.environ, "FUZZ_HOME": str(folder / ".fuzz")}
    lines: list[bytes] = []
    began_s = time.monotonic()
    started = driver.Command(words, folder, variables, reads_stdout=True)
    used = driver.run(started, driver.in_total(LIMIT_S), lines.append)
    wall_s = time.monotonic() - began_s
    if used.exit_code:
        raise RuntimeError(f"{command} exited with {used.exit_code}: {b' '.join(lines)[-4000:]!r}")
    peak_kib = next(int(line.split()[1]) for line in lines if line.startswith(b"VmHWM:"))
    return used.cpu_s, wall_s, peak_kib / 1024
