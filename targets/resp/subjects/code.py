"""The adapter of the user's own parser, which is selected as `resp@MODULE:NAME`."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
from collections.abc import Iterable, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject import readers
from fuzzfarm.targets.frontends.pyfunction.as_subject.sampling import Sampler, adapter
from fuzzfarm.targets.resp.checks import general_rules, rules
from fuzzfarm.targets.resp.checks.scan import scan
from fuzzfarm.targets.resp.interface import (
    COMMANDS,
    REPLIES,
    Features,
    Implementation,
    ParseOutcome,
    Style,
    Trait,
)
from fuzzfarm.targets.toolkit.values import scalars

SHAPES: Final = (
    "parse(bytes), which returns a value with the number of bytes used or with the rest",
    "a class with feed(bytes), which returns the values or has a method that does",
    "read(stream) for a file, a socket or an asyncio stream",
)
_NO_TEXT: Final = b"\xff\xfe"
_REPLIES: Final = {b"+PONG\r\n": b"PONG", b":42\r\n": b"42", b"$4\r\nbulk\r\n": b"bulk"}
"""Frames that are no commands, and their data."""


@adapter("resp", SHAPES)
def adapt(sampler: Sampler) -> Implementation:
    """Return the user's parser as a subject."""
    code = sampler.code
    reader = sampler.choose(readers.fitting(sampler, _SAMPLE), code.missing_method())
    reader = readers.under_contract(sampler, reader, _SAMPLE)

    def read(chunks: Iterable[bytes]) -> ParseOutcome:
        chunks = tuple(chunks)
        values, rejection = reader(chunks)
        if rejection is not None and len(chunks) == 1:
            code.note_rejection(chunks[0], rejection)
        return ParseOutcome(values, rejection)

    features = code.features(Features)
    if not features.reads:
        owes_replies = sampler.owes(Trait.REPLIES, is_observed=_reads_replies(reader))
        features = dataclasses.replace(features, reads=REPLIES if owes_replies else COMMANDS)
    style = _style(sampler, reader)
    style = dataclasses.replace(
        style, misreads_null=general_rules.misreads_null(read, features, style)
    )
    return Implementation(
        str(code.name),
        read,
        features,
        style,
        require_general_rules=functools.partial(
            general_rules.require, features=features, style=style
        ),
        cost_rule=rules.LINEAR,
        resumes=reader.resumes,
        modules=code.modules,
    )


def _texts(value: object) -> list[bytes]:
    return [
        scalar if isinstance(scalar, bytes) else str(scalar).encode(errors="replace")
        for scalar in scalars(value)
    ]


def _fits(values: Sequence[object]) -> bool:
    """Return whether these are the two commands. A wrong value is for the checks to report."""
    if len(values) != 2:
        return False
    first, second = (b" ".join(_texts(value)).upper() for value in values)
    # A function that only cuts the stream into frames leaves their headers in the text.
    is_parsed = b"$" not in first or b"KEY" in first.split(b" ")
    # Parts of GET and PING suffice, so that a parser which is off by one byte is still recognized.
    return is_parsed and b"GE" in first and b"IN" in second and b"PIN" not in first


def _split(data: bytes) -> list[bytes]:
    return [data[unit.start : unit.end] for unit in scan(data, resp3=True)]


_SAMPLE: Final = readers.Sample(
    b"*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n", b"*1\r\n$4\r\nPING\r\n", _fits, _split, b"*x\r\n"
)


def _reads_replies(reader: readers.Reader) -> bool:
    """Return whether the parser reads any frame that is no command.

    One frame is enough, so that one bug cannot switch the checks of all off.
    """
    for frame, data in _REPLIES.items():
        values = _values(reader, frame)
        if len(values) == 1 and data in _texts(values[0]):
            return True
    return False


def _style(sampler: Sampler, reader: readers.Reader) -> Style:
    values = _values(reader, _SAMPLE.first)
    command = scalars(values)
    replies = [scalars(_values(reader, frame)) for frame in _REPLIES]
    errors = _values(reader, b"-ERR no\r\n")
    has_class = bool(errors) and type(errors[0]).__module__ != "builtins"
    is_plain = len(command) == 2 and all(len(found) <= 1 for found in replies)
    if values and type(values[0]) is list:  # a class of the parser's own may have further fields
        is_plain = sampler.owes(Trait.PLAIN_LISTS, is_observed=is_plain)
    binary = scalars(_values(reader, b"*2\r\n$3\r\nGET\r\n$2\r\n%s\r\n" % _NO_TEXT))
    is_lossless = any(form in binary for form in general_rules.lossless_forms(_NO_TEXT))
    keeps_bytes = sampler.owes(Trait.BINARY_STRINGS, is_observed=is_lossless)
    return Style(
        is_plain=is_plain,
        decodes="key" in command and not keeps_bytes,
        keeps_bytes=keeps_bytes,
        hides_null=reader.hides_null,
        error_class=type(errors[0]) if has_class else None,
    )


def _values(reader: readers.Reader, stream: bytes) -> tuple[object, ...]:
    with contextlib.suppress(Exception):  # this is a crash, which the checks will find
        return reader([stream]).values
    return ()
