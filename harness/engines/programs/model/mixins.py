"""Finds the classes that work only in combination with another.

Such a class uses attributes that it does not have. So does a class with a misspelled attribute,
which is a bug. A mixin therefore also needs subclasses that supply one of the attributes, or has to
call itself a mixin.
"""

from __future__ import annotations

import functools
import itertools
import re
import types
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.programs.model.extension_points import functions_in
from fuzzfarm.harness.engines.programs.model.knowledge import MIXIN, Knowledge
from fuzzfarm.harness.engines.programs.model.shared_state import instructions
from fuzzfarm.targets.frontends.pyfunction.programs.api import Api, Member
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, Program

_MIXIN: Final = re.compile(r"(?i)mix-?in(?!g)")


class _Uses(NamedTuple):
    """The attributes that the methods in the body of one class use."""

    read: set[str]
    written: set[str]
    """Those that are assigned, or named in a text as for `hasattr` and `setattr`."""
    passed_on: set[str]
    """The methods that call their namesake through `super`."""


def leave_out(knowledge: Knowledge, tested: Iterable[Program]) -> None:
    """Never use a package's mixins alone, unless its tests do. Subclasses keep the methods."""
    names = {step.name for program in tested for step in program.steps if step.kind == CALL}
    for member in [*knowledge.api.members.values()]:
        with knowledge.inspecting(member.name):
            if member.name not in names and isinstance(member.function, type):
                for name in _unusable(member, knowledge.api):
                    knowledge.leave_out(name, MIXIN)


def _unusable(constructor: Member, api: Api) -> Iterator[str]:
    """Yield the name of a class if it is a mixin, and those of its methods that no class gets."""
    kind = constructor.function
    if not _is_mixin(kind, api):
        return
    yield constructor.name
    if not _subclasses(kind, api):
        for method in api.of_class(kind):
            is_static = isinstance(vars(method.definer)[method.attribute], staticmethod)
            if method.definer is kind and not is_static:
                yield method.name


def _is_mixin(kind: type, api: Api) -> bool:
    subclasses = _subclasses(kind, api)
    bases = kind.__mro__[:-1]
    summary = str(kind.__doc__).strip().partition("\n")[0]
    is_declared = bool(_MIXIN.search(f"{kind.__name__} {summary}"))
    has_constructor = any({"__init__", "__new__"} & vars(base).keys() for base in bases)
    is_combined = all(len(subclass.__bases__) > 1 for subclass in subclasses)
    is_suspect = is_declared or (subclasses and (is_combined or not has_constructor))
    if not is_suspect or any("__getattr__" in vars(base) for base in bases):
        return False
    missing = _missing(kind, api)
    if is_declared:
        # A class may work with its placeholders, so only a subclass can replace it in the search.
        return bool(missing or (subclasses and _placeholders(kind)))
    return bool(missing) and all(_supplies(subclass, missing, api) for subclass in subclasses)


def _subclasses(kind: type, api: Api) -> list[type]:
    return [*filter(api.is_own, type.__subclasses__(kind))]


def _supplies(subclass: type, names: set[str], api: Api) -> bool:
    """Return whether a class, or one that is derived from it, has any of these attributes."""
    if names - _missing(subclass, api):
        return True
    return any(_supplies(other, names, api) for other in _subclasses(subclass, api))


def _missing(kind: type, api: Api) -> set[str]:
    """Return the attributes that the package's methods of a class use, and that it lacks."""
    read = set[str]()
    present = set[str]()
    missing = set[str]()
    for base in reversed(kind.__mro__):
        uses = _uses(base)
        if api.is_own(base):
            read |= uses.read
            missing |= uses.passed_on - present
        present.update(vars(base), uses.written)
    return missing | (read - present)


def _placeholders(kind: type) -> set[str]:
    """Return the attributes that a class reads, and only declares as in `model = None`."""
    empty = {name for name, value in vars(kind).items() if value is None or value is NotImplemented}
    return (empty & _uses(kind).read) - _uses(kind).written


@functools.cache
def _uses(kind: type) -> _Uses:
    uses = _Uses(set(), set(), set())
    for function in functions_in(kind):
        _add_uses(function.__code__, uses)
    return uses


def _add_uses(code: types.CodeType, uses: _Uses) -> None:
    if "super" in code.co_names and code.co_name in code.co_names:
        uses.passed_on.add(code.co_name)
    steps = instructions(code)
    for index, (step, after) in enumerate(itertools.pairwise(steps)):
        if step.opname in ("STORE_ATTR", "LOAD_CONST") and type(step.argval) is str:
            uses.written.add(step.argval)
        if not (code.co_argcount and ("LOAD_FAST" in step.opname or step.opname == "LOAD_DEREF")):
            continue
        # Since Python 3.13, one instruction may load two variables.
        variable = step.argval[-1] if type(step.argval) is tuple else step.argval
        if variable != code.co_varnames[0]:
            continue
        if after.opname in ("LOAD_ATTR", "LOAD_METHOD") and not hasattr(type, after.argval):
            uses.read.add(after.argval)
        elif after.opname == "GET_ITER":
            uses.read.add("__iter__")
        elif steps[index - 1].argval == "len" and after.opname in ("PRECALL", "CALL"):
            uses.read.add("__len__")
