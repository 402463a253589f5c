"""Judges the inputs that a tool has left, without the instrumentation of either tool.

`python -m fuzzfarm.reports.bench.harnesses.referee HARNESS FOLDER` reads the paths of the inputs
from `inputs.json` in FOLDER. It writes the fingerprint of each crash to `crash-N.json`, and the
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
from collections.abc import Callable, Sequence
from typing import Any, Final, NoReturn

from fuzzfarm.harness.failures import fingerprint
from fuzzfarm.harness.failures.failure import Hang, from_exception
from fuzzfarm.harness.workers import limits

HANG_S: Final = 5
"""The CPU seconds after which an input counts as a hang. This is the farm's default limit."""
SLEEP_S: Final = 6 * HANG_S
"""The wall seconds after which an input that uses no CPU time counts as a hang."""
MEMORY_MIB: Final = 2048
"""The memory that an input may use. This is libFuzzer's default limit."""
INPUTS: Final = "inputs.json"
BRANCHES: Final = "branches.json"
_HANG: Final = ("hang", f"an input takes more than {HANG_S} seconds")

Callback = Callable[[bytes], object]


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
    for number, path in enumerate(inputs["crashes"]):
        _replay(callback, pathlib.Path(path).read_bytes(), folder / f"crash-{number}.json")
    counts = _branches(callback, [pathlib.Path(path) for path in inputs["corpus"]], folder)
    (folder / BRANCHES).write_text(json.dumps(counts), encoding="utf-8")
    os._exit(0)  # atheris.Fuzz does not return either


def _replay(callback: Callback, data: bytes, result: pathlib.Path) -> None:
    """Run an input in a new process. If it fails, write its fingerprint and title to `result`."""
    pid = os.fork()
    if pid == 0:
        try:
            # These signals end the process, because a harness may catch any exception.
            signal.signal(signal.SIGALRM, signal.SIG_DFL)
            _limit_time(HANG_S, SLEEP_S)
            try:
                callback(data)
            except BaseException as error:  # any exception is a crash for atheris
                _limit_time(0, 0)
                limits.lift_memory_limit()
                result.write_text(json.dumps(_identity(error)), encoding="utf-8")
        finally:
            os._exit(0)
    code = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    if -code in (signal.SIGPROF, signal.SIGALRM):
        result.write_text(json.dumps(_HANG), encoding="utf-8")
    elif code:
        cause = signal.strsignal(-code) if code < 0 else f"exit code {code}"
        result.write_text(json.dumps((f"death|{code}", cause)), encoding="utf-8")


def _identity(error: BaseException) -> tuple[str, str]:
    """Return the fingerprint and the title of an exception, without the referee's own frame."""
    frames = error.__traceback__
    failure = from_exception(error.with_traceback(frames and frames.tb_next))
    return fingerprint.fingerprint(failure, ()), fingerprint.title(failure, ())


def _limit_time(cpu_s: float, wall_s: float) -> None:
    signal.setitimer(signal.ITIMER_PROF, cpu_s, cpu_s)
    signal.setitimer(signal.ITIMER_REAL, wall_s, wall_s)


def _interrupt(_number: int, _frame: object) -> None:
    raise Hang


def _branches(
    callback: Callback, corpus: Sequence[pathlib.Path], folder: pathlib.Path
) -> dict[str, int]:
    """Return the branches that the corpus takes, outside and inside the standard library."""
    import coverage

    # Both tools start with the empty input, and neither has to store it.
    inputs = sorted({b"", *(path.read_bytes() for path in corpus)})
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
        _limit_time(HANG_S, SLEEP_S)
        # A RecursionError can remove the trace function, so each input gets a new one.
        measured.start()
        try:
            callback(data)
        except BaseException:  # the branches before a failure count too
            continue
        finally:
            measured.stop()
            _limit_time(0, 0)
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
