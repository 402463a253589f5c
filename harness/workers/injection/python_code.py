"""Examines the calls that compile and run Python code."""

from __future__ import annotations

import dis
from collections.abc import Callable, Iterator
from types import CodeType, FrameType
from typing import Any, Final

from fuzzfarm.harness.workers.injection import canaries
from fuzzfarm.harness.workers.injection.evidence import InjectionEvidence
from fuzzfarm.harness.workers.injection.sinks import DangerousCall

_PROOF: Final = ("code injection", "eval or exec runs code from the input")
_HARMFUL: Final = frozenset(
    (
        "__import__", "__builtins__", "__globals__", "__subclasses__", "eval", "exec", "open",
        "breakpoint", "exit", "quit", "input", "help", "os", "subprocess", "shutil", "sys",
        "pathlib", "Path", "io", "socket", "ctypes", "importlib", "builtins", "system",
    )
)  # fmt: skip
"""The names through which code from the input could affect more than its own result."""
_PREPARING: Final = frozenset(("PUSH_NULL", "PRECALL", "EXTENDED_ARG", "NOP"))
_ATTRIBUTES: Final = frozenset(("LOAD_ATTR", "LOAD_METHOD"))


def _compile(
    _evidence: InjectionEvidence, caller: FrameType, source: Any, _file: Any
) -> DangerousCall | None:
    """Return a sink to steer towards. Most inputs do not compile, and so never reach `exec`."""
    is_literal = caller.f_back is not None and caller.f_back.f_code.co_name == "literal_eval"
    if is_literal or not isinstance(source, str | bytes):
        return None
    return DangerousCall(source, canaries.CODE)


def _run(evidence: InjectionEvidence, _caller: FrameType, code: Any) -> DangerousCall | None:
    if not isinstance(code, CodeType):
        return None
    for one in _nested(code):
        if canaries.NAME in one.co_names and (call := _canary_call(one, evidence)):
            return DangerousCall(call, (), _PROOF)
    for one in _nested(code):
        harmful = (f"{name}{end}" for name in _HARMFUL.intersection(one.co_names) for end in "(.[")
        if any(map(evidence.in_input, (*harmful, *_imports(one, evidence)))):
            return DangerousCall("", (), is_suspect=True)
    return None


def _nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _nested(constant)


def _canary_call(code: CodeType, evidence: InjectionEvidence) -> str:
    """Return the call of the canary in the code, or "" if the canary is only mentioned."""
    steps = [it for it in dis.get_instructions(code) if it.opname not in _PREPARING]
    for load, *calls in zip(steps, steps[1:], steps[2:], strict=False):
        if load.argval != canaries.NAME or any(it.opname != "CALL" or it.arg for it in calls):
            continue
        if load.opname in _ATTRIBUTES:
            return f"….{canaries.CALL}"
        # Code that replaces the built-in names can be escaped only through attributes.
        if "__builtins__" not in evidence.constants:
            return canaries.CALL
    return ""


def _imports(code: CodeType, evidence: InjectionEvidence) -> list[str]:
    """Return the start of each import statement in the code, if the input may contain one."""
    if not evidence.in_input("import "):
        return []
    modules = [it.argval for it in dis.get_instructions(code) if it.opname == "IMPORT_NAME"]
    return [text for name in modules for text in (f"import {name}", f"from {name} ")]


EVENTS: Final[dict[str, Callable[..., DangerousCall | None]]] = {"compile": _compile, "exec": _run}
