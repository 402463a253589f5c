"""The errors for users' mistakes. Each message is one line with the cause and the fix."""

from __future__ import annotations

MAX_MESSAGE = 300
"""The maximum length of another program's error message when it is quoted in one of ours."""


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
