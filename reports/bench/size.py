"""Measures how the time and memory of commands grow with the number of crashes or modules."""

from __future__ import annotations

import json
import os
import pathlib
import random
import sys
import time
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.crashes.cause_groups import traces
from fuzzfarm.harness.crashes.crash import Occurrence, of
from fuzzfarm.harness.crashes.crash_json import to_json
from fuzzfarm.harness.events import event_log, events
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.workers.protocol.spectra import Jump, Spectrum
from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.command import CODE

_CHECKS: Final = (("kv", "agree"), ("resp", "parse"), ("sql", "documented"))
_ERRORS: Final = ("IndexError", "KeyError", "TypeError", "ValueError", "AssertionError")
_MODULE: Final = """\
from shop.p{next_part}.m{next} import parse_{next}
from shop.p{part}.m{base} import Reader{base} as Base

class Reader{n}({bases}):
    def read(self, data: bytes):
        return [self.decode(line) for line in data.splitlines() if line]
    def decode(self, line: bytes):
        return parse_{next}(line.decode().strip())
    def load_{n}(self, text: str):
        return self.read(text.encode())

def parse_{n}(text: str):
    head, _, rest = text.partition(",")
    return Reader{n}().read(rest.encode()) if head else parse_{next}(rest)
"""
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
        write_state(open_home(folder / ".fuzz"), crashes // divisor)
        write_package(folder, modules // divisor)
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


def write_package(folder: pathlib.Path, modules: int) -> None:
    """Write the package `shop`. One call chain runs through it, and it re-exports every name."""
    for n in range(modules):
        part, following = folder / "shop" / f"p{n // 20}", (n + 1) % modules
        part.mkdir(parents=True, exist_ok=True)
        names = {"n": n, "part": n // 20, "next": following, "next_part": following // 20}
        text = _MODULE.format(**names, base=n - bool(n % 10), bases="Base" if n % 10 else "")
        (part / f"m{n}.py").write_text(text)
        with (part / "__init__.py").open("a") as file:
            file.write(f"from .m{n} import *\n")
    stars = (f"from .p{n // 20} import *\n" for n in range(0, modules, 20))
    (folder / "shop" / "__init__.py").write_text("".join(stars))


def write_state(home: Home, crashes: int) -> None:
    """Write crashes with their spectra, and a run that found them. A quarter have one cause."""
    jobs = tuple(f"{target}:{check}@shop" for target, check in _CHECKS)
    envelope: list[tuple[str | None, events.Event]] = [
        (None, events.RunStarted(jobs, jobs, 9, 1, 1, ""))
    ]
    names = []
    for n in range(crashes):
        rng, bug = random.Random(n), n // 12 + 1 if n % 4 else 0
        at, data = bug % len(jobs), rng.randbytes(rng.randrange(4, 200))
        seen = "shop", "shop", f"1.{n % 5}", _failure(n, bug, rng), ("shop",), data, "run", 2e9 + n
        target, check = _CHECKS[at]
        crash = of(Occurrence(target, check, *seen, failed=3, tries=3))
        folder = home.crash(crash.id)
        folder.mkdir(parents=True)  # the store would wait for the disk after each file
        (folder / "input").write_bytes(data)
        (folder / "trace.txt").write_text(crash.example.failure.text)
        (folder / "crash.json").write_text(json.dumps(to_json(crash), indent=1))
        lines = [*range(1000 + 5 * bug, 1005 + 5 * bug), *rng.sample(range(1, 400), 45)]
        jumps = [
            Jump("shop", it - 1, it, (10 + it % 90) * (it < 400), "shop.py", "i += 1")
            for it in lines
        ]
        traces.save(home, crash, traces.StoredSpectrum(Spectrum(200, jumps), "1.4", "", 2e9))
        facts = "confirmed", "3/3", crash.kind, crash.title, len(data), crash.replay
        envelope.append((jobs[at], events.CrashFound(crash.id, True, *facts)))
        names.append(crash.id)
    envelope.append((None, events.RunFinished("budget", 1, tuple(names), (), (), 9)))
    home.run("run").mkdir(parents=True)
    log = (events.to_json(events.Envelope("run", 2e9, *it)) + "\n" for it in envelope)
    (home.run("run") / event_log.NAME).write_text("".join(log))


def _failure(n: int, bug: int, rng: random.Random) -> Failure:
    """Return a violation, or an exception whose outer frames many other crashes have too."""
    name = "".join(rng.choices("ABCDEFGHIJKLMNOPQRSTUVWXYZ", k=8))
    if n % 2 == 0:
        key = f"agree: {name} NX: the reply differs from that of the model for a key of kind k{bug}"
        actual = f"['size', {n}]" if bug else "ResponseError('wrong number of arguments')"
        message = f"{key}\n  expected: ['size', 1]\n  actual:   {actual}"
        return Failure("oracle", "Violation", message, key, text=message)
    calls = [(f"step{depth}_{rng.randrange(3)}", 10 * depth + 1, "go(rows)") for depth in range(9)]
    calls.append((f"read_{bug}", 100 + n % 12, f"rows.{name.lower()}[at]"))
    frames = tuple(
        Frame("shop", f, line, "shop.py", code, f"x = {code}") for f, line, code in calls
    )
    text = "".join(f'  File "shop.py", line {it.line}, in {it.function}\n' for it in frames)
    return Failure("exception", rng.choice(_ERRORS), f"no row {n}", frames=frames, text=text)
