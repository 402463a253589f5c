"""Your own Hypothesis tests, as pytest collects them: `fuzz run tests/test_x.py`."""

from fuzzfarm.targets.toolkit.kinds import Subject, Target, Tests

TARGET = Target(
    subjects={
        "suite": Subject(
            adapter="fuzzfarm.targets.pytest.suite:suite",
            summary="tests that pytest collects from a path, a test's id, and further options",
            requires=("pytest>=7", "hypothesis>=6.140"),
            argument="PATH",
        ),
    },
    checks={
        "tests": Tests(
            summary="each @given test and state machine holds, in turns, for all it can draw"
        ),
    },
)
