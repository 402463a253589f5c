"""`differential` demands no quirk of the reference of another parser."""

import dataclasses

import pytest

from fuzzfarm.targets.resp.checks import differential, rules
from fuzzfarm.targets.resp.checks.specification import OLD_NULLS
from fuzzfarm.targets.resp.inputs.frames import Array, Bulk, Integer, Map
from fuzzfarm.targets.resp.interface import RESP3, Implementation, ParseOutcome, Style
from fuzzfarm.targets.resp.subjects.reference import reference_resp3
from fuzzfarm.targets.toolkit.oracles import Violation


def answering(*frames, error=None):
    """Return a parser that reads a first frame `:1`, and gives this outcome for the rest."""

    def read(chunks):
        if b"".join(chunks) == b":1\r\n":
            return ParseOutcome((Integer(1),), None)
        return ParseOutcome((Integer(1), *frames), error)

    merges = frozenset({"big number as bulk"})
    return Implementation("other", read, RESP3, merges=merges, baselines=(reference_resp3,))


@pytest.mark.parametrize(
    "frame",
    [
        *(b"$-5\r\n", b"*1\r\n*-2\r\n", b"%-1\r\n", b"!-1\r\n", b"$-0\r\n\r\n", b"$-1\r\n"),
        *(b"$1\r\naXY", b"$1\r\naX", b"$01\r\na\r\n", b"*+0\r\n", b"+a\nb\r\n"),
        *(b",1.\r\n", b",+inf\r\n", b">0\r\n", b"*1\r\n>1\r\n+a\r\n"),
        *(b":x", b"!!", b"#x", b"=1\r\n", b"=9\r\ntxt;"),
    ],
)
def test_a_parser_may_reject_what_the_reference_tolerates(frame):
    differential.check(b":1\r\n" + frame, answering(error="malformed"))


@pytest.mark.parametrize(
    ("frame", "values"),
    [
        (b"?abc", ()),
        (b"$?\r\n", ()),
        (b"*?\r\n.\r\n", (Array(()),)),
        (b"(007\r\n", (Bulk(b"007"),)),
        (b"(+7\r\n", (Bulk(b"+7"),)),
    ],
)
def test_a_parser_may_read_on_or_keep_a_spelling(frame, values):
    differential.check(b":1\r\n" + frame, answering(*values))


@pytest.mark.parametrize(
    ("frame", "subject", "rule"),
    [
        (b"$1\r\na\r\n", answering(error="no"), rules.VALUES),
        (b"$1\r", answering(error="no"), rules.VALUES),
        (b"(007\r\n", answering(Bulk(b"8")), rules.VALUES),
        (
            b"$-1\r\n",
            dataclasses.replace(answering(error="no"), style=Style(forms=OLD_NULLS)),
            rules.VALUES,
        ),
        (b"%-1\r\n", answering(Map(())), rules.MALFORMED),
        (b":x\r\n", answering(Integer(0)), rules.MALFORMED),
        (b"?abc\r\n", answering(), rules.MALFORMED),
    ],
)
def test_the_excuses_cover_no_wrong_answer(frame, subject, rule):
    with pytest.raises(Violation) as raised:
        differential.check(b":1\r\n" + frame, subject)
    assert raised.value.broken is rule
