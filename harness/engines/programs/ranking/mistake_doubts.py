"""Finds the reasons for which a TypeError or an AttributeError may be the caller's fault."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.harness.engines.programs.model.causes import features_of
from fuzzfarm.harness.engines.programs.model.knowledge import Place
from fuzzfarm.harness.engines.programs.ranking.failed import DEEP, FailedStep
from fuzzfarm.harness.engines.programs.ranking.value_doubts import about
from fuzzfarm.harness.engines.programs.rules import Reason, Rule
from fuzzfarm.targets.frontends.pyfunction.programs.program import Program, Step, tag_of

_MISCALLED: Final = re.compile(r"required \S+ argument|expected at most|takes .* argument")
_KEYWORD: Final = re.compile(r"multiple values|given by name|unexpected keyword argument '(\w*)'")
_MIXED: Final = re.compile(r"not supported between|unsupported operand|can only concatenate")


def of_mistake(failed: FailedStep) -> Iterator[Reason]:
    """Yield the doubts about a call that has raised one of `MISTAKES`."""
    if _is_miscalled(failed) or _lacks_usual_keyword(failed):
        yield Rule.OTHER_ARGUMENTS.reason(name=failed.step.attribute)
    words = set(re.findall(r"\w+", failed.message))
    blamed = [place for place in failed.places if place.kind.__name__ in words]
    kinds, steps = {place.kind for place in blamed}, {place.path[0] for place in blamed}
    if _MIXED.search(failed.message) and len(kinds) > 1 and len(steps) > 1:
        yield about(Rule.MIXED_TYPES, blamed[-1])
    for place in blamed:
        if _is_one_of_several_types(place, failed.depth):
            yield about(Rule.MIXED_TYPES, place)
        elif _is_new_for_callable(place, failed):
            yield about(Rule.NEW_TYPE, place)
    for place in failed.places:
        if place.site.is_unknown:
            yield about(Rule.UNKNOWN_TYPE, place)
    if _lacks_attribute(failed) or _follows_new_option(failed):
        yield Rule.OTHER_STATE.reason()


def _is_miscalled(failed: FailedStep) -> bool:
    """Return whether the call has passed its arguments on to a function that takes others."""
    signature = failed.known.signature
    is_passed_on = signature.rest or not signature.is_tested or failed.depth < DEEP
    if is_passed_on and _MISCALLED.search(failed.message):
        return True
    keyword = _KEYWORD.search(failed.message)
    if keyword is None:
        return False
    return keyword[1] is None or any(place.value == keyword[1] for place in failed.places)


def _tested_steps(failed: FailedStep) -> list[Step]:
    return [sample.program.steps[-1] for sample in failed.known.recorded]


def _lacks_usual_keyword(failed: FailedStep) -> bool:
    """Return whether None has caused the error, and the tests always add another keyword."""
    if "NoneType" not in failed.message:
        return False
    given = set(failed.step.keywords)
    for name in given:
        tested = [set(step.keywords) for step in _tested_steps(failed) if name in step.keywords]
        if tested and set.intersection(*tested) - given:
            return True
    return False


def _is_one_of_several_types(place: Place, depth: int) -> bool:
    """Return whether a parameter takes several types, of which not all need suit every call."""
    _, value, kind, site = place
    if value is None and site.default is not None:
        return True
    if site.members == [kind] or (kind in (str, bytes) and kind in site.members):
        return False
    if len(site.members) > 1 and value is not None:
        return True
    is_in_document = site.is_open and site.parent is not None and depth >= DEEP
    if is_in_document:
        return kind not in site.kinds
    return site.is_open or len(site.kinds) > 1


def _is_new_for_callable(place: Place, failed: FailedStep) -> bool:
    """Return whether only the tests of a related class pass an argument of this type."""
    tested = _tested_steps(failed)
    is_argument = place.path[:-1] == (len(failed.program.steps) - 1,)
    if not (tested and is_argument) or place.site.members == [place.kind]:
        return False
    forms = {(type(value), tag_of(value)) for step in tested for _, value in step.slots()}
    return (type(place.value), tag_of(place.value)) not in forms


def _lacks_attribute(failed: FailedStep) -> bool:
    """Return whether a method seems to need an attribute that another method sets."""
    owner = failed.known.member.owner
    if owner is None or not isinstance(failed.error, AttributeError):
        return False
    return not failed.known.recorded or (isinstance(failed.error.obj, owner) and failed.depth <= 1)


def _follows_new_option(failed: FailedStep) -> bool:
    """Return whether the tests make the call, but never on an object with these options."""
    tested = {
        feature for sample in failed.known.recorded for feature in features_of(sample.program)
    }
    earlier = features_of(Program(failed.program.steps[:-1]))
    return bool(tested) and any(feature.keyword and feature not in tested for feature in earlier)
