"""Recognizes the callables that configure a package or start a program, which a search avoids."""

from __future__ import annotations

import dis
import inspect
import itertools
import pathlib
import re
import sys
from typing import Final

from fuzzfarm.harness.instrumentation.variants import plain_code
from fuzzfarm.targets.frontends.pyfunction.programs.api import Member
from fuzzfarm.targets.support.inventory.roles import names_program
from fuzzfarm.targets.support.inventory.signs import Signs

# Methods called on a shared object would change the results of all later programs.
_SHARED: Final = re.compile(r"(get_)?((default|global|shared)_)?(instance|singleton)$")
_SETTING: Final = re.compile(
    r"(set|(de)?activate|(un|de)?register|(un)?install|enable|disable|configure|reset|clear|"
    r"(monkey_?|un)?patch|init|setup|use|add|remove|seed)(_|$)"
)


def changes_globals(member: Member) -> bool:
    """Return whether a function seems to configure its package, which would affect other calls."""
    code = getattr(inspect.unwrap(member.function), "__code__", None)
    if code is None or isinstance(member.function, type):
        return False
    name = member.name.rpartition(":")[2].rpartition(".")[2]
    if not _SETTING.match(name):
        return bool(_SHARED.match(name))
    steps = [*dis.get_instructions(plain_code(code))]
    results = [step for step, after in itertools.pairwise(steps) if after.opname == "RETURN_VALUE"]
    returns_nothing = all(step.opname == "LOAD_CONST" and step.argval is None for step in results)
    is_global = any(step.opname == "STORE_GLOBAL" for step in steps) or "activate" in member.name
    uses_class = inspect.ismethod(member.function) or "." not in member.name.rpartition(":")[2]
    return is_global or (returns_nothing and uses_class)


def is_command(member: Member) -> bool:
    """Return whether a callable is a `main`, or lies in the entry point of a program."""
    module, _, qualname = member.name.partition(":")
    if qualname.rpartition(".")[2] == "main":
        return True
    file = getattr(sys.modules.get(module), "__file__", None)
    if not (file and any(map(names_program, module.split(".")[1:]))):
        return False
    return Signs(pathlib.Path(file), module).parses_arguments
