"""Known failures are recognized by their call path."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.harness.failures.failure import from_exception
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.workers.failure_paths import path_of


def refuse(what: str, value: object) -> None:
    """Raise for several bugs from one place, each with its own message."""
    raise ValueError(what % value)


WORDS = ("length of header is %s", "no such type: %s", "unexpected end after %s", "%s")


def fail(words: str, value: object, wrap: int) -> None:
    """Raise one failure, optionally as the cause or context of another, or in a group."""
    try:
        refuse(words, value)
    except ValueError as error:
        if wrap == 1:
            raise KeyError("wrapped") from error
        if wrap == 2:
            raise KeyError("handled")  # noqa: B904 - a context is what is wanted
        if wrap == 3:
            raise ExceptionGroup("several", [error]) from None
        raise


def caught(words: str, value: object, wrap: int) -> BaseException:
    """Return the exception that `fail` raises."""
    try:
        fail(words, value, wrap)
    except Exception as error:  # `fail` raises one of three types, groups among them
        return error
    raise AssertionError("it did not fail")


failures = st.builds(
    caught, st.sampled_from(WORDS), st.integers() | st.text(max_size=3), st.integers(0, 3)
)


@pytest.mark.integration
@given(failures, failures)
def test_one_path_has_one_fingerprint(a: BaseException, b: BaseException) -> None:
    """Otherwise a second bug would be counted as the first, and lost."""
    fingerprints = {fingerprint(from_exception(error), (__name__,)) for error in (a, b)}
    assert len(fingerprints) == 1 or path_of(a) != path_of(b)


def test_the_input_does_not_make_a_new_path() -> None:
    """A message may echo the input, and the failure must still be recognized by a lookup."""
    for words in WORDS[:3]:
        paths = {path_of(caught(words, value, 0)) for value in range(50)}
        assert len(paths) == 1


def test_two_bugs_that_one_helper_reports_are_two() -> None:
    """Their messages distinguish them."""
    assert path_of(caught(WORDS[0], 1, 0)) != path_of(caught(WORDS[1], 1, 0))
