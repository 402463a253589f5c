"""Recognizes the callables that configure a package or start a program, which a search avoids.

A name only raises the suspicion. A function whose code reaches nothing but its arguments is called.
"""

from __future__ import annotations

import dis
import functools
import inspect
import itertools
import pathlib
import re
import sys
import threading
from typing import Final

from fuzzfarm.harness.engines.programs.model.shared_state import is_self_contained
from fuzzfarm.harness.workers.instrumentation.variants import plain_code
from fuzzfarm.targets.frontends.pyfunction.programs.api import Member
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, METHOD
from fuzzfarm.targets.support import signatures
from fuzzfarm.targets.support.inventory.roles import names_program
from fuzzfarm.targets.support.inventory.signs import Signs

# Methods called on a shared object would change the results of all later programs.
_SHARED: Final = re.compile(r"(get_)?((default|global|shared)_)?(instance|singleton)$")
_SETTING: Final = re.compile(
    r"(set|(de)?activate|(un|de)?register|(un)?install|enable|disable|configure|reset|clear|"
    r"(monkey_?|un)?patch|init|setup|use|add|remove|seed)(_|$)"
)
_LOCKS: Final = (type(threading.Lock()), threading.Semaphore)


def keeps_lock(member: Member) -> bool:
    """Return whether a function acquires something that it does not release."""
    names = getattr(getattr(member.function, "__code__", None), "co_names", ())
    return "acquire" in names and "release" not in names


def changes_globals(member: Member) -> bool:
    """Return whether a function seems to configure its package, which would affect other calls."""
    code = getattr(inspect.unwrap(member.function), "__code__", None)
    if code is None or isinstance(member.function, type):
        return False
    if keeps_lock(member):
        spaces = (getattr(member.function, "__globals__", {}), vars(member.definer or object))
        if any(isinstance(space.get(name), _LOCKS) for space in spaces for name in code.co_names):
            return True
    is_shared = _SHARED.match(member.attribute)
    if not (is_shared or _SETTING.match(member.attribute)) or is_self_contained(member.function):
        return False
    if is_shared:
        return True
    steps = [*dis.get_instructions(plain_code(code))]
    results = [step for step, after in itertools.pairwise(steps) if after.opname == "RETURN_VALUE"]
    returns_nothing = all(step.opname == "LOAD_CONST" and step.argval is None for step in results)
    is_global = any(step.opname == "STORE_GLOBAL" for step in steps) or "activate" in member.name
    uses_class = inspect.ismethod(member.function) or "." not in member.name.rpartition(":")[2]
    return is_global or (returns_nothing and uses_class)


def is_command(member: Member) -> bool:
    """Return whether a callable is a `main`, or lies in the entry point of a program."""
    if member.attribute == "main" and member.kind in (CALL, METHOD) and not _is_plain(member):
        return True
    module = member.name.partition(":")[0]
    return _is_entry_point(module, getattr(sys.modules.get(module), "__file__", None))


def _is_plain(member: Member) -> bool:
    """Return whether a function only computes with its arguments, which are no command line."""
    if member.kind != CALL or not is_self_contained(member.function):
        return False
    parameters = signatures.signature(member.function).parameters
    return bool(parameters) and not any(name.startswith("arg") for name in parameters)


@functools.cache
def _is_entry_point(module: str, file: str | None) -> bool:
    if not (file and any(map(names_program, module.split(".")[1:]))):
        return False
    return Signs(pathlib.Path(file), module).parses_arguments
