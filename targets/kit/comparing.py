"""The records with which a target describes how two versions of a subject are compared.

Each target has one, which `parts.py` finds. Both versions answer the same inputs. Only an input
whose answers differ is split into claims, which the checks judge.
"""

from __future__ import annotations

import dataclasses
import random
from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from fuzzfarm.targets.toolkit.calls import Ending
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.token_mutations import Words


class Step(NamedTuple):
    """One line of a history, such as `store.get('a')`, with its answer."""

    line: str
    ending: Ending | None = None
    """None for a line without an answer, such as one that lets time pass."""
    value: object = None
    """The result or the exception. A result must be the same in every process."""


@dataclasses.dataclass(frozen=True, slots=True, kw_only=True)
class Comparison:
    """The inputs and the claims of one target. A first argument of any type is the subject.

    An input has a format of the target's choice, and is never stored. It may use whatever any
    implementation accepts. Every function must be deterministic.
    """

    examples: Callable[[Any], Iterable[bytes]]
    """Yields the fixed inputs, the most telling ones first."""
    draw: Callable[[Any, random.Random], bytes]
    mutate: Callable[[Any, bytes, Words, random.Random], bytes | None]
    """Returns a changed input that may use the words of the changed code, or None."""
    of_stored: Callable[[Any, bytes], bytes | None] = lambda _subject, _data: None
    """Returns the input for a seed or an entry of the corpus, or None if it has no use."""
    of_valid: Callable[[Any, bytes], bytes | None] = lambda _subject, data: data
    """Returns the input for one of the valid inputs of the target's `Trials`, or None."""
    send: Callable[[Any, bytes], Sequence[Step] | None]
    """Passes an input to the code, and judges nothing.

    With None as the result, the answers are those of the recorded calls, and exceptions may escape.
    """
    claims: Callable[[Any, bytes], Iterable[Claim]]
    """Yields a claim for each value or call of an input, which it does not send.

    Each claim demands only what is declared, or has a direction: breaking it is worse in every
    dialect. Some claim must fail if the code raises an exception by accident.
    """
    smaller_claims: Callable[[Claim], Iterable[Claim]] = lambda _claim: ()
    """Yields simpler claims about the same value or call, the boldest ones first."""
    equivalent_claims: Callable[[Claim], Iterable[Claim]] = lambda _claim: ()
    """Yields claims that differ only by chance, such as in a seed. They expose a lucky base."""
    smaller: Callable[[bytes], Iterable[bytes]] = lambda _data: ()
    """Yields simpler inputs that are as well formed, the boldest ones first."""
    is_well_formed: Callable[[bytes], bool] = lambda _data: True
    """Returns whether some implementation accepts an input. Such inputs are shown first."""
    cost: int = 1
    """The cost of making and sending an input, apart from Python code, in units of about 0.1 ms."""
    work_factor: int = 1
    """The factor for the limits on the work of one input, one claim and one reduction."""
