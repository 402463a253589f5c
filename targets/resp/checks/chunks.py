"""The `chunks` check: a parser's frames and errors do not depend on how the stream is split."""

from __future__ import annotations

import functools
import itertools
import zlib
from collections.abc import Iterator

from fuzzfarm.targets.resp.checks import demands, outcomes, rules, validity
from fuzzfarm.targets.resp.checks.deviations import not_a_command
from fuzzfarm.targets.resp.checks.normalizing import view
from fuzzfarm.targets.resp.checks.scan import is_broken, scan
from fuzzfarm.targets.resp.interface import Implementation, ParseOutcome, modes, run
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

EVERY_BYTE_UP_TO = 256
"""The size of the longest input that is also fed byte by byte.

Longer inputs would be too slow for parsers that restart the frame at every chunk.
"""
MAX_CUTS = 24
"""The maximum number of cuts when an input is not fed byte by byte."""
_PROPER = "of a proper stream"
_WORDING = {
    "verdict": "the parser's error",
    "sequence of frames": "the parsed frames",
    "of a broken stream": "a malformed stream",
    _PROPER: "a valid stream",
}
"""The wording of each part of a crash key."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if the input parses differently in chunks than in one piece.

    Exceptions that the subject does not document propagate and count as crashes.
    """
    if len(data) < 2:  # there is nowhere to cut
        return
    for variant in modes(subject, data):
        _check(data, variant)


def _check(data: bytes, subject: Implementation) -> None:
    whole = run(subject, (data,))
    chunked = _chunked(data, subject)
    # Only frames are compared with each other, because other values may record offsets or buffers.
    # That uses up `chunked`, and the whole outcome then stands for all.
    if subject.is_exact:
        with rules.VALUES:
            for outcome in chunked:
                _require_same(data, whole, outcome, subject)
    expected = demands.frames(data, subject.features, subject.style)
    for outcome in itertools.chain([whole], chunked):
        outcomes.require_frames(expected, outcome, subject.features, subject.style)


def _chunked(data: bytes, subject: Implementation) -> Iterator[ParseOutcome]:
    for name, cuts in cuttings(data):
        note(f"sent to {subject.name}, split {name}", functools.partial(split, data, cuts))
        yield run(subject, split(data, cuts))


def _require_same(
    data: bytes, whole: ParseOutcome, chunked: ParseOutcome, subject: Implementation
) -> None:
    problem = _difference(whole, chunked, subject)
    if problem is None:
        return
    aspect, expected, actual = problem
    kind = _kind(data, subject)
    violation = Violation(
        f"chunks: splitting {_WORDING[kind]} changes {_WORDING[aspect]}",
        "the result for the unsplit stream is expected",
        key=f"chunks: the {aspect} depends on the chunks, {kind}",
        expected=expected,
        actual=actual,
    )
    is_valid = all(map(validity.is_valid, validity.frames_for(subject, data)))
    if is_valid and kind == _PROPER:
        raise rules.VALUES.broken(violation)
    raise rules.MALFORMED.broken(violation)


def cuttings(data: bytes) -> Iterator[tuple[str, list[int]]]:
    """Yield the name and the cut positions of each way to split `data`, deterministically."""
    if len(data) <= EVERY_BYTE_UP_TO:
        yield "after every byte", list(range(1, len(data)))
    yield "around line ends", _around_line_ends(data)
    yield "at random", _anywhere(data)


def split(data: bytes, cuts: list[int]) -> list[bytes]:
    """Split `data` at the positions in `cuts`, which must be in ascending order."""
    edges = [0, *cuts, len(data)]
    return [data[start:end] for start, end in itertools.pairwise(edges)]


def _around_line_ends(data: bytes) -> list[int]:
    """Return cut positions that alternate between the middle and the end of a CRLF."""
    cuts: list[int] = []
    at = data.find(b"\r\n")
    while at >= 0 and len(cuts) < MAX_CUTS:
        is_between_cr_and_lf = len(cuts) % 2 == 0
        cut = at + 1 if is_between_cr_and_lf else at + 2
        if cut < len(data):
            cuts.append(cut)
        at = data.find(b"\r\n", at + 2)
    return cuts


def _anywhere(data: bytes) -> list[int]:
    """Return pseudo-random cut positions, seeded with the checksum of `data`.

    A stored input must be cut alike in every replay and every version of Python, so this is a fixed
    linear congruential generator instead of `random`.
    """
    state = zlib.crc32(data)
    count = 1 + state % min(MAX_CUTS, len(data) - 1)
    cuts: set[int] = set()
    for _ in range(count):
        state = (state * 1664525 + 1013904223) % 2**32
        cuts.add(1 + state % (len(data) - 1))
    return sorted(cuts)


def _difference(
    whole: ParseOutcome, chunked: ParseOutcome, subject: Implementation
) -> tuple[str, object, object] | None:
    """Return the aspect in which two outcomes differ and both values, or None if they agree."""
    same_text = not subject.states_reasons or whole.error == chunked.error
    if (whole.error is None) != (chunked.error is None) or not same_text:
        return "verdict", whole.error, chunked.error
    left = view(whole.frames)
    right = view(chunked.frames)
    if left == right:
        return None
    return "sequence of frames", left, right


def _kind(data: bytes, subject: Implementation) -> str:
    """Return the part of the crash key that states whether the stream is valid.

    Misreading a valid stream is a different bug from misreading a malformed one.
    """
    units = scan(data, resp3=subject.resp3)
    broken = any(map(is_broken, units)) or (subject.commands and any(map(not_a_command, units)))
    return "of a broken stream" if broken else _PROPER
