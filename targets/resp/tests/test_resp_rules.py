"""Each rule catches a wrong parser, whatever its classes, and no correct one."""

import pytest

from fuzzfarm.targets.resp.checks import chunks, parse, roundtrip, rules
from fuzzfarm.targets.resp.inputs.examples import examples
from fuzzfarm.targets.resp.inputs.samples import SAMPLES
from fuzzfarm.targets.resp.subjects.code_trials import TRIALS
from fuzzfarm.targets.resp.tests import own_parsers, own_resp3
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.same_failure import error_of

pytestmark = pytest.mark.integration
CHECKS = {"roundtrip": roundtrip.check, "chunks": chunks.check, "parse": parse.check}
STYLES = [own_resp3.native, own_resp3.like_a_client, own_resp3.with_offsets, own_resp3.as_tuples]
BROKEN = {
    rules.VALUES: ("lost-sign", ""),
    rules.BYTES_USED: ("repeats", ""),
    rules.WAITS: ("early-end", ""),
    rules.DISTINCT: ("empty-array-for-null", ""),
    rules.RETURNS: ("", "returns=integer as float"),
    rules.NEGATIVE_LENGTHS: ("any-length any-trailer", ""),
    rules.NUMBERS: ("letters-are-zero", ""),
    rules.STRICT: ("any-trailer", "strict"),
    rules.REJECTS: ("any-trailer", "rejects=missing-crlf"),
    rules.FAILS_FAST: ("waits-for-number", "fails-fast"),
    rules.MAX_DEPTH: ("deeper", "max-depth=8"),
    rules.MAX_ELEMENTS: ("", "max-elements=5"),
    rules.MAX_BULK_BYTES: ("", "reads=commands&max-bulk-bytes=123456789"),
    rules.LINEAR: ("", "linear"),
}


@pytest.fixture(autouse=True)
def _measure_nothing(monkeypatch):
    monkeypatch.setattr(resource, "every", resource.NEVER)


def adapted(code, declarations=""):
    return own_code.jobs("resp", code, declarations)[1]


def run_examples(subject, names=CHECKS):
    for name in names:
        for data in examples(name):
            CHECKS[name](data, subject)


def test_each_rule_has_a_wrong_parser():
    table = own_code.rules_of("resp")
    assert {*BROKEN, rules.REPEATED_KEYS, rules.ATTRIBUTES} == set(table)  # see below for those


@pytest.mark.nightly_cases("max-depth", "distinct")
@pytest.mark.parametrize("rule", BROKEN, ids=lambda rule: rule.name)
def test_a_wrong_parser_breaks_its_rule(rule, monkeypatch):
    bugs, declarations = BROKEN[rule]
    monkeypatch.setattr(own_parsers, "BUGS", set(bugs.split()))
    assert own_code.breaks(
        "resp", own_parsers.Fed, declarations, rule, measures=rule is rules.LINEAR
    )


@pytest.mark.nightly_cases("like_a_client", "with_offsets")
@pytest.mark.parametrize("code", STYLES)
def test_a_correct_parser_shows_all_types_and_passes(code):
    assert SAMPLES.keys() - adapted(code).style.forms == {"inline"}
    assert own_code.failures("resp", code, "resp3") == {}


@pytest.mark.parametrize("code", [own_resp3.native, own_resp3.with_offsets])
@pytest.mark.parametrize(
    ("kind", "change"),
    [
        ("#", lambda flag: not flag),
        (",", lambda number: round(number, 5)),
        (":", float),
        ("(", abs),
        ("-", lambda text: text[:-1]),
        ("!", lambda text: text[:-1]),
        ("=", bytes.strip),
        ("%", lambda items: items[::-1]),
        ("~", lambda items: items[1:]),
        (">", lambda items: items[:1]),
        ("|", lambda items: items[:1]),
        ("*", lambda items: items + items[2:3]),
    ],
)
def test_a_change_of_any_type_is_found_without_declarations(code, kind, change, monkeypatch):
    subject = adapted(code)
    monkeypatch.setitem(own_resp3.CHANGES, kind, change)
    with pytest.raises(Violation):
        run_examples(subject, ["parse"])


@pytest.mark.parametrize(
    "beside",
    [b"+OK\r\n", b"-MOVED 1 a\r\n", b"%2\r\n+a\r\n+b\r\n+a\r\n+c\r\n"],
    ids=["constant", "specific-error", "equal-keys"],
)
def test_an_excuse_covers_only_its_own_element(beside, monkeypatch):
    monkeypatch.setitem(own_resp3.CHANGES, "+", lambda text: text == b"OK" or text)
    subject, stream = adapted(own_resp3.native), b"*2\r\n%b:-5\r\n" % beside
    parse.check(stream, subject)
    monkeypatch.setitem(own_resp3.CHANGES, ":", abs)
    with pytest.raises(Violation, match="an integer"):
        parse.check(stream, subject)


def test_a_returned_rejection_or_a_later_odd_frame_excuses_no_valid_frame(monkeypatch):
    monkeypatch.setitem(own_resp3.CHANGES, "+", lambda _: ValueError())
    subject = adapted(own_resp3.native)
    parse.check(b"+\xff\r\n", subject)
    with pytest.raises(Violation, match="a simple string"):
        parse.check(b"+a\r\n$01\r\n", subject)


def test_a_parser_owes_only_the_part_of_resp3_that_it_has_shown(monkeypatch):
    monkeypatch.setattr(own_resp3, "UNKNOWN", set("~|(!"))
    subject = adapted(own_resp3.native)
    run_examples(subject)
    own_resp3.UNKNOWN.add("%")
    with pytest.raises(Violation, match="rejects valid input"):
        run_examples(subject)


REPEATED = b"%3\r\n+a\r\n:1\r\n+b\r\n:2\r\n+a\r\n:3\r\n"


@pytest.mark.parametrize(
    ("kept", "is_right"),
    [
        ([b"a", 1, b"b", 2], True),
        ([b"a", 3, b"b", 2], True),
        ([b"b", 2, b"a", 3], True),
        ([b"a", 3], False),
        ([b"a", None, b"b", 2], False),
        ([b"a", 3, b"b", None], False),
    ],
)
def test_a_map_may_keep_any_value_of_a_repeated_key_and_all_others(kept, is_right, monkeypatch):
    subject = adapted(own_resp3.native)
    monkeypatch.setitem(own_resp3.CHANGES, "%", lambda _: kept)
    error = error_of(parse.check, b"*1\r\n" + REPEATED, subject)
    assert (error and error.broken) is (None if is_right else rules.REPEATED_KEYS)


def test_a_bug_in_another_type_is_not_blamed_on_a_repeated_key(monkeypatch):
    monkeypatch.setitem(own_resp3.CHANGES, ":", abs)
    parse.check(REPEATED.replace(b":2", b":-2"), adapted(own_resp3.native))


@pytest.mark.parametrize(
    ("stream", "is_right"),
    [
        (b"|1\r\n+a\r\n:1\r\n:2\r\n", True),
        (b"*1\r\n|1\r\n+a\r\n:1\r\n:2\r\n", False),
        (b"%1\r\n+k\r\n|0\r\n+v\r\n", False),
    ],
)
def test_an_attribute_may_be_a_value_of_its_own_but_no_element(stream, is_right, monkeypatch):
    monkeypatch.setattr(own_resp3, "FRAMES_AFTER_ATTRIBUTE", 0)
    error = error_of(parse.check, stream, adapted(own_resp3.native))
    assert (error and error.broken) is (None if is_right else rules.ATTRIBUTES)


@pytest.mark.parametrize(
    ("unknown", "declarations", "is_owed"),
    [
        ("!", "", True),
        ("!", "lacks=bulk-errors", False),
        ("!~", "", False),
        ("!-", "", False),
        ("!~", "resp3", True),
    ],
)
def test_a_parser_of_the_rest_of_resp3_owes_bulk_errors(
    unknown, declarations, is_owed, monkeypatch
):
    monkeypatch.setattr(own_resp3, "UNKNOWN", set(unknown))
    error = error_of(parse.check, SAMPLES["!"].frame, adapted(own_resp3.native, declarations))
    assert ("rejects or changes a bulk error" in str(error)) == is_owed


def test_resp3_does_not_let_a_parser_give_up_the_old_nulls(monkeypatch):
    monkeypatch.setattr(own_resp3, "UNKNOWN", {b"$-1"})
    parse.check(b"$-1\r\n", adapted(own_resp3.native, "resp3"))
    with pytest.raises(Violation, match="rejects valid input"):
        parse.check(b"$-1\r\n", adapted(own_resp3.native, "resp3&provides=null-strings"))


def test_a_negative_length_gives_no_further_elements(monkeypatch):
    monkeypatch.setattr(own_parsers, "BUGS", {"any-length"})
    with pytest.raises(Violation, match="data for a negative length"):
        parse.check(b"*9\r\n$-7\r\n", adapted(own_parsers.with_count))


@pytest.mark.parametrize("number", [b"0" * 5000, b"-" + b"0" * 5000, b"0" * 5000 + b"7"], ids=len)
def test_a_big_number_may_lose_any_number_of_leading_zeros(number):
    chunks.check(b"(%b\r\n" % number, own_code.shipped("resp", "reference"))


def test_the_trial_of_each_word_has_enough_inputs():
    for code in (own_resp3.native, own_parsers.commands_only):
        for trial in TRIALS.features(adapted(code)):
            assert trial.key == "linear" or len(trial.inputs) >= 3, trial.declaration
