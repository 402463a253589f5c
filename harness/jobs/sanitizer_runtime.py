"""Chooses the environment variables with which Python can load instrumented extensions."""

from __future__ import annotations

import importlib.util
import json
import os
import pathlib
import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.jobs import sanitized_libraries
from fuzzfarm.harness.workers.sanitizer import ORIGINAL
from fuzzfarm.targets.support.errors import MissingError

RUNTIME: Final = "asan_with_fuzzer.so"
"""AddressSanitizer and libFuzzer in one library, which atheris installs next to its package."""
_MUTATORS: Final = ("custom_mutator", "custom_crossover")
"""The libraries of atheris that define `LLVMFuzzerCustomMutator` and `LLVMFuzzerCustomCrossOver`.

libFuzzer refers to those functions weakly, and the loader resolves weak references once, when it
loads the library. atheris loads its definitions in `Setup`, which is too late for a preloaded
libFuzzer. Preloading them too also loads libstdc++ early, without which the runtime cannot
intercept C++ exceptions.
"""
_RUNTIMES: Final = re.compile(r"(?:[a-z_]+san\w*_with_fuzzer|libasan|libclang_rt\.asan).*")
_DEFAULTS: Final = ("quarantine_size_mb=32", "malloc_context_size=15", "detect_odr_violation=0")
_REQUIRED: Final = (
    "detect_leaks=0",  # the interpreter never frees much of its own memory
    "symbolize=0",  # the farm does that, once for each address
    "allocator_may_return_null=0",
    "halt_on_error=1",
    "abort_on_error=0",
    "exitcode=1",
    "log_path=stderr",
    "color=never",
    # With 2, no other handler can replace the runtime's and hide the faulting address.
    *(f"handle_{name}=2" for name in ("segv", "sigbus", "sigfpe", "sigill", "abort")),
)
MIN_ALLOCATION_MIB: Final = 64
"""The lowest limit for one allocation, which libFuzzer's own tables need."""


def variables(extensions: Sequence[str], allocation_mib: int) -> dict[str, str]:
    """Return the variables for a process that loads these extensions.

    `allocation_mib` is the limit for one allocation.
    Raise MissingError if there is no runtime for them.
    """
    limit = f"max_allocation_size_mb={max(allocation_mib, MIN_ALLOCATION_MIB)}"
    libraries = _libraries(extensions)
    # The loader splits LD_PRELOAD at spaces, but not its search path.
    folders = [str(path.parent) for path in libraries if " " in str(path)]
    ours = [path.name if " " in str(path) else str(path) for path in libraries]
    preloaded = re.split("[: ]", os.environ.get("LD_PRELOAD", ""))
    theirs = [it for it in preloaded if not _RUNTIMES.fullmatch(it.rpartition("/")[2])]
    found = {
        "LD_PRELOAD": _joined(*ours, *theirs),
        "ASAN_OPTIONS": _joined(*_DEFAULTS, os.environ.get("ASAN_OPTIONS"), limit, *_REQUIRED),
        "UBSAN_OPTIONS": _joined(
            "halt_on_error=1", os.environ.get("UBSAN_OPTIONS"), "print_stacktrace=1", "symbolize=0"
        ),
        # Python's own allocator takes small blocks from large ones, in which no overflow shows.
        "PYTHONMALLOC": "malloc",
    }
    if folders:
        found["LD_LIBRARY_PATH"] = _joined(os.environ.get("LD_LIBRARY_PATH"), *folders)
    return found | {ORIGINAL: json.dumps({name: os.environ.get(name) for name in found})}


def require(what: str) -> pathlib.Path:
    """Return the path of atheris's runtime. Raise MissingError if it is not installed."""
    spec = importlib.util.find_spec("atheris")
    origin = pathlib.Path(spec.origin).resolve() if spec and spec.origin else None
    if origin is None or not (origin.parent.parent / RUNTIME).is_file():
        raise MissingError(
            f"{what} needs the sanitizer runtime {RUNTIME}, which comes with atheris: install a "
            "wheel of atheris, on a Python that has one"
        )
    return origin.parent.parent / RUNTIME


def _libraries(extensions: Sequence[str]) -> list[pathlib.Path]:
    runtime = require(extensions[0])
    mutators = [path for name in _MUTATORS for path in runtime.parent.glob(f"atheris/{name}.*so")]
    # gcc links each library to its own runtime, and a process can have only one.
    linked = (
        found.runtime
        for found in map(sanitized_libraries.instrumented, extensions)
        if found is not None
    )
    return [pathlib.Path(next(filter(None, linked), runtime)), *mutators]


def _joined(*parts: str | None) -> str:
    return ":".join(filter(None, parts))
