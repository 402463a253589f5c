"""The flags and environment variables with which a test binary is started."""

from __future__ import annotations

import os
import pathlib
from collections.abc import Mapping
from typing import Final

from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings

STACK_MIB: Final = 64
"""The stack limit. Go's own is 1 GB, which an endless recursion takes many seconds to fill."""
INPUT: Final = "input"
"""The name of a replayed input."""
WITHOUT_HOOKS: Final = "fuzzfarm: the input runs again without the hooks"
"""The line in a replay's output after which the run that counts begins."""
TURNS: Final = "fuzzfarm: turns "
"""The start of the line with the accounts of the strategies, which `feeding` prints."""
_INPUTS: Final = "FUZZFARM_INPUTS"
_ONE_CORE: Final = "FUZZFARM_ONE_CORE"


def binary(settings: GoSettings) -> list[str]:
    """Return the start of every command line."""
    return [settings.binary, "-test.paniconexit0"]


def replay_command(settings: GoSettings) -> list[str]:
    """Return the command that runs `INPUT` alone."""
    selection = f"-test.run=^{settings.function}$/^{INPUT}$"
    # As under `go test`, the timer keeps the runtime from ending a deadlock with another report.
    return [*binary(settings), "-test.v", "-test.timeout=1000h", selection]


def inputs_folder(root: pathlib.Path) -> pathlib.Path:
    """Return the folder that a binary with hooks uses instead of the package's `testdata/fuzz`."""
    return root / "testdata" / "fuzz"


def variables(settings: GoSettings, timeout_s: float, root: pathlib.Path) -> dict[str, str]:
    """Return the variables for a process with the scratch folder `root`, including its limits."""
    usual = {
        # A job has one core, and Go switches goroutines much faster within one thread.
        "GOMAXPROCS": os.environ.get("GOMAXPROCS", "1"),
        "GOTRACEBACK": "single",
        "TMPDIR": str(root),
    }
    for_hooks = {
        "FUZZFARM_TIMEOUT_MS": str(round(1000 * timeout_s)),
        "FUZZFARM_MEMORY_MIB": str(settings.memory_mib),
        "FUZZFARM_STACK_MIB": str(STACK_MIB),
        _INPUTS: str(inputs_folder(root)),
        _ONE_CORE: "" if "GOMAXPROCS" in os.environ else "1",
    }
    return usual | for_hooks if settings.has_hooks else usual


def has_hooks(environment: Mapping[str, str]) -> bool:
    """Return whether these variables are for a binary with hooks."""
    return _INPUTS in environment


def without_hooks(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables with which a binary behaves as under `go test`, but finds its input."""
    ours = {name for name in environment if name.startswith("FUZZFARM_")} - {_INPUTS}
    ours |= {"GOMAXPROCS"} if environment.get(_ONE_CORE) else set()
    return {name: value for name, value in environment.items() if name not in ours}
