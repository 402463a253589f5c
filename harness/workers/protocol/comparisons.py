"""The requests and replies of a process that runs one version of the user's subject.

A request is a line of JSON with an operation and a list of items. The process replies with a line
for each item, so that the item which has ended it is known. An input is named by the key
`SOURCE:HEXADECIMAL`.
"""

from __future__ import annotations

import enum
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

VALID: Final = "valid"
"""The source of the inputs that a target knows to be valid, whose rejection fails a gate."""
WIDE: Final = "wide"
"""The source of the inputs of a target's `Comparison`. The other sources are its checks."""


class Operation(enum.StrEnum):
    """The methods of the process. Their docstrings describe the items and the replies."""

    CONTRACT = "contract"
    USUAL_WORK = "usual_work"
    FIXED_INPUTS = "fixed_inputs"
    NEW_INPUTS = "new_inputs"
    SMALLER = "smaller"
    IS_WELL_FORMED = "is_well_formed"
    ANSWER = "answer"
    WRITTEN = "written"
    CLAIMS = "claims"
    VERDICT = "verdict"
    SMALLER_CLAIMS = "smaller_claims"
    EQUIVALENT_CLAIMS = "equivalent_claims"
    MUTATED_CLAIMS = "mutated_claims"
    REDUCING_WORK = "reducing_work"


class Setup(NamedTuple):
    """The facts that hold for all requests."""

    pool: Sequence[str] = ()
    """Seeds and corpus inputs in hexadecimal."""
    checks: Sequence[str] = ()
    """The names of the selected checks."""
    further: int = 0
    """The mutations that each check adds to its examples. With 0, it adds no examples either."""
    focus: str = ""
    """The file with the changed statements to trace."""
    texts: Sequence[str] = ()
    numbers: Sequence[float] = ()
    """The fields of `Words`."""


class Answer(NamedTuple):
    """The outcome of one input in one version."""

    digest: str
    """The digest of all answers, or "" if they cannot be compared."""
    endings: str
    """The ways in which the calls have ended."""
    work: int
    is_slow: bool = False
    """Whether the input was stopped for its counted work."""
    has_failed: bool = False
    hangs: bool = False
    rejections: Mapping[str, str] = {}
    """The cause of each rejection, by the digest of the argument."""
    points: Sequence[int] = ()
    """The indexes of the changed statements that ran."""
    is_novel: bool = False
    """Whether it has run a line of the subject for the first time."""


class Written(NamedTuple):
    """The calls of one input, in the forms that are compared and shown."""

    calls: str
    """The marshalled `WrittenCall`s, in hexadecimal."""
    hangs: bool
    of_program: Sequence[tuple[Sequence[str], str]]
    """The statements and the outcome of each call to a program, in its own language."""


class Verdict(NamedTuple):
    """The outcome of one claim in one version."""

    failure: str
    """The key of the violation or the class of the exception, or "" if the check has passed."""
    rule: str
    """The name of the broken rule, or else `failure`."""
    work: int
    is_known: bool = True
    """Whether the check has come to its end."""


def key_of(source: str, data: bytes) -> str:
    """Return the name of an input."""
    return f"{source}:{data.hex()}"


def source_of(key: str) -> str:
    """Return the source of an input."""
    return key.partition(":")[0]


def data_of(key: str) -> bytes:
    """Return the content of an input."""
    return bytes.fromhex(key.partition(":")[2])
