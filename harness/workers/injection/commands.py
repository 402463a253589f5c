"""Examines the calls that start a program or a shell."""

from __future__ import annotations

import os
from collections.abc import Callable
from types import FrameType
from typing import Any, Final

from fuzzfarm.harness.workers.injection import canaries, shell_syntax
from fuzzfarm.harness.workers.injection.evidence import InjectionEvidence
from fuzzfarm.harness.workers.injection.shell_syntax import Script
from fuzzfarm.harness.workers.injection.sinks import DangerousCall

_PROOF: Final = ("command injection", "the input chooses a program to run")


def _system(evidence: InjectionEvidence, _caller: FrameType, command: Any) -> DangerousCall:
    line = os.fsdecode(command)
    return _examined(evidence, line, shell_syntax.of_line(line))


def _popen(
    evidence: InjectionEvidence, caller: FrameType, program: Any, words: Any, *_rest: Any
) -> DangerousCall:
    # With `executable`, the shell may have any name.
    if caller.f_code.co_name == "_execute_child" and caller.f_locals.get("shell"):
        return _system(evidence, caller, words[2])
    return _execute(evidence, caller, program, words)


def _execute(
    evidence: InjectionEvidence, _caller: FrameType, program: Any, words: Any, *_rest: Any
) -> DangerousCall:
    arguments = [os.fsdecode(word) for word in (program, *words[1:])]
    return _examined(evidence, " ".join(arguments), shell_syntax.of_arguments(arguments))


def _fork(evidence: InjectionEvidence, caller: FrameType) -> DangerousCall | None:
    """Examine `os.spawnv` and its variants before they fork, because a fork cannot report."""
    if caller.f_code.co_name != "_spawnvef":
        return None
    return _execute(evidence, caller, caller.f_locals["file"], caller.f_locals["args"])


def _examined(evidence: InjectionEvidence, text: str, script: Script) -> DangerousCall:
    names = [program.rpartition("/")[2] for program in script.programs]
    if script.is_complete and canaries.NAME in map(str.lower, names):
        return DangerousCall(text, canaries.SHELL, _PROOF)
    is_suspect = any(len(name) > 1 and evidence.is_foreign_word(name) for name in names) or any(
        len(start := evidence.start_in_input(rest)) > 1 and evidence.is_foreign(start)
        for rest in script.operators
    )
    return DangerousCall(text, canaries.SHELL, is_suspect=is_suspect)


EVENTS: Final[dict[str, Callable[..., DangerousCall | None]]] = {
    "os.system": _system,
    "subprocess.Popen": _popen,
    "os.exec": _execute,
    "os.posix_spawn": _execute,
    "os.fork": _fork,
    "pty.spawn": lambda evidence, caller, words: _execute(evidence, caller, words[0], words),
}
