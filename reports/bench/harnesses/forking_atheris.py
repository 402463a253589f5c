"""Runs a harness with plain atheris, and continues from a fork whenever libFuzzer exits.

Usage: `python -P forking_atheris.py SEED HARNESS ARGUMENTS...`, in a folder that has the folders
named below. This script imports nothing of fuzzfarm, because `atheris.instrument_all` instruments
every module that is loaded.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import pathlib
import runpy
import signal
import sys
from collections.abc import Callable, Sequence
from typing import Any, Final, NoReturn

CORPUS: Final = "corpus"
ARTIFACTS: Final = "artifacts"
FAILED: Final = "failed"
"""The folder to which the artifacts of an ended fork are moved."""
FORKED: Final = b"fuzzfarm: starting a fork of atheris"
"""The line on stderr that precedes the output of each fork."""
_STOP: Final = (signal.SIGUSR1, signal.SIGTERM)
_SEEDS_APART: Final = 1_000_003
"""The step of the random seed for each fork. The same seed would find the same crash again."""


def main(seed: int, arguments: list[str]) -> None:
    """Run the harness as a script, and start the forks where it would start fuzzing."""
    import atheris

    real_setup, real_fuzz = atheris.Setup, atheris.Fuzz
    calls: list[tuple[list[str], tuple[Any, ...], dict[str, Any]]] = []
    folder = pathlib.Path.cwd()

    def setup(args: Sequence[str], *others: Any, **options: Any) -> list[str]:
        calls.append((list(args), others, options))
        return list(args)

    def fuzz(number: int) -> None:
        args, others, options = calls[-1]
        # These come last, so they apply even if the harness does not pass on its arguments.
        flags = [
            f"-seed={(seed + number * _SEEDS_APART) % 2**31 or 1}",
            f"-artifact_prefix={folder / ARTIFACTS}/",
            "-print_final_stats=1",
        ]
        name, *given = args or arguments[:1]
        real_setup([name, str(folder / CORPUS), *given, *flags], *others, **options)
        real_fuzz()

    vars(atheris).update(Setup=setup, Fuzz=lambda: _keep_forking(fuzz, folder))
    sys.argv = arguments
    sys.path.insert(0, str(pathlib.Path(arguments[0]).resolve().parent))
    runpy.run_path(arguments[0], run_name="__main__")
    sys.exit("the harness did not call atheris.Fuzz")


def _keep_forking(fuzz: Callable[[int], None], folder: pathlib.Path) -> NoReturn:
    """Call `fuzz` in one fork after another, until a signal stops it or a fork does not fail."""
    import ctypes  # only now, so that it is not instrumented

    c_exit = ctypes.PyDLL(None).exit
    # Waiting for blocked signals leaves no moment in which one could be lost.
    awaited = (*_STOP, signal.SIGCHLD)
    usual = signal.pthread_sigmask(signal.SIG_BLOCK, awaited)
    is_stopped = False
    for number in itertools.count():
        os.write(2, b"\n" + FORKED + b"\n")
        if (pid := os.fork()) == 0:
            try:
                signal.pthread_sigmask(signal.SIG_SETMASK, usual)
                fuzz(number)
            except Exception as error:
                print(f"{type(error).__name__}: {error}", file=sys.stderr, flush=True)
            finally:
                # A crash raises SystemExit, and libFuzzer saves the input in a C exit handler.
                c_exit(1)
        while not (ended := os.waitpid(pid, os.WNOHANG))[0]:
            if (received := signal.sigwait(awaited)) in _STOP:
                is_stopped = True
                os.kill(pid, received)
        _set_aside(folder)
        # A failed fork may have no artifact, as when it had no descriptor left to write one.
        if is_stopped or ended[1] == 0:
            os._exit(0)
    raise AssertionError("the count does not end")


def _set_aside(folder: pathlib.Path) -> None:
    """Move the new artifacts away, and remove their inputs from the corpus."""
    for path in list((folder / ARTIFACTS).iterdir()):
        if not path.name.startswith("slow-unit-"):
            # A failing input in the corpus would end every fork, so a user would remove it too.
            with contextlib.suppress(FileNotFoundError):
                (folder / CORPUS / path.name.rpartition("-")[2]).unlink()
        path.replace(folder / FAILED / path.name)


if __name__ == "__main__":
    main(int(sys.argv[1]), sys.argv[2:])
