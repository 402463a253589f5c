"""The `FrontEnd` of Hypothesis test suites."""

from fuzzfarm.targets.toolkit.front_ends import FrontEnd


class Suites(FrontEnd):
    """The front end for the tests that pytest collects."""

    collects_tests = True

    def owning_test(self, data: bytes, /) -> str | None:
        """Return pytest's ID of the test that a stored test case is for."""
        from fuzzfarm.targets.frontends.pytest.stored import test_of

        return test_of(data)
