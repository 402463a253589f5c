"""The lines of the protocol, and the reference that describes them."""

import contextlib
import math
import pathlib
import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fuzzfarm.targets.tests.own_code import interfaces_of
from fuzzfarm.targets.toolkit.program import settings, together, wire
from fuzzfarm.targets.toolkit.program.wire import MalformedError, Request, Status

PAGE = pathlib.Path(__file__).resolve().parents[4] / "docs/reference/programs.md"
TARGETS = ("sql", "resp", "path", "mysql", "wasm", "kv", "gossip", "scheduler")


@given(st.lists(st.text() | st.binary() | st.integers()))
def test_a_reply_reads_the_words_of_a_request(arguments):
    _, _, *words = Request("call", 0, tuple(arguments)).line().split()
    assert wire.reply_in(b" ".join([b"ok [", *words, b"]"])) == (Status.OK, arguments)


@given(
    st.lists(st.sampled_from([b"ok", b"reject", b"[", b"]", b"s6", b"x", b"e61", b"-", b"\xff"]))
)
def test_any_line_is_a_reply_or_malformed(words):
    with contextlib.suppress(MalformedError):
        assert wire.reply_in(b" ".join(words)).status.value == words[0]


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        (b"", "begins with ''"),
        (b"ok", "has 0 values"),
        (b"ok 1 2", "has 2 values"),
        (b"ok [ 1", r"a \[ that is not closed"),
        (b"ok 1 ]", r"a \] that closes nothing"),
        (b"ok [ 1 }", "a } that closes nothing"),
        (b"ok { 1 }", "a key without its value"),
        (b"fail often s s", "fail ORIGIN"),
        (b"fail thrown s", "fail ORIGIN"),
        (b"ok s6", "'s6', which is no value"),
        (b"reject 1", "no string after reject"),
    ],
)
def test_a_malformed_reply_names_its_flaw(line, reason):
    with pytest.raises(MalformedError, match=reason):
        wire.reply_in(line)


def test_each_language_s_spelling_of_a_float_is_read():
    *finite, last = wire.reply_in(b"ok [ +1.5e+00 -0.0 inf +Inf -Infinity NaN ]").value
    assert finite == [1.5, 0.0, math.inf, math.inf, -math.inf]
    assert math.isnan(last)


def test_a_reply_may_be_nested_beyond_the_limit_of_recursion():
    value = wire.reply_in(b"ok " + b"[ " * 50_000 + b"] " * 50_000).value
    depth = 1
    while value:
        value, depth = value[0], depth + 1
    assert depth == 50_000


def test_a_map_keeps_keys_that_python_could_not_hash_or_find_again():
    value = wire.reply_in(b"ok { [ 1 ] s61 NaN 2 NaN 3 }").value
    assert repr(value) == "{[1]: 'a', nan: 2, nan: 3}"


def test_the_example_in_the_reference_is_valid():
    first, *replies, of_threads = re.findall(r"(?m)^< (.*)", PAGE.read_text())
    assert "normalize" in wire.greeting_in(first.encode()).operations
    assert [wire.reply_in(line.encode()).value for line in replies] == ["SELECT ?", None, "no"]
    add, other = (wire.Request("store.add", 5, ("a", b"1"), number) for number in (0, 1))
    rounds = [[[add], [add]], [[other], [wire.Request("store.get", 5, ("a",), 1)]]]
    assert f"> {together.line_of(rounds).decode()}" in PAGE.read_text()
    assert len(together.reply_in(of_threads.encode(), rounds).rounds) == 2


@pytest.mark.parametrize("target", TARGETS)
def test_the_reference_has_each_operation_and_marks_the_optional_ones(target):
    text = PAGE.read_text().partition("## Operations")[2]
    for interface in interfaces_of(target):
        for operation in interface.operations:
            assert f"`{operation.name}`" in text
            assert (f"*`{operation.name}`*" in text) == operation.is_optional


def test_the_reference_has_each_key():
    text = PAGE.with_name("configuration.md").read_text().partition("### Programs")[2]
    table = text.partition("\n## ")[0]
    assert [key for key in settings.KEYS if f"| `{key}` |" not in table] == []


@pytest.mark.parametrize(
    "line",
    [
        b"ok null",
        b"together 0 1 2 ok null",
        b"together 0 1 2 ok null & ok null",
        b"together 0 2 1 ok null & 3 4 ok null",
        b"together 0 1 2 ok null & 3 4 ok null | 1 2 ok null & 3 4 ok null",
    ],
)
def test_a_reply_to_threads_needs_two_readings_for_each_call(line):
    get = wire.Request("store.get", 0, ("a",), 0)
    with pytest.raises(wire.MalformedError):
        together.reply_in(line, [[[get], [get]]])
