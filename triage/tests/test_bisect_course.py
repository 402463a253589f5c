"""A whole bisection, and how its result is reported."""

from __future__ import annotations

import pytest

from fuzzfarm.harness.revisions.attempts import OutOfTime, VersionAttempt, VersionVerdict, tries_of
from fuzzfarm.triage.bisect.search_result import BisectionAnswer
from fuzzfarm.triage.bisect.search_steps import BisectionState, follow

NAMES = tuple(f"1.{number}" for number in range(12))


def course(
    verdicts: str, bad: str | None, good: str | None = None, time: int = 100
) -> tuple[BisectionState, list[str]]:
    """Search versions with verdicts `g`, `b` or `s`. Return the result and the versions tried."""
    letters = {"g": VersionVerdict.GOOD, "b": VersionVerdict.BAD, "s": VersionVerdict.SKIP}
    looked: list[str] = []

    def look(name: str) -> VersionAttempt:
        if len(looked) == time:
            raise OutOfTime
        looked.append(name)
        verdict = letters[verdicts[NAMES.index(name)]]
        return VersionAttempt(
            verdict, f"{name} does not install" if verdict is VersionVerdict.SKIP else ""
        )

    return follow(NAMES[: len(verdicts)], bad, good, look), looked


@pytest.mark.parametrize(
    ("verdicts", "bad", "line"),
    [
        ("gggbbbbggggg", "1.5", "first bad 1.3 (last good 1.2); fixed in 1.7 (last bad 1.6)"),
        (
            "bbbbbbbbbbbb",
            "1.5",
            "bad since 1.0, the oldest version; not fixed in 1.11, the newest version",
        ),
        (
            "ggggggggggbb",
            "1.11",
            "first bad 1.10 (last good 1.9); not fixed in 1.11, the newest version",
        ),
        (
            "ggssbbbsgggg",
            "1.5",
            "first bad is one of 1.2, 1.3, 1.4 (last good 1.1); "
            "fixed in one of 1.7, 1.8 (last bad 1.6)",
        ),
        (
            "ssssbbbbbbbs",
            "1.8",
            "bad at least since 1.4: older versions cannot be tested; "
            "not fixed in 1.10: newer versions cannot be tested",
        ),
        ("b", "1.0", "bad since 1.0, the oldest version; not fixed in 1.0, the newest version"),
    ],
)
def test_the_answer_is_reported_in_one_line(verdicts: str, bad: str, line: str) -> None:
    """The cases have both ends known, neither, and ranges of versions that cannot be tried."""
    found, _ = course(verdicts, bad)
    assert found.finished
    assert BisectionAnswer(found, "versions of it").line() == line


def test_without_a_bad_version_the_search_goes_back_until_one_is() -> None:
    """A bug is found even if it is fixed in the newest revision."""
    found, looked = course("ggggbbbbgggg", bad=None)
    assert looked[0] == "1.11"
    line = BisectionAnswer(found, "revisions of it").line()
    assert line == "first bad 1.4 (last good 1.3); fixed in 1.8 (last bad 1.7)"


def test_a_version_that_is_given_as_good_is_tried_early() -> None:
    """The version is verified first, and then bounds the search."""
    found, looked = course("ggbbbbbbbbbb", bad="1.11", good="1.1")
    assert looked[:2] == ["1.11", "1.1"]
    assert BisectionAnswer(found, "versions of it").fact(0.0).first_bad == "1.2"
    assert "1.0" not in looked


def test_when_time_is_up_the_range_so_far_is_reported() -> None:
    """The result gives the remaining range, and is marked as unfinished."""
    found, _ = course("ggbbbbbbgggg", bad="1.5", good="1.0", time=3)
    assert not found.finished
    assert BisectionAnswer(found, "versions of it").line() == (
        "first bad after 1.0, at 1.5 at the latest; fixed after 1.5, in 1.11 at the latest"
    )


def test_the_versions_that_were_tried_are_reported() -> None:
    """This lets a user check the assumption that the bug was introduced only once."""
    lines = [*BisectionAnswer(course("ggggbbbb", "1.6")[0], "versions of it").lines()]
    assert lines == ["6 of 8 versions of it tried", "bad: 1.4, 1.5, 1.6, 1.7", "good: 1.2, 1.3"]


def test_the_stored_fact_has_only_what_is_known() -> None:
    """`first_bad` is stored only if a good version precedes it, or no version is older."""
    fact = BisectionAnswer(course("ssssbbbbbbbs", "1.8")[0], "versions of it").fact(5.0)
    assert (fact.last_good, fact.first_bad, fact.last_bad, fact.first_fixed) == (
        (None, None, "1.10", None)
    )
    assert fact.skipped == ("1.0", "1.1", "1.2", "1.3", "1.11")


def test_skipped_versions_are_reported_with_their_reason() -> None:
    """Reasons that differ only in the version are reported once."""
    lines = [*BisectionAnswer(course("ggssbbb", "1.5")[0], "versions of it").lines()]
    assert lines[0] == "7 of 7 versions of it tried, 2 of them skipped"
    assert lines[-1] == "skipped 1.2, 1.3: 1.3 does not install"


def test_a_flaky_crash_is_tried_more_often() -> None:
    assert [tries_of(*counts) for counts in ((0, 0), (3, 3), (1, 2), (1, 10), (0, 3))] == (
        [1, 1, 40, 200, 10]
    )
