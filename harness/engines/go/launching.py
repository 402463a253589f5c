"""The flags and environment variables with which a test binary is started."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Mapping
from typing import Any, Final

STACK_MIB: Final = 64
"""The stack limit. Go's own is 1 GB, which an endless recursion takes many seconds to fill."""
INPUT: Final = "input"
"""The name of a replayed input in `testdata/fuzz/NAME`."""


def binary(settings: Mapping[str, Any]) -> list[str]:
    """Return the start of every command line."""
    return [settings["binary"], "-test.paniconexit0"]


def replay_flags(function: str) -> list[str]:
    """Return the flags that run `INPUT` alone."""
    return ["-test.v", f"-test.run=^{function}$/^{INPUT}$"]


def variables(settings: Mapping[str, Any], timeout_s: float, root: pathlib.Path) -> dict[str, str]:
    """Return the variables for a process with the scratch folder `root`, including its limits."""
    return {
        "FUZZFARM_TIMEOUT_MS": str(round(1000 * timeout_s)),
        "FUZZFARM_MEMORY_MIB": str(settings["memory_mib"]),
        "FUZZFARM_STACK_MIB": str(STACK_MIB),
        # A job has one core, and Go switches goroutines much faster within one thread.
        "GOMAXPROCS": os.environ.get("GOMAXPROCS", "1"),
        "GOTRACEBACK": "single",
        "TMPDIR": str(root),
    }
