"""The judgement of differences, with versions that are functions of a number."""

from fuzzfarm.harness.changes.changed_files import Changes
from fuzzfarm.harness.changes.focus import Focus
from fuzzfarm.harness.revisions.diff import changed_words
from fuzzfarm.harness.revisions.diff.subject_regressions import Regressions
from fuzzfarm.harness.revisions.diff.subject_search import Search
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.harness.workers.protocol.comparisons import (
    WIDE,
    Answer,
    Operation,
    Verdict,
    data_of,
    key_of,
)
from fuzzfarm.targets.toolkit import claims


class Version:
    """A version that is wrong for some bytes. Each byte of an input is a claim."""

    def __init__(self, wrong):
        self.wrong = wrong

    def cpu_s(self):
        return 0.0

    def ask(self, operation, keys):
        return [self.ask_one(operation, key) for key in keys]

    def ask_one(self, operation, key):
        data = data_of(key)
        if operation is Operation.CLAIMS:
            return [key_of("check", bytes([byte])) for byte in data]
        if operation is Operation.REDUCED:
            smallest = data[0]
            while smallest - 1 in self.wrong:
                smallest -= 1
            return key_of("check", bytes([smallest])), 1
        failure = "wrong" if data[0] in self.wrong else ""
        return Verdict(failure, failure, 1)


def regressions(before, now, data):
    search = Search(Version(before), Version(now))
    search.answers[key_of(WIDE, data)] = Answer("a", "", 1), Answer("b", "", 1)
    found = Regressions(search)
    found.find()
    return [data_of(claim)[0] for claim in found.claims]


def test_an_old_flaw_in_the_same_input_hides_nothing():
    assert regressions({1}, {1, 5, 6}, bytes([1, 6])) == [5]


def test_a_base_that_is_right_by_luck_accuses_nothing():
    assert regressions({5}, {5, 6}, bytes([6])) == []


def test_a_fix_is_no_regression():
    assert regressions({5}, set(), bytes([5])) == []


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
