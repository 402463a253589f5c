"""The judgement of differences, with versions that are functions of a number."""

import pytest

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.focus import Focus
from fuzzfarm.harness.revisions.diff import changed_words, subject_regressions
from fuzzfarm.harness.revisions.diff.subject_regressions import Regressions
from fuzzfarm.harness.revisions.diff.subject_search import Search
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.harness.workers.protocol.comparisons import (
    VALID,
    WIDE,
    Answer,
    Operation,
    Verdict,
    data_of,
    key_of,
)
from fuzzfarm.targets.toolkit import claims


class Version:
    """A version that is wrong for some bytes. Each byte of an input is a claim.

    The simpler claims of a byte are the smaller ones of its ten, and the similar ones lie above it.
    """

    ends = 0

    def __init__(self, wrong, equivalent=()):
        self.wrong = wrong
        self.equivalent = equivalent

    def cpu_s(self):
        return 0.0

    def ask(self, operation, keys):
        return [self.ask_one(operation, key) for key in keys]

    def ask_one(self, operation, item=None):
        match operation:
            case Operation.CLAIMS:
                return claims_of(data_of(item))
            case Operation.REDUCING_WORK:
                return 100
            case Operation.SMALLER_CLAIMS:
                (byte,) = data_of(item[0])
                return claims_of(range(byte // 10 * 10, byte))[item[1] : item[2]]
            case Operation.MUTATED_CLAIMS:
                (byte,) = data_of(item)
                return [[claim] for claim in claims_of(range(byte + 1, byte + 6))]
            case Operation.EQUIVALENT_CLAIMS:
                return [[claim] for claim in claims_of(self.equivalent)]
        failure = "wrong" if data_of(item)[0] in self.wrong else ""
        return Verdict(failure, failure, 1)


def claims_of(numbers):
    return [key_of("check", bytes([number])) for number in numbers]


def judged(before, now, data, source=WIDE, equivalent=()):
    search = Search(Version(before), Version(now, equivalent))
    for byte in data:
        search.answers[key_of(source, bytes([byte]))] = Answer("a", "", 1), Answer("b", "", 1)
    found = Regressions(search)
    found.find()
    return found


def regressions(*arguments, **options):
    claims = judged(*arguments, **options).claims
    return {data_of(claim)[0]: is_near_flaw for claim, is_near_flaw in claims.items()}


@pytest.mark.parametrize(
    ("before", "now", "inputs", "found"),
    [
        pytest.param({1}, {1, 15, 16}, [1, 16], {15: False}, id="an old flaw elsewhere"),
        pytest.param({1}, {1, 5, 6}, [6], {5: True}, id="an old flaw in a simpler input"),
        pytest.param({1}, {1, 6, 15}, [6, 15], {15: False}, id="a clearer example is preferred"),
        pytest.param({5, 7, 8}, {5, 6, 7, 8}, [6], {6: True}, id="some similar inputs fail"),
        pytest.param({5, 7, 8, 9}, {5, 6, 7, 8, 9}, [6], {}, id="the base is right by luck"),
        pytest.param({5}, set(), [5], {}, id="a fix"),
    ],
)
def test_a_regression_is_reduced_only_to_inputs_that_the_base_passes(before, now, inputs, found):
    assert regressions(before, now, inputs) == found


def test_a_base_that_fails_for_most_equivalent_inputs_is_right_by_luck():
    flaws = {5, 20, 21, 22}
    assert regressions(flaws, {6, *flaws}, [6], equivalent=range(20, 24)) == {}


@pytest.mark.parametrize("source", [VALID, WIDE, "check"])
def test_an_input_from_any_source_is_judged(source):
    assert regressions(set(), {5}, [5], source) == {5: False}


def test_inputs_that_the_work_does_not_suffice_for_are_admitted(monkeypatch):
    assert judged(set(), set(), [1, 2, 3]).is_complete
    monkeypatch.setattr(subject_regressions, "WORK", 2)
    assert not judged(set(), set(), [1, 2, 3]).is_complete


def test_an_edited_claim_loses_its_declarations():
    data = claims.Claim("contain", b"/link", ('links = "refuse"',)).encode()
    assert claims.decode(data) == (b"/link", ('links = "refuse"',))
    edited = data.replace(b"/link", b"/other")
    assert claims.decode(edited) == (edited, ())


def test_the_words_come_from_the_changed_lines_of_any_language(tmp_path):
    file = tmp_path / "lexer.rs"
    file.write_text('const NEAR: &str = "RETURNING";\nlet limit = 10;\n')
    git(tmp_path, "init")
    git(tmp_path, "add", "--all")
    git(tmp_path, "commit", "--message", "first")
    file.write_text(
        'const NEAR: &str = "RETURNING";\n// "prose"\nlet limit = 4_096;\nif c == \'[\' {}\n'
    )
    changes = Changes(tmp_path, "HEAD", (file,), commit="HEAD")
    words = changed_words.of_change(changes, Focus((), (), (), ()))
    assert set(words.texts) == {"[", "RETURNING"}
    assert words.texts.count("[") > words.texts.count("RETURNING")
    assert set(words.numbers) == {10, 4096}
