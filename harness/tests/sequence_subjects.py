"""Small subjects whose bugs need particular steps or options, or are masked by a more frequent bug.

They are not instrumented, so the search gets no hint from comparisons or branches.
"""

import enum
import random

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, get_state_machine_test, rule

from fuzzfarm.harness.engines.choices.cases import of_test
from fuzzfarm.harness.engines.choices.explore import Explorer
from fuzzfarm.harness.engines.choices.feedback import Feedback

TERMS = settings(
    database=None, deadline=None, suppress_health_check=list(HealthCheck), stateful_step_count=30
)


class Loud(Exception):
    """A bug that many test cases run into."""


class Quiet(Exception):
    """The bug to be found."""


def store(keys, count, fatal, loud=None):
    """Return a machine of `count` rules, which fails if the rules `fatal` follow on one key."""

    def make(number):
        def step(self, key, flag):
            history = self.hidden().setdefault(key, [])
            history.append(number)
            if number == loud and flag != 0:
                raise Loud
            if history[-len(fatal) :] == fatal:
                raise Quiet

        step.__name__ = f"rule{number}"
        return rule(key=keys, flag=st.integers(0, 3) if number == loud else st.none())(step)

    def begin(self):
        RuleBasedStateMachine.__init__(self)
        histories = {}
        self.hidden = lambda: histories

    members = {f"rule{number}": make(number) for number in range(count)}
    machine = type("Store", (RuleBasedStateMachine,), {**members, "__init__": begin})
    return get_state_machine_test(machine, settings=TERMS)


Dialect = enum.Enum("Dialect", "A B C D E F G H")


def formatter():
    """Return a test that fails for a rare clause in one dialect with two flags."""

    @TERMS
    @given(st.integers(0, 99), st.sampled_from(Dialect), st.tuples(*[st.booleans()] * 5))
    def test(clause, dialect, flags):
        FEEDBACK.trail.append(clause == 41)
        if clause == 41 and dialect is Dialect.F and flags[1] and flags[3]:
            raise Quiet

    return test


def command():
    """Return a test in which two of four modes always fail, and another one rarely does."""

    @TERMS
    @given(st.sampled_from("abcd"), st.integers(0, 15), st.integers(0, 15))
    def test(mode, start, end):
        if mode in "ab":
            raise Loud
        if mode == "c" and (start, end) == (11, 6):
            raise Quiet

    return test


FEEDBACK = Feedback()
SUBJECTS = {
    "three steps, 30 keys": lambda: store(st.integers(0, 29), 10, [7, 2, 5]),
    "four steps, 8 keys": lambda: store(st.sampled_from("abcdefgh"), 8, [3, 6, 1, 4]),
    "four steps, text keys": lambda: store(st.text(min_size=1), 7, [2, 5, 2, 0]),
    "three steps behind a loud rule": lambda: store(st.integers(0, 5), 8, [1, 4, 6], loud=4),
    "a clause with options": formatter,
    "a command with loud modes": command,
}


def search(name, seed, limit):
    """Return the executions until the quiet bug, or `limit`, and how many hit the loud one."""
    errors = []

    def keep(error, _data):
        errors.append(type(error))
        return type(error).__name__

    explorer = Explorer(of_test(SUBJECTS[name]()), FEEDBACK, random.Random(seed), keep)
    while explorer.executions < limit and Quiet not in errors[-2:]:
        explorer.step()
    assert set(errors) <= {Loud, Quiet}
    return explorer.executions, errors.count(Loud)
