"""Mistakes of the user, in one line: what was given, what is possible, what to do next."""

from __future__ import annotations

MAX_MESSAGE = 300
"""Characters of someone else's error message that fit into one line."""


class FarmError(Exception):
    """A user's mistake: one line, exit code 2. Never a crash of a subject, never our own bug."""

    exit_code = 2


class MissingError(FarmError):
    """The error for what is required and not there (a package, a program, a version): exit code
    3."""

    exit_code = 3


class ServerGoneError(MissingError):
    """A server that the farm did not start has stopped accepting or answering connections."""


def one_line(error: BaseException) -> str:
    """Someone else's error message on one line, cut if it is long."""
    text = " ".join(str(error).split())
    return text if len(text) <= MAX_MESSAGE else text[: MAX_MESSAGE - 1] + "…"
