"""Reads from a function's code whether it can reach any state that outlives its call."""

from __future__ import annotations

import dis
import enum
import itertools
import re
import types
from typing import Final

from fuzzfarm.harness.workers.instrumentation.variants import plain_code

MOST_FUNCTIONS: Final = 30
"""The number of called functions that are followed."""
_CONSTANTS: Final = (types.NoneType, int, float, str, bytes, frozenset, re.Pattern, enum.Enum)
_STATELESS_MODULES: Final = ("bisect", "heapq", "itertools", "json", "math", "re", "string")
_REACHING_BUILTINS: Final = ("__import__", "delattr", "eval", "exec", "globals", "setattr", "vars")
_READING_METHODS: Final = ("get", "items", "keys", "values", "index", "count", "copy")


def is_self_contained(function: object) -> bool:
    """Return whether a function and those that it calls use only arguments and constants."""
    functions = [function]
    for current in functions:
        if type(current) is not types.FunctionType or current.__closure__ or vars(current):
            return False
        defaults = (*(current.__defaults__ or ()), *(current.__kwdefaults__ or {}).values())
        if len(functions) > MOST_FUNCTIONS or not _is_constant(defaults):
            return False
        for step, after in itertools.pairwise(instructions(current.__code__)):
            if step.opname in ("STORE_GLOBAL", "DELETE_GLOBAL", "IMPORT_NAME"):
                return False
            if step.opname != "LOAD_GLOBAL":
                continue
            value = current.__globals__.get(step.argval)
            if step.argval in _REACHING_BUILTINS or not _is_harmless(value, after):
                return False
            if type(value) is types.FunctionType and value not in functions:
                functions.append(value)
    return True


def instructions(code: types.CodeType) -> list[dis.Instruction]:
    """Return the instructions of a function and of those within it."""
    code = plain_code(code)
    found = [step for step in dis.get_instructions(code) if step.opname != "EXTENDED_ARG"]
    for constant in code.co_consts:
        if type(constant) is types.CodeType:
            found += instructions(constant)
    return found


def _is_harmless(value: object, use: dis.Instruction) -> bool:
    """Return whether a global stays as it is, given the instruction after the one that loads it."""
    if type(value) is types.ModuleType:
        return value.__name__ in _STATELESS_MODULES and use.opname != "STORE_ATTR"
    is_attribute = use.opname.endswith(("_ATTR", "_METHOD"))
    if type(value) is types.FunctionType:
        return not is_attribute
    if type(value) is type:  # only `__new__` could return a shared object
        return not (is_attribute or isinstance(value.__new__, types.FunctionType))
    if type(value) is dict:
        value = [*value.values()]
    if type(value) is list or type(value) is set:
        is_read = use.opname == "CONTAINS_OP" or (is_attribute and use.argval in _READING_METHODS)
        return is_read and bool(value) and _is_constant(tuple(value))
    return _is_constant(value)


def _is_constant(value: object) -> bool:
    if type(value) is tuple:
        return all(map(_is_constant, value))
    return issubclass(type(value), _CONSTANTS)
