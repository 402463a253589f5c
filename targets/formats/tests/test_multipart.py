"""Tests for the strict multipart parser, and for the checks that compare with it."""

from __future__ import annotations

import dataclasses
import random

import pytest

from fuzzfarm.targets.formats import agree, linear, reuse, total
from fuzzfarm.targets.formats.grammar import richest_line
from fuzzfarm.targets.formats.implementation import Implementation, Partner, Refused, Silent
from fuzzfarm.targets.formats.multipart import grammar, reference
from fuzzfarm.targets.formats.multipart.forms import Form, split
from fuzzfarm.targets.formats.multipart.subjects import FormStream, reference_forms
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.drawing import from_random
from fuzzfarm.targets.toolkit.oracles import Violation

TYPE = b"multipart/form-data; boundary=x\r\n"
FIELD = b'--x\r\nContent-Disposition: form-data; name="a"\r\n\r\nb\r\n'
FILE = b'--x\r\nContent-Disposition: form-data; name=f; filename="g h"\r\n\r\n\xff\r\n\r\n'
LAST = b"--x--\r\n"
ONE = TYPE + FIELD + LAST


@pytest.mark.parametrize(
    ("data", "form"),
    [
        (ONE, Form(((b"a", b"b"),))),
        (TYPE + FIELD + FILE + b"--x--", Form(((b"a", b"b"),), ((b"f", b"g h", b"\xff\r\n"),))),
        (ONE.replace(b"b\r\n--x--", b"\r\n--\r\n--x--"), Form(((b"a", b"\r\n--"),))),
        (b"application/x-www-form-urlencoded\r\na=b&c=%64+e", Form(((b"a", b"b"), (b"c", b"d e")))),
        (b"application/x-www-form-urlencoded\r\na;b=c", Form(((b"a;b", b"c"),))),
    ],
)
def test_plain_forms_are_parsed(data: bytes, form: Form) -> None:
    """Fields and files keep their order and their exact contents."""
    assert reference.read(data) == form


@pytest.mark.parametrize(
    "data",
    [
        ONE.replace(b"form-data; b", b"mixed; b"),
        ONE[:-7],
        ONE.replace(b"--x\r\n", b"--x \r\n"),
        ONE.replace(b"--x\r\n", b"--x\n"),
        ONE.replace(b"--x--", b"--x--y"),
        ONE.replace(b'"a"', b'"a\\"'),
        ONE.replace(b'"a"', b'"a"; name=b'),
        ONE.replace(b'name="a"', b'filename="a"'),
        ONE.replace(b"\r\n\r\n", b"\r\nX\r\n\r\n"),
        TYPE + b"preamble\r\n" + FIELD + LAST,
        b"application/x-www-form-urlencoded\r\na=%4",
        b"",
    ],
)
def test_ambiguous_forms_get_no_verdict(data: bytes) -> None:
    """Forms that parsers may interpret differently are not compared."""
    with pytest.raises(Silent):
        reference.read(data)


def test_filename_overrides_the_extended_filename_only_if_documented() -> None:
    """RFC 7578 section 4.2 forbids `filename*`."""
    data = TYPE + FILE.replace(b'"g h"', b"g; filename*=utf-8''i") + LAST
    assert reference.read(data, plain_name_wins=True).files[0][1] == b"g"
    with pytest.raises(Silent):
        reference.read(data)


class _ToTheLineEnd(FormStream):
    """A stream parser that misses a delimiter which is split across chunks."""

    def __init__(self) -> None:
        super().__init__(lambda _content_type, give: lambda chunk: give(chunk.count(b"\r\n")))

    def close(self) -> list[object]:
        return [sum(event for event in super().close() if isinstance(event, int))]


def test_a_parser_that_loses_state_between_chunks_is_detected() -> None:
    """A CRLF that is split across two chunks is still a line ending."""
    subject = dataclasses.replace(reference_forms(), stream=_ToTheLineEnd)
    with pytest.raises(Violation, match="in chunks"):
        reuse.check(b"x\n" + b"\r\n" * 9, subject)


def test_a_different_value_or_a_rejected_form_is_detected() -> None:

    def other(_data: bytes) -> object:
        return Form(())

    def refuse(_data: bytes) -> object:
        raise Refused("too strict")

    for decode, words in ((other, "another value"), (refuse, "refuses what RFC 7578 accepts")):
        subject = Implementation(
            "other", decode, lambda value: value, (Partner("RFC 7578", reference.read, _same),)
        )
        with pytest.raises(Violation, match=words):
            agree.check(ONE, subject)


def _same(value: object) -> object:
    return value


def test_the_grammar_generates_plain_and_unusual_forms() -> None:
    """Between 10 % and 75 % of the inputs are plain."""
    draw = from_random(random.Random(1))
    plain = 0
    for _ in range(2000):
        data = grammar.form(draw)
        try:
            reference.read(data)
        except Silent:
            continue
        plain += 1
    assert 200 < plain < 1500


def test_the_reference_passes_all_checks() -> None:
    rng = random.Random(2)
    subject = reference_forms()
    data = ONE
    for _ in range(500):
        data = grammar.GRAMMAR.mutate(data, 2048, rng)
        for check in (total.check, agree.check, reuse.check):
            check(data, subject)


def test_an_input_is_split_into_content_type_and_body() -> None:
    """The first line ending separates them."""
    assert split(b"a; b=c\r\nd\r\ne") == (b"a; b=c", b"d\r\ne")
    assert split(b"a\nb") == (b"a", b"b")
    assert b"".join(grammar.tokens(bytes(range(256)))) == bytes(range(256))


def _looks_back_in_each_line(data: bytes) -> object:
    for line in data.splitlines():
        for at in range(len(line)):
            line.rfind(b"\0\1", 0, at)
    return data


@pytest.mark.integration
def test_a_line_is_grown_in_place(monkeypatch: pytest.MonkeyPatch) -> None:
    """The cost of one long line is detected even though the rest of the form is short."""
    monkeypatch.setattr(resource, "every", 1)
    slow = Implementation(
        name="slow",
        decode=_looks_back_in_each_line,
        normal=lambda value: value,
        cuts=lambda data: [len(data)],
        payload=richest_line,
    )
    with pytest.raises(Violation, match="linear in a payload: time grows"):
        linear.check(ONE, slow)
    linear.check(ONE, dataclasses.replace(slow, payload=None))


def test_the_richest_line_can_be_replaced() -> None:
    """Reinserting the same line restores the input.

    An input without punctuation has no such line.
    """
    found = richest_line(ONE)
    assert found is not None
    line, whole = found
    assert line == FIELD.splitlines()[1]
    assert whole(line) == ONE
    assert whole(line + b"!") == ONE.replace(line, line + b"!")
    assert richest_line(b"a\r\nb") is None


def test_only_total_checks_the_side_effects_of_decoding() -> None:
    """A flood of log records on every input would otherwise mask the other checks' findings."""

    def flooded(data: bytes) -> None:
        raise Violation("total: a flood", str(len(data)))

    form = dataclasses.replace(reference_forms(), aftermath=flooded)
    with pytest.raises(Violation, match="a flood"):
        total.check(ONE, form)
    for check in (agree.check, linear.check):
        check(ONE, form)
