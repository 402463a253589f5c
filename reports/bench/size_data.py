"""Generates state directories and packages of any size. The same size gives the same content."""

from __future__ import annotations

import json
import pathlib
import random
from typing import Final

from fuzzfarm.harness.crashes.cause_groups import traces
from fuzzfarm.harness.crashes.crash import Occurrence, of
from fuzzfarm.harness.crashes.crash_json import to_json
from fuzzfarm.harness.events import event_log, events
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.workers.protocol.spectra import Jump, Spectrum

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
