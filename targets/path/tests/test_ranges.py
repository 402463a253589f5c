"""Ranges are checked against RFC 9110, wherever it is unambiguous."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.path.checks import ranges
from fuzzfarm.targets.path.checks.response import Answer

CONTENT = bytes(range(100))


@pytest.mark.parametrize(
    ("requested", "found"),
    [
        (b"bytes=0-4", ((0, 4),)),
        (b"BYTES=5-", ((5, 99),)),
        (b"bytes=-5", ((95, 99),)),
        (b"bytes=-500", ((0, 99),)),
        (b"bytes=90-500", ((90, 99),)),
        (b"bytes=0-0, 2-2,", ((0, 0), (2, 2))),
        (b"bytes=100-,5-5", ((5, 5),)),
        (b"bytes=100-", ()),
        (b"bytes=-0", ()),
    ],
)
def test_valid_ranges_are_parsed(requested: bytes, found: tuple[tuple[int, int], ...]) -> None:
    """A range is clipped to the end of the file, and dropped if it starts after the end."""
    parsed = ranges.parse(requested, len(CONTENT))
    assert parsed is not None
    assert parsed.found == found


@pytest.mark.parametrize(
    "requested", [b"bytes=5-4", b"bytes=-", b"bytes=a-", b"bytes= 0-1", b"items=0-1", b"0-1"]
)
def test_malformed_ranges_and_other_units_are_not_parsed(requested: bytes) -> None:
    assert ranges.parse(requested, len(CONTENT)) is None


def part(first: int, last: int, size: object = 100) -> Answer:
    """Return a 206 response with one range of the file."""
    content_range = b"bytes %d-%d/%s" % (first, last, str(size).encode())
    return Answer(206, ((b"content-range", content_range),), CONTENT[first : last + 1])


def parts(*spans: tuple[int, int], separator: bytes = b"\r\n") -> Answer:
    """Return a 206 response with several ranges in a multipart body."""
    body = b"".join(
        b"--x\r\nContent-Range: bytes %d-%d/100\r\n\r\n%b\r\n" % (*span, part(*span).body)
        for span in spans
    )
    body = body.replace(b"\r\n", separator) + b"--x--" + separator
    return Answer(206, ((b"content-type", b"multipart/byteranges; boundary=x"),), body)


@pytest.mark.parametrize(
    ("requested", "answer", "problem"),
    [
        (b"bytes=0-4", part(0, 4), ""),
        (b"bytes=-5", part(95, 99), ""),
        (b"bytes=-500", part(0, 99, "*"), ""),
        (b"bytes=0-1,3-4", part(0, 4), ""),
        (b"bytes=0-4", part(0, 3), "another part than was asked for"),
        (b"bytes=-5", part(0, 4), "another part than was asked for"),
        (b"bytes=0-4", part(0, 4, 99), "a part that cannot be"),
        (b"bytes=5-4", part(4, 4), "a part for a range that ends before it starts"),
        (b"bytes=100-", part(99, 99), "a part for a range outside the file"),
        (b"items=0-4", part(0, 4), "a part for a range of an unknown unit"),
        (b"bytes=0-1,5-6", parts((0, 1), (5, 6)), ""),
        (b"bytes=0-1,5-6", parts((0, 1), (5, 7)), "another part than was asked for, among several"),
        (b"bytes=0-1", parts((0, 1)), "several parts for one range"),
        (
            b"bytes=0-1,5-6",
            parts((0, 1), (5, 6), separator=b"\n"),
            "parts that cannot be told apart",
        ),
        (b"bytes=" + b"0-," * 400, parts(*[(0, 99)] * 400), "parts that take many times the file"),
    ],
)
def test_only_a_wrong_partial_response_is_reported(
    requested: bytes, answer: Answer, problem: str
) -> None:
    assert ranges.part_problem(answer, CONTENT, requested) == problem


@pytest.mark.parametrize(
    ("requested", "content_range", "problem"),
    [
        (b"bytes=100-", b"bytes */100", ""),
        (b"bytes=5-4", b"bytes */100", ""),
        (b"bytes=0-,1-", b"bytes */100", ""),
        (b"bytes=-5", b"bytes */100", "a range inside the file has status 416"),
        (b"bytes=-101", b"bytes */100", "a suffix longer than the file has status 416"),
        (b"BYTES=0-5", b"bytes */100", "a unit in capitals has status 416"),
        (b"bytes=,0-5", b"bytes */100", "a range beside an empty one has status 416"),
        (b"items=0-4", b"bytes */100", "a range of an unknown unit has status 416"),
        (b"bytes=100-", b"*/100", "416 with a malformed Content-Range"),
        (b"bytes=100-", b"bytes */99", "416 with the size of another file"),
    ],
)
def test_only_a_wrong_416_response_is_reported(
    requested: bytes, content_range: bytes, problem: str
) -> None:
    answer = Answer(416, ((b"content-range", content_range),))
    assert ranges.refusal_problem(answer, CONTENT, requested) == problem
