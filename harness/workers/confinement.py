"""Confines a child process in the sandbox, and recognizes the failures that the sandbox causes.

Confinement applies to the whole process, so its state is kept in this module.
"""

from __future__ import annotations

import os
import pathlib
import sys
from typing import TYPE_CHECKING

from fuzzfarm.harness.instrumentation import code_cache
from fuzzfarm.harness.protocol import last_input
from fuzzfarm.harness.protocol.spec import Spec
from fuzzfarm.harness.sandbox import attempts, policy

if TYPE_CHECKING:
    from fuzzfarm.harness.sandbox.process import Sandbox

_sandbox: Sandbox | None = None


def begin_loading(spec: Spec, *writable: str) -> None:
    """Confine this process before it imports the code under test, unless it is already confined.

    `writable` lists additional paths that the child itself has to write to.
    """
    global _sandbox  # noqa: PLW0603 - see the module's docstring
    if not spec.sandbox:
        return
    if _sandbox is None:
        from fuzzfarm.harness.sandbox.process import Sandbox

        rules = policy.from_json(spec.sandbox)
        restricted = "/" not in rules.write
        # Otherwise Hypothesis would keep its examples in the scratch folder.
        if restricted and rules.loads_in_start:
            os.environ.setdefault("HYPOTHESIS_STORAGE_DIRECTORY", f"{rules.start}/.hypothesis")
        caches = _redirect_bytecode() if restricted else []
        own = filter(None, (spec.folder, spec.corpus, *spec.writable, *writable, *caches))
        _sandbox = Sandbox(rules, own)
    _announce(_sandbox, spec, None)


def begin_executing(spec: Spec, folder: pathlib.Path) -> None:
    """Give this process its own scratch and temporary folders in the sandbox.

    `folder` is where the process records its current input.
    """
    if _sandbox is not None:
        _sandbox.begin_worker()
        _announce(_sandbox, spec, folder)


def clean_up_after(pid: int) -> None:
    """Remove the scratch and temporary folders of a fork that has ended."""
    if _sandbox is not None:
        _sandbox.end_worker(pid)


def blocked_attempt(error: BaseException) -> str | None:
    """Return a line that describes the blocked operation that caused this error, or None.

    Such an error is not a bug of the subject, and must not be reported as a crash.
    """
    return None if _sandbox is None else _sandbox.explain(error)


def original(path: str) -> str:
    """Return the real path that a path in the sandbox's scratch folder stands for."""
    return path if _sandbox is None else _sandbox.original(path)


def _announce(sandbox: Sandbox, spec: Spec, folder: pathlib.Path | None) -> None:
    """Let the guard and the supervisor attribute blocked attempts to this job and its input."""
    sandbox.job = spec.job.partition("#")[0]
    sandbox.current_input = lambda: None if folder is None else last_input.read(folder)
    if not sandbox.policy.network:
        attempts.announce_worker(sandbox.base, sandbox.job, str(folder or ""))


def _redirect_bytecode() -> list[str]:
    """Cache bytecode in the farm's folder instead of next to the sources.

    Return a list with that folder, or an empty list if there is none.
    """
    folder = code_cache.folder()
    if folder is None:
        sys.dont_write_bytecode = True
        return []
    if sys.pycache_prefix is None:
        code_cache.keep(always=True)
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError:  # PYTHONPYCACHEPREFIX names a folder that cannot be made
        return []
    return [str(folder)]
