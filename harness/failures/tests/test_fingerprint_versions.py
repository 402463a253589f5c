"""A crash keeps the ids that older versions of the fingerprint gave it, as aliases."""

from __future__ import annotations

from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.fingerprint import fingerprint, former
from fuzzfarm.targets.toolkit.oracles import Violation

OWN = ("subject",)


def test_fingerprints_omit_the_module_of_a_fuzzfarm_class() -> None:
    """Older fingerprints that had the module path stay aliases. Foreign classes are unaffected."""
    oracle = Failure("oracle", "Violation", "chunks differ: 3", about="chunks differ")
    assert fingerprint(oracle, OWN) == "v2|oracle|Violation|chunks differ"
    assert former(oracle, OWN) == ("v2|oracle|targets.oracles.Violation|chunks differ",)
    frames = (Frame("subject", "parse", 3),)
    hang = Failure("hang", "Hang", frames=frames)
    assert former(hang, OWN) == ("v2|hang|harness.failure.Hang|subject",)
    odd = Failure("exception", "fuzzfarm.targets.canary.reference.OddError", frames=frames)
    assert fingerprint(odd, OWN) == "v2|exception|OddError|subject.parse"
    assert former(odd, OWN) == ("v2|exception|targets.canary.reference.OddError|subject.parse",)
    for theirs in ("reports.OddError", "re.PatternError", "mine.make.<locals>.OddError"):
        then = () if theirs == "re.PatternError" else (theirs.replace(".<locals>", ""),)
        lines = former(Failure("exception", theirs, frames=frames), OWN)
        assert lines == tuple(f"v2|exception|{name}|subject.parse" for name in then)


def test_a_third_party_oracle_keeps_its_older_name() -> None:
    """Only fuzzfarm's own class has always been identified by its bare name."""
    theirs = Failure("oracle", "reports.checks.Violation", "x", about="x")
    assert former(theirs, OWN) == ("v2|oracle|reports.checks.Violation|x",)
    assert Violation.__module__.startswith("fuzzfarm.")


def test_the_whole_name_of_an_oracle_counts() -> None:
    """Two oracles that differ only after a digit or a quote are different crashes."""

    def named(about: str) -> Failure:
        return Failure("oracle", "Violation", f"{about}: 3 rows", about=about)

    missing, failing = named("serve: has status 404 for a file"), named("serve: has status 500")
    assert fingerprint(missing, OWN) == "v2|oracle|Violation|serve: has status 404 for a file"
    assert fingerprint(missing, OWN) != fingerprint(failing, OWN)


def test_two_tests_with_the_same_assertion_are_two() -> None:
    """Each is identified by its own statement and class."""

    def failing(test: str) -> Failure:
        frame = Frame("subject.test_codec", test, 3, statement="assert decode(encode(x)) == x")
        return Failure("exception", "AssertionError", "", frames=(frame,))

    names = ("test_text", "TestBytes.test_round_trip", "TestWords.test_round_trip")
    assert len({fingerprint(failing(name), OWN) for name in names}) == 3
    usual = "v2|exception|AssertionError|test_codec|decode(encode(_)) == _"
    assert fingerprint(failing("same_both_ways"), OWN) == usual
