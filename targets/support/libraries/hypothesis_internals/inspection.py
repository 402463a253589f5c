"""Reads the tests, strategies, test cases and state machines of any release of Hypothesis."""

from __future__ import annotations

import contextlib
import inspect
import sys
import types
from collections.abc import Callable, Sequence
from typing import Any, Final

from fuzzfarm.targets.support.libraries.mismatches import refusing

MACHINE_LOOP: Final = "run_state_machine"
"""The test function in which Hypothesis runs the steps of a state machine."""
MACHINE_RUNNERS: Final = frozenset(
    {"run_state_machine_as_test", "get_state_machine_test", "runTest"}
)
"""The functions that make or run the test of a state machine."""
BUNDLED_VALUES: Final = "names_to_values"
"""The attribute of a state machine with the values in its bundles, by name."""
_CALLING: Final = ("definition", "pack", "target", "expand", "_transformations")
"""The attributes in which a strategy has functions of the user."""

Reporter = Callable[[object], None]


def strategies_of(function: Any) -> dict[str, Any]:
    """Return the strategies of a `@given` function by parameter; none if they cannot be read."""
    return getattr(function.hypothesis, "_given_kwargs", {})


def given_function_of(state: Any) -> Any:
    """Return the `@given` function of Hypothesis's state of a call, or None for another object."""
    return getattr(state, "wrapped_test", None)


def is_internal_test(test: object) -> bool:
    """Return whether Hypothesis has written a test itself, as `find` and `example` do."""
    module = str(getattr(test, "__module__", ""))
    return module.startswith(("hypothesis.core", "hypothesis.strategies"))


def runs_given_function(frame: types.FrameType) -> bool:
    """Return whether a frame belongs to the code that `@given` puts around a test."""
    return frame.f_globals.get("__name__") == "hypothesis.core"


def without_lazy_wrappers(strategy: Any) -> Any:
    """Return the strategy that does the drawing."""
    while type(strategy).__name__ in ("LazyStrategy", "DeferredStrategy"):
        strategy = strategy.wrapped_strategy
    return strategy


def calls_functions(strategy: Any) -> bool:
    """Return whether an unwrapped strategy calls functions that it was given."""
    return any(map(vars(strategy).get, _CALLING))


def picks_existing_value(strategy: Any) -> bool:
    """Return whether an unwrapped strategy returns one of the objects that it was given."""
    return type(strategy).__name__ in ("SampledFromStrategy", "JustStrategy")


def elements_of(strategy: object) -> Sequence[object]:
    """Return the values of a strategy that picks an existing one."""
    return getattr(strategy, "elements", ())


def wrap_draws(wrap: Callable[[Any], Any]) -> Callable[[], None]:
    """Wrap the method `draw(data, strategy)` of all test cases. Return a function to undo that."""
    module = sys.modules.get("hypothesis.internal.conjecture.data")
    kind: Any = getattr(module, "ConjectureData", None)
    if not hasattr(kind, "draw"):
        return lambda: None
    usual = kind.draw
    kind.draw = wrap(usual)
    return lambda: setattr(kind, "draw", usual)


def data_of(interactive: object) -> Any:
    """Return the test case to which a value of `st.data()` belongs."""
    return getattr(interactive, "conjecture_data", None)


def count_choices(data: object) -> int:
    """Return the number of choices that a test case has made so far."""
    return len(getattr(data, "nodes", ()))


def choices_since(data: object, start: int) -> list[object]:
    """Return the choices of a test case after the first `start`."""
    return [getattr(node, "value", None) for node in getattr(data, "nodes", ())[start:]]


def machine_of(data: object) -> Any:
    """Return the state machine or the instance of a test class that runs a test case."""
    return getattr(data, "hypothesis_runner", None)


def machine_test(factory: Any, settings: Any) -> Any:
    """Return the `@given` function that runs a state machine, or raise ChangedLibraryError."""
    import hypothesis

    with refusing("Hypothesis", hypothesis.__version__):
        from hypothesis.stateful import get_state_machine_test
    return get_state_machine_test(factory, settings=settings)


def machine_factory_of(loop: Any) -> Any:
    """Return the class or function that creates the state machine of a `MACHINE_LOOP`."""
    return inspect.getclosurevars(loop).nonlocals.get("state_machine_factory")


def steps_of(machine_class: Any) -> list[Any]:
    """Return the rules, initializers and invariants of a class, each with its `function`."""
    if hasattr(machine_class, "setup_state"):  # since Hypothesis 6.136
        state = machine_class.setup_state()
        return [*state.rules, *state.initializers, *state.invariants]
    if hasattr(machine_class, "rules"):
        rules = machine_class.rules()
        initializers = machine_class.initialize_rules()
        return [*rules, *initializers, *machine_class.invariants()]
    return []


def count_initializers(machine: object) -> int:
    """Return the number of a state machine's `initialize` rules that have yet to run."""
    return len(getattr(machine, "_initialize_rules_to_run", ()))


def next_rules(machine: Any) -> Sequence[Any]:
    """Return the `initialize` rules that have yet to run, or else all ordinary rules."""
    rules: Any = machine._initialize_rules_to_run or machine.rules
    return list(rules() if callable(rules) else rules)


def is_bundle_reference(value: object) -> bool:
    """Return whether a rule's argument stands for the value in a bundle with its `name`."""
    return type(value).__name__ == "VarReference"


def pretty(value: object) -> str:
    """Return a value of the running test case as Hypothesis would print it, or else its `repr`."""
    try:
        context = sys.modules["hypothesis.control"].current_build_context()
        printer = sys.modules["hypothesis.vendor.pretty"].RepresentationPrinter(context=context)
        printer.max_width = sys.maxsize
        printer.pretty(value)
        return str(printer.getvalue())
    except Exception:  # the printer is private, and it calls the code under test
        with contextlib.suppress(Exception):
            return repr(value)
        return f"<{type(value).__qualname__}>"


def reports_sent_to(reporter: Reporter) -> contextlib.AbstractContextManager[object] | None:
    """Return a context that passes Hypothesis's output to a function, or None if there is none."""
    with_reporter = getattr(sys.modules.get("hypothesis.reporting"), "with_reporter", None)
    return with_reporter(reporter) if with_reporter else None


def reports_copied_to(receive: Callable[[str], None]) -> contextlib.AbstractContextManager[object]:
    """Return a context that also passes Hypothesis's output to a function, if that is possible."""
    reporting: Any = sys.modules.get("hypothesis.reporting")
    if not hasattr(reporting, "current_reporter"):
        return contextlib.nullcontext()
    usual = reporting.current_reporter()

    def report(line: object) -> None:
        receive(str(line))
        usual(line)

    return reports_sent_to(report) or contextlib.nullcontext()
