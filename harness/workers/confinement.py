"""Confines a child process in the sandbox, and recognizes the failures that the sandbox causes.

Confinement applies to the whole process, so its state is kept in this module.
"""

from __future__ import annotations

import json
import os
import pathlib
import re
import sys
from collections.abc import Callable
from typing import TYPE_CHECKING

from fuzzfarm.harness.sandbox import attempts, policy
from fuzzfarm.harness.workers import servers
from fuzzfarm.harness.workers.instrumentation import code_cache
from fuzzfarm.harness.workers.protocol import last_input
from fuzzfarm.harness.workers.protocol.messages import Refused
from fuzzfarm.harness.workers.protocol.spec import Spec
from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.support.processes import threads
from fuzzfarm.targets.toolkit import blocked_calls

if TYPE_CHECKING:
    from fuzzfarm.harness.sandbox.process import Sandbox

_DENIED = re.compile(r"(?i)CalledProcessError|permission denied|read-?only (file|database)")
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
        own = (spec.folder, spec.corpus, spec.comparison, *spec.writable, *writable, *caches)
        _sandbox = Sandbox(rules, [*filter(None, own)])
        blocked_calls.observer = _sandbox
    _announce(_sandbox, spec, None)


def begin_executing(spec: Spec, folder: pathlib.Path) -> None:
    """Give this process its own scratch and temporary folders in the sandbox.

    `folder` is where the process records its current input.
    """
    if _sandbox is not None:
        _sandbox.begin_worker()
        _announce(_sandbox, spec, folder)


def require_isolation() -> None:
    """Raise MissingError if the code under test must be isolated, and cannot be."""
    if _sandbox is not None:
        _sandbox.require_isolation()


def run_driver(function: Callable[[], int]) -> int:
    """Call a function that runs the code under test only in other programs, and return its result.

    The checks in Python cannot confine those, and cost several times as much as writing a file.
    """
    return function() if _sandbox is None else _sandbox.run_unwatched(function)


def can_fork() -> bool:
    """Return whether forks of this process would lack no thread, and share no database."""
    if not servers.can_fork():
        return False
    return threads.is_single_threaded() and (_sandbox is None or _sandbox.copies.can_fork())


def forget_writes() -> None:
    """Remove what the code under test has written, before this process starts anew with `exec`."""
    if _sandbox is not None:
        _sandbox.end_worker(os.getpid())


def clean_up_after(pid: int) -> None:
    """Remove the scratch and temporary folders of a fork that has ended."""
    if _sandbox is not None:
        _sandbox.end_worker(pid)


def on_block(listener: Callable[[], None]) -> None:
    """Call `listener` from now on, just before an attempt is blocked."""
    if _sandbox is not None:
        _sandbox.on_block = listener


def also_on_block(listener: Callable[[], None]) -> None:
    """Call `listener`, too, whenever the guard blocks an attempt."""
    if _sandbox is not None:
        first = _sandbox.on_block

        def both() -> None:
            listener()
            first()

        _sandbox.on_block = both


def blocks() -> int:
    """Return the number of attempts that the guard in this process has blocked."""
    return 0 if _sandbox is None else _sandbox.blocks


def forbid_programs(*, is_named: bool = False) -> None:
    """Block the start of any program from now on, if this process is isolated.

    A function or class that `is_named` by the user may start programs, which inherit the sandbox,
    unless it has the option `--isolated`.
    """
    if _sandbox is not None and (not is_named or _sandbox.policy.has_isolating_option):
        _sandbox.forbid_programs()


def blocked_attempt(error: BaseException) -> str | None:
    """Return a line that describes the blocked operation that caused this error, or None.

    Such an error is not a bug of the subject, and must not be reported as a crash.
    """
    return None if _sandbox is None else _sandbox.cause_of(error)


def only_follows_block(error: BaseException) -> bool:
    """Return whether an error that has a `blocked_attempt` may as well be a bug of the subject."""
    return _sandbox is not None and not _sandbox.is_shown_in(error)


def blocked_server() -> str | None:
    """Return a line about a server that was denied to the running input, or None.

    A pass is then no evidence of a fix, because the bug may need the server's data.
    """
    return None if _sandbox is None else _sandbox.blocked_server()


def refusal(error: FarmError, hint: str = "") -> Refused:
    """Return the message for a check that cannot continue, and name a server that it lacked."""
    if attempts.BLOCKED not in str(error) and (blocked := blocked_server()):
        return Refused(f"{error}, perhaps because {blocked}", MissingError.exit_code)
    return Refused(f"{error}{hint}", error.exit_code)


def explained(error: Exception) -> str:
    """Return the message of a failed import, and name the sandbox if that may be the cause."""
    text = str(error)
    if _sandbox is None or not _sandbox.redirects or attempts.BLOCKED in text:
        return text
    if blocked := _sandbox.cause_of(error):
        return f"{text}; {blocked}"
    advice = f"if the sandbox blocked a write, allow the file under [{attempts.TABLE}]"
    return f"{text}; {advice}" if _DENIED.search(text) else text


def original(path: str) -> str:
    """Return the real path that a path in the sandbox's scratch folder stands for."""
    return path if _sandbox is None else _sandbox.original(path)


def is_chosen(path: str, data: bytes | None, rules: policy.Policy) -> bool:
    """Return whether the input `data` seems to have chosen a path that is about to be written."""
    from fuzzfarm.harness.workers.injection import callers, evidence, paths  # few processes write

    if not data:
        return False
    known = f"{rules.start}/{pathlib.Path.cwd()}"
    return paths.is_chosen(path, evidence.InjectionEvidence([data], callers.tested_frames()), known)


def _announce(sandbox: Sandbox, spec: Spec, folder: pathlib.Path | None) -> None:
    """Let the guard and the supervisor attribute blocked attempts to this job and its input."""
    sandbox.job = spec.job.partition("#")[0]
    sandbox.folder = folder
    sandbox.current_input = lambda: None if folder is None else last_input.read(folder)
    sandbox.copies.is_chosen = lambda path: is_chosen(path, sandbox.current_input(), sandbox.policy)
    if sandbox.redirects:
        os.environ[policy.SERVER_VARIABLE] = json.dumps([spec.sandbox, str(folder or "")])
        os.environ["FUZZ_SERVER_SITE"] = str(pathlib.Path(policy.__file__).with_name("server_site"))
    if not sandbox.policy.network:
        attempts.announce_worker(sandbox.base, sandbox.job, str(folder or ""))


def _redirect_bytecode() -> list[str]:
    """Cache bytecode in the farm's folder instead of next to the sources.

    Return the folders of the code cache, of which there may be none.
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
    return [*dict.fromkeys(map(str, (folder, code_cache.portable_folder())))]
