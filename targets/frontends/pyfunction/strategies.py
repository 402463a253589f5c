"""Makes Hypothesis strategies from type hints, for parameters that take neither text nor bytes."""

from __future__ import annotations

import functools
import warnings
from collections.abc import Callable
from typing import Any, Final

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from hypothesis.errors import HypothesisException, SmallSearchSpaceWarning

from fuzzfarm.targets.frontends.pyfunction import hints
from fuzzfarm.targets.frontends.pyfunction.callee import Parameter
from fuzzfarm.targets.frontends.pyfunction.contents import Content, Form
from fuzzfarm.targets.support.errors import FarmError, one_line

PADDING: Final = bytes(512)
"""The bytes after a field, from which Hypothesis draws its simplest choices."""


def of_parameter(parameter: Parameter) -> st.SearchStrategy[Any]:
    """Return the strategy for a parameter's hint. Raise FarmError if Hypothesis has none."""
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", SmallSearchSpaceWarning)
            if hints.forms(parameter.hint):
                strategy = st.one_of([_of_member(it) for it in hints.members(parameter.hint)])
            else:
                strategy = st.from_type(parameter.hint)
            strategy.validate()
    except (HypothesisException, TypeError, NameError) as error:
        raise unusable(parameter, error) from error
    return strategy


def of_form(form: Form) -> st.SearchStrategy[Content]:
    """Return a strategy for input in one form."""
    data: st.SearchStrategy[bytes | str] = st.text() if form.is_text else st.binary()
    return data.map(functools.partial(Content, form))


def unusable(parameter: Parameter, error: Exception) -> FarmError:
    """Return the error for a parameter whose values cannot be generated."""
    return FarmError(
        f"no values can be generated for the parameter {parameter.name!r} ({one_line(error)}): "
        "fuzz a small function that builds this argument from simpler ones"
    )


def decoder(strategy: st.SearchStrategy[Any]) -> Callable[[bytes], list[Any]]:
    """Return a function that draws from a strategy with some bytes as its source of choices.

    Its result is a list with the value, or an empty list if the bytes encode none.
    """
    drawn: list[Any] = []

    @settings(database=None, deadline=None, suppress_health_check=list(HealthCheck))
    @given(st.data())
    def draw(data: st.DataObject) -> None:
        try:
            drawn.append(data.draw(strategy))
        except HypothesisException:
            raise
        except Exception:  # a constructor has rejected its arguments, so there is no value
            return

    test: Any = draw

    def decode(field: bytes) -> list[Any]:
        drawn.clear()
        test.hypothesis.fuzz_one_input(field + PADDING)
        return drawn[:1]

    return decode


def _of_member(hint: Any) -> st.SearchStrategy[Any]:
    forms = hints.forms(hint)
    return of_form(forms[0]) if forms else st.nothing() if hint is Any else st.from_type(hint)
