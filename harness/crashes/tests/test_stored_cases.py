"""The file of a generated input has its calls or values, and survives the editors of its users."""

import dataclasses

import pytest

from fuzzfarm.harness.crashes import stored_cases
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value, attached, digest, meaning_of

DECISIONS = b"\x00\xff\r\nA"
CALLS = Meaning(choices=digest(DECISIONS), calls=("open()", "set('\u65e5', 'x', 2)"))
OBJECT = Value("order", "shop.Order(1)", ("shop",), state="12ab")
STEPS = Meaning(
    (Step("add", (Value("key", "'a'"), OBJECT), code="34cd"), Step("tick")), digest(DECISIONS)
)
SAVED = {
    "unchanged": lambda text: text,
    "Windows": lambda text: b"\xef\xbb\xbf" + text.replace(b"\n", b"\r\n"),
    "no last line break": lambda text: text.rstrip(),
    "comments": lambda text: text.replace(b"\n", b"  \n\n# a comment\n"),
}


@pytest.mark.parametrize("meaning", [CALLS, STEPS], ids=["calls", "steps"])
@pytest.mark.parametrize("way", SAVED)
def test_a_file_gives_its_meaning_back(meaning, way):
    content = SAVED[way](stored_cases.encoded(attached(DECISIONS, meaning)))
    data = stored_cases.input_in(content, is_trusted=True)
    assert (data, meaning_of(data)) == (DECISIONS, meaning)


def test_a_file_from_elsewhere_runs_no_code_of_its_own():
    content = stored_cases.encoded(attached(DECISIONS, STEPS))
    meaning = meaning_of(stored_cases.input_in(content, is_trusted=False))
    assert [value.source for value in meaning.values()] == ["'a'", ""]


@pytest.mark.parametrize("content", [b"", b"calls 1\nnew 3\n", b"test case 10\n", DECISIONS])
def test_other_inputs_are_no_test_cases(content):
    assert stored_cases.input_in(content, is_trusted=True) is content


@pytest.mark.parametrize("lines", [b"", b'{"rule": "add"', b'{"arguments": 3}', b"{" * 9999])
def test_a_damaged_file_is_rejected(lines):
    with pytest.raises(ValueError, match="test case"):
        stored_cases.input_in(b"test case 1\n" + lines, is_trusted=True)


@pytest.mark.parametrize(
    ("calls", "has_failed", "is_repeated"),
    [
        (CALLS.calls, False, True),
        ((*CALLS.calls, "close()"), False, True),
        (CALLS.calls[:1], False, False),
        (CALLS.calls[:1], True, True),
        (("open()", "get('a')"), True, False),
        ((), True, False),
    ],
)
def test_a_replay_has_to_make_the_stored_calls(calls, has_failed, is_repeated):
    assert CALLS.is_repeated_by(Meaning(calls=calls), has_failed=has_failed) is is_repeated


@pytest.mark.parametrize(("generator", "is_repeated"), [("6.140", True), ("6.190", False)])
def test_another_hypothesis_has_to_draw_the_same_values(generator, is_repeated):
    step = Step("add", draws=(Value("size", "1"),), code="34cd", draw_sites=1)
    other = dataclasses.replace(step, draws=(Value("size", "2"),))
    stored = Meaning((step,), generator="6.140")
    replayed = Meaning((other,), generator=generator)
    assert stored.is_repeated_by(replayed, has_failed=False) is is_repeated
