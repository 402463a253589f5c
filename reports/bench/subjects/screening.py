"""Draws the faults of a package, and keeps those for which some input gives another result.

Only the original code decides that. No check or adapter of a target takes part.
"""

from __future__ import annotations

import ast
import pathlib
import random
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.reports.bench.subjects import drivers, histories, plain_harness
from fuzzfarm.reports.bench.subjects.catalog import Driver, FrozenFault, Package
from fuzzfarm.reports.bench.subjects.observing import HANG_S, Observation, observe
from fuzzfarm.reports.bench.subjects.projects import Project
from fuzzfarm.reports.bench.suites.mutations import Fault
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.toolkit.kinds import CODE
from fuzzfarm.targets.toolkit.references import load

FAULTS: Final = 10
"""The number of faults that are frozen for a package that has so many."""
MOST_BYTES: Final = 600
MUTATIONS: Final = 2000
"""The number of inputs from a grammar, and half the number of those from blind edits."""
ATHERIS_S = 2.0
ORIGINAL_S = 6.0
FAULT_S = 1.5
"""The CPU seconds for finding inputs, for the original's results, and for those of one fault."""
_SIMPLE: Final = {
    "resp": [b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"],
    "sql": [b"SELECT a FROM t WHERE b = 1"],
    "path": [b"/a.txt", b"a.txt"],
    "mysql": [b"\5\0\0\0\3DO 1"],
    "wasm": [bytes.fromhex("0061736d01000000 010401600000 03020100 0a040102000b")],
}


def seeds_of(package: Package) -> list[bytes]:
    """Return the first inputs of a plain harness."""
    if package.driver is Driver.PATH:
        names = (*drivers.FILES, "", "d", "d/", "d/../a.txt", "./a.txt", "d//b.txt")
        return [f"{start}{name}".encode() for name in names for start in ("/", "")]
    if (target := _target_of_inputs(package)) is None:
        return [
            b"".join(size.to_bytes(3, "little") + bytes([number]) + b"a" * size for number in order)
            for size in (0, 1, 2, 5, 256)
            for order in ((0,), (0, 1), (0, 0), (1,))
        ]
    files = sorted((discover(names=[target]).found[target].corpus / "seeds").iterdir())
    return [file.read_bytes() for file in files if file.stat().st_size <= MOST_BYTES]


def draw(project: Project, root: pathlib.Path) -> list[FrozenFault]:
    """Return faults in a seeded order. Raise FarmError if the original code does not run."""
    original = _usual_results(project, root)
    if all(seen.is_crash for seen in original):
        package = project.package
        raise FarmError(f"{package.pin}: {package.code} fails for every input: correct its entry")
    candidates = list(project.faults().items())
    random.Random(1).shuffle(candidates)
    found: list[FrozenFault] = []
    for key, fault in candidates:
        lines = {(fault.file, line) for line in range(fault.first_line, fault.last_line + 1)}
        reaching = [seen for seen in original if not lines.isdisjoint(seen.lines)]
        if not reaching:
            continue
        with project.edited(fault) as faulty:
            witness = _witness(faulty, root, reaching)
        if witness is not None:
            found.append(FrozenFault(key, witness.decode("latin-1")))
        if len(found) == FAULTS:
            break
    return found


def is_subtle(project: Project, fault: Fault) -> bool:
    """Return whether the simplest test of the code would miss a fault."""
    package = project.package
    if package.calls:
        inputs = [histories.simple(package)]
    else:
        inputs = _SIMPLE[_target_of_inputs(package) or package.target]
    with project.edited(fault) as faulty:
        root = drivers.make_site(faulty.folder.with_name("site"))
        before, after = (
            [seen.digest for seen in observe(one, root, inputs)] for one in (project, faulty)
        )
    return before == after


def _target_of_inputs(package: Package) -> str | None:
    """Return the target whose seeds and grammar have the format that the code reads, if any."""
    if package.driver is Driver.TEXT:
        return "sql"
    return package.target if package.target in ("resp", "wasm") else None


def _usual_results(project: Project, root: pathlib.Path) -> list[Observation]:
    """Return the outcomes that are far from the limits on time, and the same in a second run."""
    package = project.package
    inputs = _inputs(project, root)
    first = [*_within(ORIGINAL_S, observe(project, root, inputs, traces=True))]
    quick = [seen for seen in first if seen.cpu_s < HANG_S / 10 or package.driver is Driver.CLUSTER]
    again = observe(project, root, [seen.data for seen in quick])
    return [seen for seen, other in zip(quick, again, strict=False) if seen.digest == other.digest]


def _within(seconds: float, outcomes: Iterator[Observation]) -> Iterator[Observation]:
    for seen in outcomes:
        yield seen
        seconds -= min(seen.cpu_s, HANG_S / 4)  # a few hangs must leave time for other inputs
        if seconds < 0:
            return


def _witness(faulty: Project, root: pathlib.Path, original: Sequence[Observation]) -> bytes | None:
    outcomes = _within(FAULT_S, observe(faulty, root, [seen.data for seen in original]))
    for before, after in zip(original, outcomes, strict=False):
        if before.digest != after.digest:
            return before.data
    return None


def _inputs(project: Project, root: pathlib.Path) -> list[bytes]:
    """Return the seeds, the finds of atheris, a grammar's inputs, and blind edits of them all."""
    if project.package.calls:  # the inputs of a store or scheduler are histories instead
        return histories.seeded(project.package)
    rng = random.Random(1)
    seeds = seeds_of(project.package)
    first = sorted({*seeds, *plain_harness.fuzz(project, root, seeds, ATHERIS_S).corpus}, key=len)
    made = []
    if name := _target_of_inputs(project.package):
        target = discover(names=[name]).found[name].target
        mutate = next(iter(target.checks.values())).inputs(target.subjects[CODE]).mutate
        assert mutate is not None, "these targets have grammars"
        made = [load(mutate)(rng.choice(seeds), MOST_BYTES, rng) for _ in range(MUTATIONS)]
    words = _words(project)
    for parents in (seeds, first + made):
        made += [_edited(rng.choice(parents), words, rng) for _ in range(MUTATIONS)]
    rng.shuffle(made)
    return [data for data in dict.fromkeys((*first, *made)) if len(data) <= MOST_BYTES]


def _words(project: Project) -> list[bytes]:
    """Return the short strings in the code, which lead to cases that no grammar of ours knows."""
    words = {b" "}
    for file in project.package.mutated:
        for node in ast.walk(ast.parse((project.folder / file).read_bytes())):
            if isinstance(node, ast.Constant) and isinstance(node.value, str | bytes):
                word = node.value
                words.add(word.encode(errors="replace") if isinstance(word, str) else word)
    return sorted(word for word in words if len(word) <= 30)


def _edited(data: bytes, words: Sequence[bytes], rng: random.Random) -> bytes:
    start = rng.choice((0, *rng.choices(range(len(data) + 1), k=5)))
    end = start + rng.choice((0, 1, 1, 1, 4, len(data)))
    word = rng.choice(words)
    new = rng.choice((b"", rng.randbytes(1), bytes([rng.randrange(16)]), word, b" %s " % word))
    return data[:start] + new + data[end:]
