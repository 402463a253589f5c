"""The errors for users' mistakes. Each message is one line with the cause and the fix."""

from __future__ import annotations

import contextlib

MAX_MESSAGE = 300
"""The maximum length of another program's error message when it is quoted in one of ours."""

LONGEST_SUMMARY = 300


class FarmError(Exception):
    """A user's mistake. The command prints the one-line message and exits with code 2.

    It is never used for a crash of a subject or for a bug in the farm.
    """

    exit_code = 2


class MissingError(FarmError):
    """A required package, program or version is missing. The command exits with code 3."""

    exit_code = 3


class MissingExtraError(MissingError):
    """An extra of fuzzfarm is not installed."""

    def __init__(self, message: str, extra: str = "") -> None:
        super().__init__(message)
        self.extra = extra


class ChangedLibraryError(MissingError):
    """The private names of a library have changed, and there is no fallback."""


class ServerGoneError(MissingError):
    """A server that the farm did not start has stopped accepting or answering connections."""


def one_line(error: BaseException) -> str:
    """Return the message of an exception on one line, truncated if it is long."""
    text = " ".join(str(error).split())
    return text if len(text) <= MAX_MESSAGE else text[: MAX_MESSAGE - 1] + "…"


def summary(error: BaseException) -> str:
    """Return the class of a foreign error with the beginning of its message."""
    text = type(error).__name__
    with contextlib.suppress(Exception):  # its `__str__` is foreign code, too
        if isinstance(error, SyntaxError):
            text += f": {error.msg}"
        elif str(error):
            text += f": {one_line(error)}"
    return text[:LONGEST_SUMMARY]


class BrokenCheckError(FarmError):
    """A built-in check has failed on one input by its own fault. Other inputs can still be run."""

    exit_code = 70
