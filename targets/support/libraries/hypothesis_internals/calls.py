"""Calls a test without Hypothesis's records of spans, choices and times."""

from __future__ import annotations

import contextlib
import functools
import random
from collections.abc import Callable, Iterator
from typing import Any, Final, NoReturn, Protocol

from hypothesis import control, core
from hypothesis import strategies as st
from hypothesis.errors import HypothesisWarning, StopTest
from hypothesis.internal.conjecture.engine import BUFFER_SIZE

from fuzzfarm.targets.support.libraries.hypothesis_internals.guided import (
    ConjectureData,
    Status,
    reseed,
)
from fuzzfarm.targets.support.stored_choices import choices_from_bytes

MAX_BYTES: Final = BUFFER_SIZE
"""The size of the serialized choices beyond which Hypothesis discards a test case."""
Constraints = dict[str, Any]


class ValueSupplier(Protocol):
    """The supplier of a test case's values."""

    tape: bytearray
    """The serialized choices so far."""

    def value(self, strategy: Any) -> Any:
        """Return a value of a strategy."""

    def choice(self, kind: str, constraints: Constraints, forced: Any) -> Any:
        """Return one choice, which is `forced` unless that is None."""


class _Unrecorded(ConjectureData):
    """A test case that keeps no spans."""

    def start_span(self, label: int) -> None:  # noqa: ARG002 - Hypothesis passes it by name
        """Begin a span."""
        self.depth += 1

    def stop_span(self, **_terms: bool) -> None:
        """End the innermost span."""
        self.depth -= 1

    def track_arg_label(self, _label: str) -> Any:
        """Return a context without the labels that only printing needs."""
        return contextlib.nullcontext({})

    def _pooled_constraints(self, _choice_type: Any, constraints: Any) -> Any:
        return constraints


class _ConstraintReader(_Unrecorded):
    def _draw(self, choice_type: Any, constraints: Any, **_terms: Any) -> Any:
        return choice_type, constraints


class Blank:
    """The fields of a new test case. Copying them takes a fraction of the constructor's time."""

    def __init__(self, rng: random.Random) -> None:
        self.fields = vars(_Unrecorded(random=rng))
        self.containers = [item for item in self.fields.items() if hasattr(item[1], "copy")]


class DirectData(_Unrecorded):
    """A test case whose draws go to a `ValueSupplier`. `body` runs the test of a call."""

    def __init__(self, source: ValueSupplier, body: Callable[[Any], object], blank: Blank) -> None:
        self.__dict__ = fields = blank.fields.copy()
        for name, container in blank.containers:
            fields[name] = container.copy()
        self._source = source
        self._body = body
        self._shared_data_strategy = _Interactive(self)

    @property
    def choices(self) -> tuple[Any, ...]:
        """The choices so far."""
        return choices_from_bytes(bytes(self._source.tape)) or ()

    def draw(self, strategy: Any, *_labels: Any, **_terms: Any) -> Any:
        """Return a value of a strategy."""
        return self._source.value(strategy)

    def _draw(self, choice_type: Any, constraints: Any, *, observe: bool, forced: Any) -> Any:
        if observe:
            return self._source.choice(choice_type, constraints, forced)
        return super()._draw(choice_type, constraints, observe=False, forced=forced)

    def conclude_test(self, status: Status, *_origin: Any, **_terms: Any) -> NoReturn:
        """End the test case early."""
        self.status = status
        raise StopTest(self.testcounter)

    def run(self, state: Any) -> None:
        """Run the test case with the set-up and the clean-up that Hypothesis gives each one."""
        reseed(state)
        if state.stuff.selfy is not None:
            self.hypothesis_runner = state.stuff.selfy
        with control.BuildContext(self, wrapped_test=state.wrapped_test):
            state.test_runner(self, lambda _: self._body(state))


class _Interactive(st.DataObject):
    """The value of `st.data()`, which notes nothing."""

    def __call__(self, strategy: Any, *_labels: Any, **_terms: Any) -> Any:
        self.count += 1
        return self.conjecture_data.draw(strategy)

    draw = __call__


@contextlib.contextmanager
def batch(state: Any) -> Iterator[None]:
    """Return the context of a call that several test cases can share."""
    names: Any = core
    # If a test changes the recursion limit, the warning at the end belongs to no test case.
    quietly = contextlib.suppress(HypothesisWarning)
    with quietly, names.local_settings(state.settings), names.ensure_free_stackframes():
        yield


def call(state: Any, data: DirectData) -> object:
    """Draw the arguments of a `@given` function, and call it."""
    stuff = state.stuff
    drawn = {name: data.draw(strategy) for name, strategy in stuff.given_kwargs.items()}
    return state.test(*stuff.args, **(stuff.kwargs | drawn))


def constraints_of(draw: Callable[[Any], Any]) -> tuple[str, Constraints]:
    """Return the kind and the constraints of the only choice that a function draws."""
    kind, constraints = draw(_reader())
    return kind, constraints


@functools.cache
def _reader() -> _ConstraintReader:
    return _ConstraintReader(random=None)


def usual_choice(data: DirectData, kind: str, constraints: Constraints) -> Any:
    """Return a choice from Hypothesis's own distribution, without adding it to the test case."""
    return getattr(data.provider, f"draw_{kind}")(**constraints)


def character(constraints: Constraints, rng: random.Random, common: int) -> str:
    """Return one of the first `common` characters of a string's alphabet, or "" if it has none."""
    alphabet = constraints["intervals"]
    count = min(len(alphabet), common)
    return str(alphabet.char_in_shrink_order(int(rng.random() * count))) if count else ""


def key_of(kind: str, constraints: Constraints) -> tuple[Any, ...]:
    """Return a key that is equal for choices whose values are interchangeable."""
    if kind == "integer":
        return kind, constraints["min_value"], constraints["max_value"]
    if kind == "string":
        return kind, id(constraints["intervals"]), constraints["min_size"], constraints["max_size"]
    if kind == "float":
        return kind, repr(constraints)  # -0.0 and 0.0 are different bounds
    return kind, *constraints.values()
