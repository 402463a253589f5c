"""Finds the faults that survive pytest, and attributes failing examples to them."""

from __future__ import annotations

import contextlib
import dataclasses
import importlib.metadata
import json
import pathlib
import random
from collections.abc import Sequence
from typing import Any, Final

from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.reports.bench import driver
from fuzzfarm.reports.bench.suites.baselines import PYTEST_OPTIONS, Baseline, Orders, Output
from fuzzfarm.reports.bench.suites.cases import Suite
from fuzzfarm.reports.bench.suites.installing import Installed, digest
from fuzzfarm.reports.bench.suites.mutations import Fault, faults_in
from fuzzfarm.reports.bench.suites.results import Example, Tool
from fuzzfarm.targets.support.errors import MissingError

ROUNDS: Final = 3
"""The number of pytest runs that a test must pass on the unchanged library."""
DEEP_ROUNDS: Final = 5
"""The number of pytest runs that a deep fault must survive."""
SCREENING_SEED: Final = 0
"""The seed of those runs, which no measurement uses."""
LONGEST_S: Final = 3600.0
"""The most CPU seconds of one step."""


@dataclasses.dataclass(frozen=True, slots=True)
class Survivors:
    """The passing tests, and the faults that they missed out of `tried`."""

    tests: tuple[str, ...]
    faults: tuple[Fault, ...]
    tried: int


def screening(suite: Suite) -> str:
    """Describe the runs that a suite's faults must survive."""
    return f"{DEEP_ROUNDS} pytest runs" if suite.needs_deep_faults else "one pytest run"


def survivors(unchanged: Installed, wanted: int, seed: int, cache: pathlib.Path) -> Survivors:
    """Return up to `wanted` faults. The cache gives every version of Python the same ones.

    Raise MissingError if the tests cannot run, or if no fault survives.
    """
    suite, modules = unchanged.suite, _modules(unchanged)
    key = digest(suite.source, suite.tests, modules, wanted, seed)
    kind = "deep-faults" if suite.needs_deep_faults else "faults"
    path = cache / f"{kind}-{suite.library}-{key}.json"
    if not path.exists():
        candidates: list[Fault] = []
        for file, source in modules.items():
            with contextlib.suppress(SyntaxError, UnicodeDecodeError):  # no test can import it
                candidates += faults_in(file, source.decode().replace("\r\n", "\n"))
        random.Random(seed).shuffle(candidates)
        write_atomic(path, json.dumps(_screen(unchanged, candidates, wanted), indent=1).encode())
    saved = json.loads(path.read_bytes())
    if not saved["faults"]:
        raise MissingError(
            f"none of {saved['tried']} faults in the executed lines of {suite.library} survives "
            f"{screening(suite)}: choose another suite"
        )
    faults = tuple(Fault(**fields) for fields in saved["faults"])
    return Survivors(tuple(saved["tests"]), faults, saved["tried"])


def attribute(
    unchanged: Installed, faults: Sequence[Fault], examples: Sequence[Example]
) -> dict[str, Example]:
    """Return for each fault's name the first example that fails with it alone, and not without."""
    if not examples:
        return {}
    first = _ask(unchanged, faults, examples)["first"]
    pairs = zip(faults, first, strict=True)
    return {fault.name: examples[index] for fault, index in pairs if index is not None}


def _modules(installed: Installed) -> dict[str, bytes]:
    (library,) = importlib.metadata.distributions(
        name=installed.suite.library, path=[str(installed.site_packages)]
    )
    files = sorted(library.files or ())
    return {
        str(file): file.read_binary()
        for file in files
        if file.suffix == ".py" and ".." not in file.parts
    }


def _screen(unchanged: Installed, candidates: Sequence[Fault], wanted: int) -> dict[str, Any]:
    is_deep = unchanged.suite.needs_deep_faults
    rounds = DEEP_ROUNDS if is_deep else ROUNDS
    orders = Orders(LONGEST_S, SCREENING_SEED, rounds=rounds, records_cases=True)
    baseline = Baseline(Tool.PYTEST, unchanged, orders)
    with unchanged.scratch() as scratch:
        observed = baseline.run(scratch)
    failed = {example.test for example in observed.failures}
    tests = [test for test, cases in observed.cases.items() if cases and test not in failed]
    if observed.error or not tests:
        problem = observed.error or "passed no test"
        raise MissingError(f"{unchanged.suite.package}: pytest {problem}: correct the suite")
    examples = [example for example in baseline.recorded if example.test in tests]
    examples.sort(key=lambda example: not example.is_of_first_run)
    must_pass = sum(is_deep or example.is_of_first_run for example in examples)
    answer = _ask(
        unchanged, candidates, examples, wanted=wanted, must_pass=must_pass, is_deep=is_deep
    )
    return {"tests": tests, **answer}


def _ask(
    unchanged: Installed, faults: Sequence[Fault], examples: Sequence[Example], **terms: int
) -> Any:
    """Return the answer of the replaying plugin. Raise MissingError if it gives none."""
    with unchanged.scratch() as folder:
        task, answer = folder / "task.json", folder / "answer.json"
        fields = {
            "faults": [dataclasses.asdict(fault) for fault in faults],
            "examples": [(example.test, example.choices) for example in examples],
            "answer": str(answer),
        }
        task.write_text(json.dumps({**fields, **terms}), encoding="utf-8")
        arguments = [unchanged.python, "-P", "-m", "pytest", *PYTEST_OPTIONS]
        arguments += ["-p", "bench_replayer", "-m", "hypothesis", *unchanged.tests]
        variables = unchanged.variables(folder) | {"SUITE_BENCH": str(task)}
        command = driver.Command(arguments, unchanged.sources, variables, reads_stdout=True)
        output = Output()
        ran = driver.run(command, driver.in_total(LONGEST_S), output.read)
        if not answer.exists():
            raise MissingError(f"{unchanged.suite.package}: the replay {output.reason(ran)}")
        return json.loads(answer.read_bytes())
