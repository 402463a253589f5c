"""The titles of crashes."""

import pytest

from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.fingerprint import title


def stack(*functions: str) -> tuple[Frame, ...]:
    """Return frames of the subject's named functions, outermost first."""
    return tuple(Frame("subject", name, line) for line, name in enumerate(functions, 10))


@pytest.mark.parametrize(
    ("failure", "expected"),
    [
        (
            Failure("exception", "ValueError", "bad: b'abc'", frames=stack("f", "Reader.read")),
            "ValueError in subject.Reader.read: bad: b'abc'",
        ),
        (
            Failure("oracle", "Violation", "chunks differ: fed 3+4", about="chunks differ"),
            "chunks differ: fed 3+4",
        ),
        (
            Failure("hang", "Hang", "…", frames=stack("f", "g")),
            "hang in subject.f: …",
        ),
        (Failure("death", "SIGSEGV"), "unnamed SIGSEGV"),
        (
            Failure("exception", "ValueError", "a\tb\x1b[31m\udc80" + "x" * 99 + "\nmore"),
            "ValueError: a\\tb\\x1b[31m\\udc80" + "x" * 61 + "…",
        ),
    ],
)
def test_title_is_a_line_that_a_user_would_write(failure: Failure, expected: str) -> None:
    """A title has the error, its location and the start of its message.

    It is valid UTF-8 and safe to print.
    """
    assert expected == title(failure, ("subject",))


def test_the_title_of_a_server_failure_omits_the_check() -> None:
    """The location at which fuzzfarm noticed the failure is unrelated to the server's bug."""
    frames = (Frame("fuzzfarm.targets.kv.checks.agreement.agree", "_compare", 98),)
    failure = Failure("oracle", "Violation", "GET: no reply", about="GET", frames=frames)
    assert title(failure, ()) == "GET: no reply"
