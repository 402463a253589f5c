"""The numbers at the end of a gate agree with the lines above them."""

import pytest

from fuzzfarm.harness.events.events import CrashFound, Envelope, RunFinished
from fuzzfarm.harness.output.findings import crash_counts
from fuzzfarm.harness.revisions.gate.console import GateConsole
from fuzzfarm.harness.tests.test_contract_runs import Project


def finished(new="", known="", **others):
    kinds = {f"{kind}_crashes": tuple(names) for kind, names in others.items()}
    return RunFinished("executions", 0, tuple(new), tuple(known), (), 1.0, **kinds)


@pytest.mark.parametrize(
    ("run", "expected"),
    [
        (finished(), "0 new crashes, 0 known"),
        (finished("a", "bcd", old="bcd"), "1 new crash, 3 old"),
        (finished("", "abc", regressed="a", old="c"), "0 new crashes, 1 regressed, 1 known, 1 old"),
        (
            finished("ab", "c", possible="bc"),
            "2 new crashes (1 only possible), 1 known (1 only possible)",
        ),
    ],
)
def test_each_crash_counts_once(run, expected):
    assert crash_counts(run) == expected


@pytest.mark.parametrize(("same_as", "is_counted"), [("", True), ("crash-1", False)])
def test_the_copy_of_a_shown_crash_is_no_further_possible_bug(capsys, same_as, is_counted):
    found = CrashFound("crash-2", False, "confirmed", "5/5", "exception", "KeyError", 1, "")
    found = found._replace(is_optional=True, same_as=same_as)
    console = GateConsole()
    console.receive(Envelope("run", 0.0, "library", found))
    console.receive(Envelope("run", 0.0, None, finished(known=["crash-2"], possible=["crash-2"])))
    assert ("1 possible bug" in capsys.readouterr().out) == is_counted


@pytest.mark.nightly
def test_the_replay_of_a_wrong_answer_shows_one_input(tmp_path):
    project = Project(tmp_path, "resp")
    project.edit("< size:", "< min(size, 9):")
    project.run(1)
    crash = next(iter(project.farm.crashes))
    lines = project.farm.fuzz("replay", crash).stdout.splitlines()
    assert lines[0].startswith(">>> "), lines
    assert lines[-2].startswith("resp:parse@part:subject: violation: "), lines
    assert " bytes: violation: " in project.farm.fuzz("replay", crash, "-v").stdout
