"""All parts of a finding come from one execution, and its result differs from its expectation."""

import random

import pytest

from fuzzfarm import Violation
from fuzzfarm.harness.engines.reproducers import Failing
from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.fingerprint import title
from fuzzfarm.harness.output.presentation import layout, presenting, stacks
from fuzzfarm.harness.tests.test_contract_runs import Project
from fuzzfarm.targets.toolkit.explanations import InputClass
from fuzzfarm.targets.toolkit.outcomes import of_result
from fuzzfarm.targets.toolkit.owed import Returns
from fuzzfarm.targets.toolkit.scripts import Step

NOISE = random.Random(0).randbytes(1500).hex()


class Five:
    def __repr__(self):
        return "5"


class Opaque:
    def __repr__(self):
        return "Opaque()"


LOOK_ALIKES = {
    "a repeated text": ("ab" * 300 + "x" + "cd" * 300, "ab" * 300 + "y" + "cd" * 300),
    "a long text": (f"{NOISE}x{NOISE}", f"{NOISE}y{NOISE}"),
    "a text that only a summary cuts": (
        f"{NOISE[:110]}x{NOISE[:220]}",
        f"{NOISE[:110]}y{NOISE[:220]}",
    ),
    "a long list": ([*range(300), 1, *range(300)], [*range(300), 2, *range(300)]),
    "another type": (Five(), 5),
    "another type inside": ([Five()], [5]),
    "unequal objects": (Opaque(), Opaque()),
}


def failure_of(kind, outcome, stored="", **fields):
    session = (Step("f(1)", outcome),)
    shown = Demonstration(input_class=InputClass.VALID, function="m.f", session=session, **fields)
    return Failure(kind, "KeyError", stored, text=f"KeyError: {stored}", demonstration=shown)


@pytest.mark.parametrize("limits", [layout.BRIEF, layout.FULL, layout.UNLIMITED])
@pytest.mark.parametrize("name", LOOK_ALIKES)
def test_a_shown_result_never_equals_its_expectation(name, limits):
    actual, expected = LOOK_ALIKES[name]
    failure = failure_of("oracle", of_result(actual), expected=Returns((expected,)).words)
    _, result, expectation = layout.report(presenting.of_failure(Failing("", b"", failure)), limits)
    assert result != expectation.removeprefix("expected: ")
    if "text" in name:
        assert "x" in result
        assert "y" in expectation


@pytest.mark.parametrize("name", LOOK_ALIKES)
def test_the_values_of_a_violation_never_look_equal(name):
    actual, expected = LOOK_ALIKES[name]
    _, *lines = str(Violation("wrong", expected=expected, actual=actual)).splitlines()
    assert len({line.partition(":")[2].strip() for line in lines}) == 2


def test_a_title_does_not_repeat_a_comparison_whose_difference_pytest_has_cut():
    failure = Failure("exception", "AssertionError", "assert 'ab...cd' == 'ab...cd'\n  - x\n  + y")
    assert title(failure, ()) == "AssertionError: two values differ, although they print alike"


@pytest.mark.parametrize("stack", ["Traceback\nKeyError: 'reduced'", ""])
def test_the_title_and_the_stack_are_those_of_the_shown_calls(stack):
    failure = failure_of(
        "exception", "KeyError: 'reduced'", "'stored'", message="'reduced'", stack=stack
    )
    failing = Failing("", b"", failure)
    replayed = stacks.of_replay(failing, (), is_verbose=False)
    assert replayed.startswith(stack)
    for text in (title(failure, ()), replayed, *presenting.of_failure(failing).observed):
        assert "'reduced'" in text
        assert "'stored'" not in text


@pytest.mark.integration
def test_every_output_quotes_the_error_of_the_reduced_call(tmp_path):
    raises = ("    return LITERAL", '    if "WHERE" in sql and "(" in sql:\n        {}[sql]\n')
    project = Project(tmp_path, "sql", edit=(raises[0], raises[1] + raises[0]))
    summary = project.run(1)
    (crash,) = project.farm.crashes
    shown = project.farm.triage("show", crash).stdout
    for output in (summary, shown, project.farm.fuzz("replay", crash).stdout):
        lines = [line for line in output.splitlines() if "KeyError" in line and "v2|" not in line]
        assert len(lines) > 1
        assert len({line.rpartition(": ")[2] for line in lines}) == 1, output
