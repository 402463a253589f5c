"""Finds the reasons for which a property need not hold for a program."""

from __future__ import annotations

from fuzzfarm.harness.engines.programs.model.causes import features_of
from fuzzfarm.harness.engines.programs.model.learning import Learned
from fuzzfarm.harness.engines.programs.rules import (
    Reason,
    Rule,
)
from fuzzfarm.targets.frontends.pyfunction import rejections
from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    Program,
    Property,
    Step,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import Runner


def of_property(program: Program, learned: Learned) -> Reason | None:
    """Return the doubt that follows from the calls for which the property has held."""
    if learned.doubt:
        return learned.doubt.reason()
    new = [feature for feature in features_of(program) if feature not in learned.features]
    if _is_model(learned.candidate.prop):  # only an option may change the rules of a container
        if _has_two_spellings(program):  # many containers ignore the case of their keys
            return Rule.NEW_USE.reason(name=properties.short(program.steps[-1].name))
        new = [feature for feature in new if feature.keyword]
    elif learned.candidate.is_protocol:  # it holds in any state of a properly made object
        makers = {step.key for step in program.steps if step.kind == CALL}
        new = [feature for feature in new if not feature.keyword and feature.call in makers]
    if new:
        return Rule.NEW_USE.reason(name=properties.short(new[0].call))
    return None


def of_restriction(prop: Property, step: Step, runner: Runner) -> Reason | None:
    """Return a doubt if a container has just rejected on purpose what the standard one takes."""
    # Python's own complaint about a call means that the signatures differ.
    is_meant = runner.rejection is not None and runner.rejection.rule != rejections.NATIVE
    is_lookup = isinstance(runner.error, LookupError) or step.attribute in ("remove", "index")
    if _is_model(prop) and is_meant and not is_lookup:
        return Rule.RESTRICTED.reason(name=step.attribute)
    return None


def _has_two_spellings(program: Program) -> bool:
    texts = {value for _, value in program.values() if type(value) is str}
    return len({text.casefold() for text in texts}) < len(texts)


def _is_model(prop: Property) -> bool:
    return prop.kind in (properties.CONTENTS, properties.RESULT)
