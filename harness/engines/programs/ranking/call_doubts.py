"""Finds the calls that a package's users may not be meant to make."""

from __future__ import annotations

import inspect
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.programs.model.knowledge import Knowledge, KnownCallable, KnownProgram
from fuzzfarm.harness.engines.programs.model.sites import model_of
from fuzzfarm.harness.engines.programs.rules import Reason, Rule
from fuzzfarm.targets.frontends.pyfunction.programs.program import CALL, METHOD, SET, Step

WELL_TESTED: Final = 50
"""The number of recorded calls from which on it means something that a callable has none."""
_EVERYWHERE: Final = ("__repr__", "__str__", "__eq__", "__ne__", "__len__", "__iter__", "__bool__")
"""The special methods that any code may call on any object."""


def of_callable(known: KnownCallable, knowledge: Knowledge, *, is_offered: bool) -> Reason | None:
    """Return the doubt about a callable. With `is_offered`, it needs no documentation."""
    member, is_tested = known.member, known.signature.is_tested
    qualname = member.name.partition(":")[2]
    if member.kind == SET and not is_tested:
        return Rule.UNTESTED_OPERATION.reason(name=f"an assignment to {qualname}")
    if qualname.endswith("__"):
        if is_tested or qualname.endswith(_EVERYWHERE) or model_of(member.owner or object):
            return None
        return Rule.UNTESTED_OPERATION.reason(name=qualname)
    if member.function is None or is_offered:
        return None
    if (
        _is_internal(known, knowledge)
        or _is_helper(known, knowledge)
        or _is_unused(known, knowledge)
    ):
        return Rule.NOT_OFFERED.reason(name=qualname)
    return None


def _has_docstring(known: KnownCallable) -> bool:
    return bool(inspect.getdoc(known.member.function))


def _is_internal(known: KnownCallable, knowledge: Knowledge) -> bool:
    """Return whether the package neither exports nor documents a callable."""
    member, is_tested = known.member, known.signature.is_tested
    module, _, qualname = member.name.partition(":")
    if member.is_exported or {module, qualname.partition(".")[0]} & knowledge.documented:
        return False
    if knowledge.documented:  # a manual need not name the classes of the objects that users get
        return not (_has_docstring(known) and is_tested and member.owner is not None)
    return not (_has_docstring(known) or is_tested)


def _is_helper(known: KnownCallable, knowledge: Knowledge) -> bool:
    """Return whether a method is undocumented, unlike over a third of the others of its class."""
    member = known.member
    if member.kind != METHOD or member.owner is None or model_of(member.owner):
        return False
    is_in_manual = member.name.rpartition(".")[2] in knowledge.documented
    if not knowledge.documented or is_in_manual or _has_docstring(known):
        return False
    others = (other.member for other in knowledge.of_class(member.owner))
    described = [bool(other.function.__doc__) for other in others if other.kind == METHOD]
    return 3 * sum(described) > len(described)


def _is_unused(known: KnownCallable, knowledge: Knowledge) -> bool:
    """Return whether a well-tested package never calls something that it does not advertise."""
    if known.signature.is_tested or knowledge.recorded < WELL_TESTED:
        return False
    # A class without required arguments is often a base class.
    is_bare_class = isinstance(known.member.function, type) and not known.signature.required
    return is_bare_class or not (_has_docstring(known) and known.member.is_exported)


def of_bare_calls(sample: KnownProgram, knowledge: Knowledge) -> Iterator[Reason]:
    """Yield a doubt about each function that is called without the arguments which it may need."""
    *earlier, last = sample.program.steps
    for step in filter(_is_bare, earlier):
        tested = [recorded.program.steps[-1] for recorded in knowledge.of(step).recorded]
        if tested and not any(map(_is_bare, tested)):
            yield Rule.OTHER_ARGUMENTS.reason(name=step.attribute)
    if last.kind == CALL and not sample.has_finished:
        places = knowledge.places(sample, len(earlier))
        if all(place.value is place.site.default for place in places):
            yield Rule.OTHER_ARGUMENTS.reason(name=last.attribute)


def _is_bare(step: Step) -> bool:
    return step.kind == CALL and not (step.arguments or step.keywords)
