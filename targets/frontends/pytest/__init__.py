"""Your own Hypothesis tests, as pytest collects them: `fuzz run tests/test_x.py`."""

from fuzzfarm.targets.toolkit.kinds import Subject, Target, Tests

TARGET = Target(
    subjects={
        "suite": Subject(
            adapter="fuzzfarm.targets.frontends.pytest.suite:suite",
            summary="the tests that pytest collects from a path or test ID, with its options",
            requires=("pytest>=7", "hypothesis"),
            argument="PATH",
        ),
    },
    checks={
        "tests": Tests(
            summary="every @given test and state machine passes for all generated test cases"
        ),
    },
)
