"""The check `parse` of the parser with injected bugs."""

from __future__ import annotations

from fuzzfarm.reports.bench.planted.parser import Parser


def check(data: bytes, subject: Parser) -> None:
    """Parse the input, which must not raise an exception."""
    subject.parse(data)
