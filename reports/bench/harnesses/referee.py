"""Judges the inputs that a tool has left, without the instrumentation of either tool.

`python -m fuzzfarm.reports.bench.harnesses.referee HARNESS FOLDER` reads the paths of the inputs
from `inputs.json` in FOLDER. It adds a line to `outcomes.jsonl` for each finding, and writes the
branches that coverage.py counts for the corpus to `branches.json`.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import pathlib
import runpy
import signal
import sys
import sysconfig
from collections.abc import Sequence
from typing import Any, Final, NoReturn

from fuzzfarm.harness.workers import limits
from fuzzfarm.reports.bench.harnesses import replays
from fuzzfarm.reports.bench.harnesses.replays import (
    HANG_S,
    SLEEP_S,
    Callback,
    HarnessOutcome,
    limit_time,
)
from fuzzfarm.targets.toolkit import input_sequences, large_growth
from fuzzfarm.targets.toolkit.oracles import Hang

MEMORY_MIB: Final = 2048
"""The memory that an input may use. This is libFuzzer's default limit."""
INPUTS: Final = "inputs.json"
BRANCHES: Final = "branches.json"
OUTCOMES: Final = "outcomes.jsonl"


def main(harness: str, folder: pathlib.Path) -> None:
    """Run the harness as a script, and judge the inputs where it would start fuzzing."""
    import atheris

    callbacks: list[Callback] = []

    def setup(args: list[str], test_one_input: Callback, **_: object) -> list[str]:
        callbacks.append(test_one_input)
        return args

    replaced: dict[str, Any] = {
        "Setup": setup,
        "Fuzz": lambda: _judge(callbacks[-1], folder),
        "instrument_all": lambda: None,
        "instrument_func": lambda function: function,
        "instrument_imports": lambda *_, **__: contextlib.nullcontext(),
        "enabled_hooks": set(),
    }
    vars(atheris).update(replaced)
    sys.argv = [harness]
    sys.path.insert(0, str(pathlib.Path(harness).resolve().parent))
    runpy.run_path(harness, run_name="__main__")
    sys.exit("the harness did not call atheris.Fuzz")


def _judge(callback: Callback, folder: pathlib.Path) -> NoReturn:
    inputs = json.loads((folder / INPUTS).read_bytes())
    limits.limit_memory(MEMORY_MIB)
    with (folder / OUTCOMES).open("wb", buffering=0) as outcomes:
        for kind, path in inputs["findings"]:
            outcome = _check(callback, kind, pathlib.Path(path).read_bytes())
            outcomes.write(json.dumps(outcome).encode() + b"\n")
    counts = _branches(callback, [pathlib.Path(path) for path in inputs["corpus"]], folder)
    (folder / BRANCHES).write_text(json.dumps(counts), encoding="utf-8")
    os._exit(0)  # atheris.Fuzz does not return either


def _check(callback: Callback, kind: str, data: bytes) -> HarnessOutcome:
    """Check a finding. The farm's code only decodes the stored input, and measures nothing."""
    if kind == "slow" and (pattern := large_growth.requested(data)):
        return replays.time_growth(callback, pattern.at)
    inputs = input_sequences.split(data)
    if kind == "leak" and (expected := input_sequences.expected(data)):
        return replays.watch_leak(callback, inputs, expected.resource)
    return replays.replay(callback, inputs)


def _interrupt(_number: int, _frame: object) -> None:
    raise Hang


def _branches(
    callback: Callback, corpus: Sequence[pathlib.Path], folder: pathlib.Path
) -> dict[str, int]:
    """Return the branches that the corpus takes, outside and inside the standard library."""
    import coverage

    # libFuzzer starts with the empty input and a newline, and stores neither in its corpus.
    inputs = sorted({b"", b"\n", *(path.read_bytes() for path in corpus)})
    # Without `include`, coverage.py leaves out installed packages and the standard library.
    own = [__file__, str(pathlib.Path(coverage.__file__).with_name("*"))]
    measured = coverage.Coverage(
        data_file=None, branch=True, include=["*"], omit=own, config_file=False
    )
    # A pragma in the code under test must not hide a branch.
    for option in ("report:exclude_lines", "report:partial_branches"):
        measured.set_option(option, [])
    for number in (signal.SIGPROF, signal.SIGALRM):
        signal.signal(number, _interrupt)
    for data in inputs:
        limit_time(HANG_S, SLEEP_S)
        # A RecursionError can remove the trace function, so each input gets a new one.
        measured.start()
        try:
            callback(data)
        except BaseException:  # the branches before a failure count too
            continue
        finally:
            measured.stop()
            limit_time(0, 0)
    limits.lift_memory_limit()
    counts = {"branches": 0, "stdlib_branches": 0}
    files = sorted(measured.get_data().measured_files())
    report = folder / "coverage.json"
    with contextlib.suppress(coverage.exceptions.NoDataError):
        if files:
            measured.json_report(files, outfile=str(report), ignore_errors=True)
            for name, file in json.loads(report.read_bytes())["files"].items():
                kind = "stdlib_branches" if _is_stdlib(name) else "branches"
                counts[kind] += file["summary"]["covered_branches"]
    return counts


def _is_stdlib(file: str) -> bool:
    path = pathlib.Path(file).resolve()
    return path.is_relative_to(_stdlib()) and "site-packages" not in path.parts


@functools.cache
def _stdlib() -> pathlib.Path:
    return pathlib.Path(sysconfig.get_path("stdlib")).resolve()


if __name__ == "__main__":
    main(sys.argv[1], pathlib.Path(sys.argv[2]))
