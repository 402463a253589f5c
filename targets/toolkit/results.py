"""What the user's code made of its input: values in its own representation, or a rejection."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

_FIRST_VALUE: Final = re.compile(r"\bb?['\"]|[:'\"(\[\d\\]")


class Reading(NamedTuple):
    """The values of the messages, and the error with which the subject rejected the rest."""

    values: tuple[object, ...]
    rejection: str | None = None


class RejectionError(Exception):
    """The code has rejected its input on purpose, with the exception `error`."""

    def __init__(self, error: Exception, message: str) -> None:
        super().__init__(f"{type(error).__name__}: {message}")
        self.error = error


def cause_in(rejection: str) -> str:
    """Return the text of a rejection up to its first value, for the key of a violation.

    >>> cause_in("ProtocolError: unknown type b'!'")
    'ProtocolError: unknown type'
    """
    kind, _, message = rejection.partition(": ")
    return f"{kind}: {_FIRST_VALUE.split(message, maxsplit=1)[0]}".rstrip(": ")
