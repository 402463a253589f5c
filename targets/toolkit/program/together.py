"""The request `together`, which makes lists of calls from several threads at once.

A request has rounds, a round has one list for each thread, and the reply has the same form.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.toolkit.program import wire
from fuzzfarm.targets.toolkit.program.outcomes import Exchange
from fuzzfarm.targets.toolkit.program.wire import MalformedError, Request

Round = Sequence[Sequence[Request]]
"""The calls of each thread. A single list runs in the program's main thread."""
_REPLY: Final = re.compile(rb"together (-?\d+) (.*)")
_CALL: Final = re.compile(rb"(\d+) (\d+) (.+)")


class Answer(NamedTuple):
    """The reply to one call, with the readings of its round's counter before and after it."""

    began: int
    ended: int
    line: bytes


class Answers(NamedTuple):
    """The reply to a whole request."""

    late_ms: int
    """The virtual time that has passed during the request."""
    rounds: list[bytes]
    """The part of each round, for `answers_in`. Most are equal, so few need to be parsed."""


def line_of(rounds: Sequence[Round]) -> bytes:
    """Return the request for rounds whose calls all have one time.

    >>> get = Request("store.get", 5, ("a",), number=0)
    >>> line_of([[[get], [get, get]]])
    b'together 5 store.get 5 0 s61 & store.get 5 0 s61 , store.get 5 0 s61\\n'
    """
    text = b" | ".join(
        b" & ".join(b" , ".join(request.line()[:-1] for request in calls) for calls in lists)
        for lists in rounds
    )
    return b"%b %d %b\n" % (wire.TOGETHER.encode(), rounds[0][0][0].time_ms, text)


def reply_in(line: bytes, rounds: Sequence[Round]) -> Answers:
    """Split the reply to rounds that all have one shape. Raise MalformedError if it is none."""
    found = _REPLY.fullmatch(line)
    if found is None:
        raise MalformedError(f"is {wire.quoted(line)}, and not `together MILLISECONDS ROUNDS`")
    parts = found[2].split(b" | ")
    shape = [*map(len, rounds[0])]
    has_shape = all([*map(len, answers_in(part))] == shape for part in set(parts))
    if len(parts) != len(rounds) or not has_shape:
        raise MalformedError("does not have one reply for each call")
    return Answers(int(found[1]), parts)


def answers_in(part: bytes) -> list[list[Answer]]:
    """Return the answers of each thread in a round. Raise MalformedError if one is none.

    >>> answers_in(b"2 5 ok true & 3 4 ok false")[1]
    [Answer(began=3, ended=4, line=b'ok false')]
    """
    return [[*map(_answer_in, calls.split(b" , "))] for calls in part.split(b" & ")]


def unanswered(lists: Round) -> list[Exchange]:
    """Return the calls of a round in which the program has crashed."""
    return [
        Exchange(request, None, thread)
        for thread, calls in enumerate(lists, 1)
        for request in calls
    ]


def _answer_in(text: bytes) -> Answer:
    found = _CALL.fullmatch(text)
    if found is None or int(found[1]) >= int(found[2]):
        raise MalformedError(f"has {wire.quoted(text)}, and not `BEGAN ENDED REPLY`")
    return Answer(int(found[1]), int(found[2]), found[3])
