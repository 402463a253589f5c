"""Each rule catches a wrong parser, whatever its classes, and no correct one."""

import dataclasses

import pytest

from fuzzfarm.targets.resp.checks import chunks, differential, parse, roundtrip, rules
from fuzzfarm.targets.resp.inputs.examples import examples
from fuzzfarm.targets.resp.inputs.samples import SAMPLES
from fuzzfarm.targets.resp.interface import Implementation, incremental
from fuzzfarm.targets.resp.subjects.code_trials import TRIALS
from fuzzfarm.targets.resp.subjects.reference import reference
from fuzzfarm.targets.resp.tests import faulty_resp, own_parsers, own_resp3
from fuzzfarm.targets.tests import own_code
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation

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
    assert list(BROKEN) == table[: table.index(rules.MALFORMED)]  # the rest is for built-in ones


@pytest.mark.parametrize("rule", BROKEN, ids=lambda rule: rule.name)
def test_a_wrong_parser_breaks_its_rule(rule, monkeypatch):
    bugs, declarations = BROKEN[rule]
    monkeypatch.setattr(own_parsers, "BUGS", set(bugs.split()))
    assert own_code.breaks(
        "resp", own_parsers.Fed, declarations, rule, measures=rule is rules.LINEAR
    )


@pytest.mark.parametrize("code", STYLES)
def test_a_correct_parser_shows_all_types_and_passes(code):
    assert SAMPLES.keys() - adapted(code).style.forms == {"inline"}
    assert own_code.failures("resp", code, "resp3") == {}


@pytest.mark.parametrize("code", STYLES)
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


def test_resp3_does_not_let_a_parser_give_up_the_old_nulls(monkeypatch):
    monkeypatch.setattr(own_resp3, "UNKNOWN", {b"$-1"})
    parse.check(b"$-1\r\n", adapted(own_resp3.native, "resp3"))
    with pytest.raises(Violation, match="rejects valid input"):
        parse.check(b"$-1\r\n", adapted(own_resp3.native, "resp3&provides=null-strings"))


def test_a_negative_length_gives_no_further_elements(monkeypatch):
    monkeypatch.setattr(own_parsers, "BUGS", {"any-length"})
    with pytest.raises(Violation, match="data for a negative length"):
        parse.check(b"*9\r\n$-7\r\n", adapted(own_parsers.with_count))


def test_another_parser_may_reject_what_the_reference_reads_as_null():
    subject = Implementation("other", incremental(faulty_resp.Strict), baselines=(reference,))
    differential.check(b":1\r\n$-5\r\n", subject)
    subject = dataclasses.replace(subject, read=incremental(faulty_resp.EmptyForNull))
    with pytest.raises(Violation, match="an error or a null is expected"):
        differential.check(b"$-5\r\n", subject)


@pytest.mark.parametrize("number", [b"0" * 5000, b"-" + b"0" * 5000, b"0" * 5000 + b"7"], ids=len)
def test_a_big_number_may_lose_any_number_of_leading_zeros(number):
    chunks.check(b"(%b\r\n" % number, reference())


def test_the_trial_of_each_word_has_enough_inputs():
    for code in (own_resp3.native, own_parsers.commands_only):
        for trial in TRIALS.features(adapted(code)):
            assert trial.key == "linear" or len(trial.inputs) >= 3, trial.declaration


def test_the_examples_pass_on_the_reference():
    run_examples(reference())
