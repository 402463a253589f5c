"""Describes how the farm's workers start, and starts their template while a command still loads.

This module imports almost nothing, because every command needs it before its command line is read.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping, Sequence

from fuzzfarm.targets.support import descriptors
from fuzzfarm.targets.support.platform import host

CODE = (
    "import sys; from fuzzfarm.harness.workers.__main__ import main; sys.exit(main(sys.argv[1:]))"
)
"""The child's program. It equals `-m fuzzfarm.harness.workers`, but starts 14 ms sooner."""
PRELOADED = (
    "fuzzfarm.harness.workers.replay",
    "fuzzfarm.harness.workers.fork_server",
    "fuzzfarm.harness.workers.lifecycle",
    "fuzzfarm.harness.sandbox.process",
    "fuzzfarm.targets.support.platform.guardian",
)
"""The modules that a template imports. None of them may import a third-party package."""
PRELOADED_FOR_MANY = (
    "fuzzfarm.harness.engines.programs.loader",
    "fuzzfarm.harness.engines.stored_arguments",
    "fuzzfarm.harness.workers.injection.watch",
    "fuzzfarm.targets.frontends.pyfunction.calling",
)
"""The modules for calling a user's functions, which pay off only if many children may need them."""

ROOT = __file__.removesuffix("/fuzzfarm/harness/support/early_start.py")
"""The folder from which fuzzfarm is imported."""
_RANDOM = int.from_bytes(os.urandom(7)) | 1 << 56


def command(module: str, *arguments: str, python: str = sys.executable) -> list[str]:
    """Return the command of a child that calls the function `main` of a module."""
    return [python, "-P", "-c", CODE, module, *arguments]


def with_variables(words: Sequence[str], further: Mapping[str, str]) -> list[str]:
    """Return a `command` that sets variables itself, so that it can still share a template."""
    start = len(command("")) - 1
    return [*words[:start], *map("=".join, further.items()), *words[start:]]


def use_template(*, at_once: bool = False, has_many_children: bool = False) -> None:
    """Let this command fork its workers from a template.

    With `at_once`, the template starts now, and does its imports while the command does its own.
    """
    from fuzzfarm.targets.support.processes import templates

    descriptors.open_closed_streams()
    further = PRELOADED_FOR_MANY if has_many_children else ()
    templates.enable([sys.executable, "-P", "-c", CODE], (*PRELOADED, *further))
    if at_once:
        templates.prepare(variables(sys.executable))


def tag() -> int:
    """Return the number that marks the descendants of this command; see `jobs.strays`."""
    return _RANDOM ^ os.getpid()


def variables(python: str) -> dict[str, str]:
    """Return the environment variables for a child process that runs the interpreter `python`.

    They are the parent's variables plus fixed settings, so that replays are reproducible.
    """
    found = {**os.environ, "PYTHONHASHSEED": "0", "PYTHONUNBUFFERED": "1"}
    found["FUZZ_COMMAND_PID"] = str(os.getpid())  # shared servers stop when this process exits
    # NumPy would start a thread for each core on import, and its importer could not be forked.
    found.setdefault("OPENBLAS_NUM_THREADS", "1")
    found |= host.child_variables(tag())
    theirs = found.pop("PYTHONPATH", "").split(os.pathsep)
    if python == sys.executable:
        # A child of the same interpreter imports fuzzfarm from the same folder as this process,
        # and keeps the user's PYTHONPATH. This module avoids pathlib, which is slow to import.
        named = [os.path.abspath(path) for path in theirs if path]  # noqa: PTH100 - see above
        first = [] if ROOT in named else [ROOT]  # another revision's packages may precede it
        found["PYTHONPATH"] = os.pathsep.join(dict.fromkeys([*first, *named]))
    return found
