"""The `FrontEnd` of Hypothesis test suites."""

from fuzzfarm.targets.toolkit.front_ends import FrontEnd


class Suites(FrontEnd):
    """The front end for the tests that pytest collects."""

    collects_tests = True
