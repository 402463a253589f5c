"""Tests for parsing replies and describing their differences."""

from __future__ import annotations

import pytest

from fuzzfarm.targets.kv.checks.compare import Terms, difference
from fuzzfarm.targets.toolkit.wire.resp_client import Closed, Line, Malformed, Refusal, Replies


class Fed(Replies):
    """A reply parser that receives its data one byte at a time."""

    def __init__(self, data: bytes) -> None:
        super().__init__()
        self._left = data

    def more(self) -> None:
        if not self._left:
            raise Closed("")
        self.feed(self._left[:1])
        self._left = self._left[1:]


@pytest.mark.parametrize(
    ("data", "reply"),
    [
        (b"+OK\r\n", Line(b"OK")),
        (b"-ERR no\r\n", Refusal(b"ERR no")),
        (b":-5\r\n", -5),
        (b"$4\r\na\r\nb\r\n", b"a\r\nb"),
        (b"$-1\r\n", None),
        (b"*-1\r\n", None),
        (b"*2\r\n:1\r\n*1\r\n$0\r\n\r\n", [1, [b""]]),
        (b"_\r\n", None),
        (b"%1\r\n+a\r\n,1.5\r\n", [Line(b"a"), b"1.5"]),
        (b"#t\r\n", 1),
        (b"=7\r\ntxt:a b\r\n", b"a b"),
    ],
)
def test_replies_are_parsed_byte_by_byte(data: bytes, reply: object) -> None:
    found = Fed(data).read()
    assert (found, type(found)) == (reply, type(reply))


@pytest.mark.parametrize("data", [b"?x\r\n", b":x\r\n", b"$1\r\nabc\r\n", b"OK\r\n"])
def test_a_malformed_reply_raises_an_error(data: bytes) -> None:
    with pytest.raises(Malformed):
        Fed(data).read()


@pytest.mark.parametrize(
    ("mine", "theirs", "terms", "description"),
    [
        (1, 1, Terms(), ""),
        (1, 2, Terms(), "another number"),
        (99, 100, Terms(slack=1), ""),
        (-1, 0, Terms(slack=1), "another number"),
        (b"1", 1, Terms(), "a text instead of a number"),
        (Line(b"a"), b"a", Terms(), ""),
        (Line(b"a"), b"b", Terms(), "a line instead of a text"),
        (b"0.10000000000000001", b"0.1", Terms(), ""),
        (b"166.2744", b"166.2742", Terms(), "another text"),
        (b"-0", b"0", Terms(), ""),
        (None, b"", Terms(), "nothing instead of a text"),
        ([b"b", b"a"], [b"a", b"b"], Terms(), "another text"),
        ([b"b", b"a"], [b"a", b"b"], Terms(unordered=True), ""),
        ([b"b", b"1", b"a", b"2"], [b"a", b"2", b"b", b"1"], Terms(pairs=True), ""),
        ([b"b", b"2", b"a", b"1"], [b"a", b"2", b"b", b"1"], Terms(pairs=True), "another text"),
        ([1], [1, 2], Terms(), "fewer items"),
        (Refusal(b"ERR a"), Refusal(b"ERR b"), Terms(), ""),
        (Refusal(b"ERR WRONGTYPE a"), Refusal(b"WRONGTYPE a"), Terms(), ""),
        (Refusal(b"ERR a"), Refusal(b"NOGROUP a"), Terms(), "the error ERR instead of NOGROUP"),
        (Refusal(b"ERR a"), None, Terms(), "an error that the judge has not: a"),
        (1, Refusal(b"ERR no key 's'"), Terms(), "no error where the judge has one: no key"),
        (
            1,
            Refusal(b"ERR Unsupported option abc"),
            Terms(),
            "no error where the judge has one: Unsupported option",
        ),
        (
            [[b"name", b"g", b"lag", 3]],
            [[b"name", b"g", b"lag", 0]],
            Terms(),
            "lag is another number",
        ),
    ],
)
def test_a_difference_is_named_without_values(mine, theirs, terms, description) -> None:
    assert difference(mine, theirs, terms) == description
