"""Measures the executions per CPU second of fuzzfarm's worker relative to plain atheris.

Both sides use the same check, instrumented modules, seed inputs and random seed. With grammars off,
neither depends on the clock or on memory addresses.

The worker is measured twice. With grammars off, it uses libFuzzer's mutations as plain atheris
does, so the ratio shows the cost of the engine. With grammars on, it runs as in `fuzz run`. That
rate includes the time to generate inputs, and the time that the subject spends on inputs that are
larger or valid more often.

The measured time is the process's CPU time between libFuzzer's `INITED` and `DONE` lines, because
wall time would include other processes. On a shared machine, even the work done per CPU second
varies. Both sides therefore run at the same time on one core, so that any slowdown affects them
equally.
"""

from __future__ import annotations

import contextlib
import ctypes
import dataclasses
import os
import pathlib
import random
import select
import shutil
import statistics
import sys
import time
from collections.abc import Iterator, Sequence

from fuzzfarm.harness.support.early_start import ROOT
from fuzzfarm.harness.workers.protocol import messages
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.reports.bench import cpu_meter, driver, unmeasured
from fuzzfarm.targets.discovery.registry import open_target
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.toolkit.kinds import Inputs
from fuzzfarm.targets.toolkit.references import load

ADDR_NO_RANDOMIZE = 0x0040000
"""The flag of `personality(2)` that disables address space randomization."""
SILENCE_S = 120.0
"""Maximum time to wait for output from either side, in seconds."""


@dataclasses.dataclass(frozen=True, slots=True)
class Side:
    """A module that runs the check, and whether it uses the check's grammar."""

    module: str = "fuzzfarm.harness.engines.atheris.worker"
    grammar: bool = False


SIDES = (Side(), Side("fuzzfarm.reports.bench.plain"))
"""fuzzfarm's worker with grammars off, and plain atheris."""
WITH_GRAMMAR = Side(grammar=True)


@dataclasses.dataclass(frozen=True, slots=True)
class Case:
    """A check to measure. `goal` is the minimum speed ratio with grammars off, or 0 for none."""

    name: str
    package: str
    check: str
    subject: str
    executions: int
    goal: float
    first: bytes = b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"
    """An input that both sides start with, in addition to the check's seeds."""


FORMATS = "fuzzfarm.reports.bench.formats"
QUERY = b"SELECT a, count(*) FROM t JOIN u ON t.id = u.id WHERE b IN (1, 'x') GROUP BY a"
CASES = (
    Case("resp:parse", "fuzzfarm.targets.resp", "parse", "reference", 30_000, 1.5),
    Case("sqlparse.format", FORMATS, "format", "sqlparse", 5_000, 2.5),
    Case("sqlglot.parse", FORMATS, "parse", "sqlglot", 10_000, 1.7, QUERY),
    Case("sql:total@reference", "fuzzfarm.targets.sql", "total", "reference", 5_000, 1.0),
    Case("mysql:packets@reference", "fuzzfarm.targets.mysql", "packets", "reference", 10_000, 1.5),
    Case("path:total@reference", "fuzzfarm.targets.path", "total", "reference", 50_000, 1.0),
    Case("wasm:load@reference", "fuzzfarm.targets.wasm", "load", "reference", 5_000, 1.0),
    Case("nothing (the floor)", FORMATS, "nothing", "none", 1_000_000, 0.0),
)
MUTATIONS = 2000
"""The number of calls over which a mutator's cost is averaged."""


@dataclasses.dataclass(frozen=True, slots=True)
class Measured:
    """Executions per CPU second of each side, in each round. `ours` has grammars off."""

    case: Case
    ours: tuple[float, ...]
    plain: tuple[float, ...]
    mutator_us: float | None = None
    """CPU microseconds per call of the target's custom mutator, or None if it has no mutator."""
    with_grammar: tuple[float, ...] = ()
    """The worker's rates with grammars on. A check without a grammar has none."""

    @property
    def ratio(self) -> float:
        """The median over the rounds of fuzzfarm's rate divided by that of plain atheris."""
        return self._relative(self.ours)

    @property
    def grammar_ratio(self) -> float | None:
        """The same ratio with grammars on, or None if the check has no grammar."""
        return self._relative(self.with_grammar) if self.with_grammar else None

    def _relative(self, ours: Sequence[float]) -> float:
        return statistics.median(a / b for a, b in zip(ours, self.plain, strict=True))


def measure(case: Case, rounds: int, folder: pathlib.Path) -> Measured:
    """Measure all sides at the same time, with a different random seed in each round."""
    inputs, _ = _inputs(case)
    sides = SIDES if inputs.mutate is None else (*SIDES, WITH_GRAMMAR)
    measured = [rates(case, number + 1, folder, sides) for number in range(rounds)]
    ours, plain, *with_grammar = zip(*measured, strict=True)
    return Measured(case, ours, plain, _mutator_us(case), *with_grammar)


def _mutator_us(case: Case) -> float | None:
    """Return the mean CPU microseconds per call of the custom mutator, or None if there is none.

    The check's seeds are mutated repeatedly, each call starting from an earlier result as in a run.
    """
    check = open_target(case.package).target.checks[case.check]
    inputs, folder = _inputs(case)
    if inputs.mutate is None:
        return None
    mutate, rng = load(inputs.mutate), random.Random(1)
    seeds = [path.read_bytes() for path in sorted(folder.iterdir()) if path.is_file()]
    began_s = time.process_time()
    for number in range(MUTATIONS):
        at = number % len(seeds)
        seeds[at] = mutate(seeds[at], check.max_size_bytes, rng)
    return (time.process_time() - began_s) / MUTATIONS * 1e6


def _inputs(case: Case) -> tuple[Inputs, pathlib.Path]:
    """Return the check's input description and its seed folder, which may not exist."""
    found = open_target(case.package)
    inputs = found.target.checks[case.check].inputs(found.target.subjects[case.subject])
    return inputs, found.corpus / inputs.seeds


def rates(case: Case, seed: int, folder: pathlib.Path, sides: Sequence[Side]) -> tuple[float, ...]:
    """Run the sides at once on one core, and return their executions per CPU second."""
    core = {min(os.sched_getaffinity(0))}
    running: list[_Running] = []
    with contextlib.ExitStack() as stack:
        with _same_addresses():
            for number, one in enumerate(sides):
                running.append(_Running(case, one, seed, folder / "scratch" / str(number), stack))
                os.sched_setaffinity(running[-1].pid, core)
        while any(side.rate is None for side in running):
            for side in _readable(running):
                side.read()
    return tuple(side.rate or 0.0 for side in running)


@contextlib.contextmanager
def _same_addresses() -> Iterator[None]:
    """Disable address randomization for processes started in the block.

    Python orders some sets by address. If the kernel forbids this, as in some containers, the two
    sides behave slightly differently.
    """
    libc = ctypes.CDLL(None)
    before = libc.personality(0xFFFFFFFF)
    libc.personality(before | ADDR_NO_RANDOMIZE)
    try:
        yield
    finally:
        libc.personality(before)


def _readable(running: list[_Running]) -> list[_Running]:
    """Wait for output and return the sides that have some. Raise RuntimeError after `SILENCE_S`."""
    going = [side for side in running if side.rate is None]
    ready, _, _ = select.select([fd for side in going for fd in side.fds], [], [], SILENCE_S)
    if not ready:
        raise RuntimeError(f"{going[0].case.name}: no output for {SILENCE_S:g} s")
    return [side for side in going if ready and not side.fds.isdisjoint(ready)]


class _Running:
    """The process of one side. `rate` is set to its executions per CPU second when it finishes."""

    def __init__(
        self, case: Case, side: Side, seed: int, scratch: pathlib.Path, stack: contextlib.ExitStack
    ) -> None:
        self.case = case
        self.rate: float | None = None
        self._began_s, self._began, self._rest = 0.0, 0, b""
        self._last_output = b""
        self._events, events = os.pipe()
        self._stats, stats = os.pipe()
        self.fds = {self._events, self._stats}
        for fd in self.fds:
            stack.callback(os.close, fd)
            os.set_blocking(fd, False)
        spec = _spec(case, side, seed, scratch, (events, stats))
        arguments = [sys.executable, "-P", "-m", unmeasured.__name__, side.module, str(spec)]
        variables = {**os.environ, "PYTHONHASHSEED": "0", "PYTHONPATH": ROOT}
        command = driver.Command(arguments, pathlib.Path.cwd(), variables)
        self._child = stack.enter_context(
            driver.started(command, stderr=stats, pass_fds=(events, stats))
        )
        os.close(events)
        os.close(stats)

    @property
    def pid(self) -> int:
        """The process ID."""
        return self._child.pid

    def read(self) -> None:
        """Read the available output. Raise RuntimeError if the process exited too early."""
        events, chunk = _chunk(self._events), _chunk(self._stats)
        now_s = cpu_meter.process_s(self.pid)
        if events == b"":
            self.fds.discard(self._events)
        for message in map(messages.from_line, (events or b"").splitlines()):
            if isinstance(message, messages.Coverage) and message.origin == messages.INITIAL:
                self._began_s, self._began = now_s, message.executions or 0
        if chunk is None:
            return
        if not chunk:
            # Only plain atheris prints libFuzzer's status lines. A worker exits at its limit.
            if self._began and self._child.wait(SILENCE_S) == 0:
                self.rate = (self.case.executions - self._began) / (now_s - self._began_s)
                return
            last = self._last_output.decode(errors="replace")
            if missing := last.partition(f"{MissingError.__name__}: ")[2].strip():
                raise MissingError(missing.splitlines()[0])
            raise RuntimeError(f"{self.case.name}: exited before finishing its executions: {last}")
        *lines, self._rest = (self._rest + chunk).split(b"\n")
        self._last_output = (self._last_output + chunk)[-500:]
        for line in lines:
            if b"\tINITED " in line:
                self._began_s, self._began = now_s, _number(line)
            elif b"\tDONE " in line and self._began:
                self.rate = (_number(line) - self._began) / (now_s - self._began_s)


def _spec(
    case: Case, side: Side, seed: int, scratch: pathlib.Path, fds: tuple[int, int]
) -> pathlib.Path:
    """Create a fresh scratch folder with the worker's spec file, and return that file's path."""
    shutil.rmtree(scratch, ignore_errors=True)
    corpus = scratch / "corpus"
    corpus.mkdir(parents=True)
    (corpus / "seed").write_bytes(case.first)
    _, seeds = _inputs(case)
    spec = Spec(
        job="overhead",
        package=case.package,
        check=case.check,
        subject=case.subject,
        folder=str(scratch),
        corpus=str(corpus),
        seeds=(str(seeds),) if seeds.is_dir() else (),
        seed=seed,
        executions=case.executions,
        event_fd=fds[0],
        stats_fd=fds[1],
        plain_mutations=not side.grammar,
    )
    path = scratch / "spec.json"
    spec.write(path)
    return path


def _chunk(fd: int) -> bytes | None:
    """Read the available bytes.

    Return None if there are none yet, and `b""` at the end of the file.
    """
    try:
        return os.read(fd, 1 << 16)
    except BlockingIOError:
        return None


def _number(line: bytes) -> int:
    return int(line[1:].split(b"\t", 1)[0])


def table(rows: list[Measured]) -> Iterator[str]:
    """Yield the lines of the results table."""
    yield f"{'':24} {' grammars off ':-^37}  {' grammars on ':-^25}"
    yield (
        f"{'check':24} {'ours/s':>10} {'plain/s':>10} {'ratio':>6}  {'goal':7}  "
        f"{'ours/s':>9} {'ratio':>6}  mutator"
    )
    for row in rows:
        goal = f">= {row.case.goal}" if row.case.goal else "none"
        yield (
            f"{row.case.name:24} {statistics.median(row.ours):>10,.0f} "
            f"{statistics.median(row.plain):>10,.0f} {row.ratio:>6.3f}  {goal:7}  {_grammar(row)}"
        )
    yield "Rates are executions per CPU second. Plain atheris never uses a grammar."
    yield "With grammars off, both tools use libFuzzer's mutations. `fuzz run` has grammars on."
    yield "The last column is the CPU time of one call of the grammar's mutator."


def _grammar(row: Measured) -> str:
    """Return the columns for the measurement with grammars on."""
    if row.grammar_ratio is None or row.mutator_us is None:
        return "the check has no grammar"
    rate = statistics.median(row.with_grammar)
    return f"{rate:>9,.0f} {row.grammar_ratio:>6.3f}  {row.mutator_us:>4.0f} us"
