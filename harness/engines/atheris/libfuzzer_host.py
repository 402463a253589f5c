"""Runs the search inside libFuzzer, whose mutations are available only while it is fuzzing.

libFuzzer calls back for each batch, and its own inputs are ignored. It has no signal handlers and
no limits here, because the worker has its own.
"""

from __future__ import annotations

import os
import pathlib
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.harness.workers import sanitizer
from fuzzfarm.harness.workers.instrumentation import code_words
from fuzzfarm.harness.workers.protocol.spec import Spec

NEVER: Final = 1_000_000
"""A time limit that is never reached: libFuzzer's `-timeout=0` does not switch the limit off."""
_SIGNALS: Final = ("segv", "bus", "abrt", "ill", "fpe", "int", "term", "xfsz", "usr1", "usr2")


def run(
    spec: Spec, words: Sequence[bytes], flags: Sequence[str], step: Callable[[], object]
) -> None:
    """Call `step` again and again. `words` become libFuzzer's dictionary. This never returns."""
    import atheris

    dictionary = pathlib.Path(spec.folder) / "dictionary.txt"
    # libFuzzer refuses an empty file.
    dictionary.write_text(f"{code_words.to_dictionary(words)}\n", encoding="utf-8")
    arguments = [
        "fuzzfarm",
        f"-seed={spec.seed % 0xFFFFFFFF or 1}",
        f"-dict={dictionary}",
        f"-timeout={NEVER}",
        f"-report_slow_units={NEVER}",
        "-rss_limit_mb=0",
        "-detect_leaks=0",
        "-verbosity=0",
        "-close_fd_mask=2",
        "-reload=0",
        "-entropic=0",
        "-cross_over=0",
        "-max_len=1",
        f"-artifact_prefix={spec.folder}/",
        *flags,
        *(f"-handle_{name}=0" for name in _SIGNALS),
    ]
    log_fd: int | None = os.dup(2)

    def call_back(_data: bytes) -> None:
        nonlocal log_fd
        if log_fd is not None:
            # By now libFuzzer has its own copy of the statistics pipe (-close_fd_mask=2), so give
            # stderr back to the code under test.
            os.dup2(log_fd, 2)
            os.close(log_fd)
            log_fd = None
            sanitizer.reclaim_reports()
        step()

    # `jobs.sanitizer_runtime` explains why a preloaded libFuzzer calls both of these.
    unused = {"custom_mutator": _unused, "custom_crossover": _unused} if sanitizer.variables else {}
    library: Any = atheris
    os.dup2(spec.stats_fd, 2)
    library.Setup(arguments, call_back, **unused)
    library.Fuzz()


def mutations() -> Callable[[bytes, int], bytes]:
    """Return libFuzzer's mutator. `run` must be running, and no input may exceed its limit."""
    import atheris

    mutate: Callable[[bytes, int], bytes] = vars(atheris)["Mutate"]  # `Fuzz` has replaced it
    return mutate


def _unused(*_arguments: object) -> bytes:
    return b"\n"
