"""Draws the arguments of the check `typed` from Hypothesis strategies."""

from __future__ import annotations

import functools
from typing import Any, Final

from hypothesis import reject
from hypothesis import strategies as st
from hypothesis.errors import HypothesisException, InvalidArgument

from fuzzfarm.targets.frontends.pyfunction import hints, strategies
from fuzzfarm.targets.frontends.pyfunction.arguments import Plan, options_of
from fuzzfarm.targets.frontends.pyfunction.callee import Arguments, Parameter
from fuzzfarm.targets.frontends.pyfunction.calling import Prepared
from fuzzfarm.targets.frontends.pyfunction.contents import Form
from fuzzfarm.targets.frontends.pyfunction.source_code import Code

_DEFAULT: Final = Code("its default")


def strategy() -> st.SearchStrategy[st.DataObject]:
    """Return a strategy that lets `check` draw, because only the subject has the hints."""
    return st.data()


def check(data: st.DataObject, subject: Prepared) -> None:
    """Call the function with arguments that are drawn from its type hints."""
    subject.run(_drawn(data, subject.function.plan))


def _drawn(data: st.DataObject, plan: Plan) -> Arguments:
    arguments: Arguments = {}
    for parameter in plan.parameters:
        form = plan.forms[0] if parameter is plan.main else plan.unhinted
        strategy = _strategy(parameter, form)
        try:
            value = data.draw(strategy, label=parameter.name)
        except InvalidArgument as error:
            raise strategies.unusable(parameter, error) from error
        except HypothesisException:
            raise
        except Exception:  # the constructor of an argument has rejected the values for its fields
            reject()
        if value is not _DEFAULT:
            arguments[parameter] = value
    return arguments


@functools.cache
def _strategy(parameter: Parameter, form: Form | None) -> st.SearchStrategy[Any]:
    if not parameter.is_required and (options := options_of(parameter)):
        return st.sampled_from((_DEFAULT, *options))
    if form is Form.FILE_NAME or hints.is_open(parameter.hint):
        return st.integers() if form is None else strategies.of_form(form)
    return strategies.of_parameter(parameter)
