"""`fuzz bench groups`."""

import dataclasses

import pytest

from fuzzfarm.harness.crashes.store import record
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.bench import groups
from fuzzfarm.reports.bench.commands.groups import command
from fuzzfarm.triage.tests.stores import seen


def bug(folder, name, *errors):
    """Return a bug whose crashes are errors in functions, given as `Type function`."""
    home, crashes = open_home(folder / name), []
    for error, function in map(str.split, errors):
        occurrence = seen(f"{error}{function}".encode(), function)
        failure = dataclasses.replace(occurrence.failure, type=error)
        occurrence = dataclasses.replace(occurrence, failure=failure, package=f"reference+{name}")
        crashes.append(record(home, occurrence)[0])
    return groups.Bug("resp", name, home, tuple(crashes), 1)


def test_pairs_are_grouped_without_the_names_of_their_bugs(tmp_path):
    bugs = [
        bug(tmp_path, "a", "KeyError parse"),
        bug(tmp_path, "b", "IndexError parse", "KeyError write"),
        bug(tmp_path, "c", "KeyError write"),
        bug(tmp_path, "missed"),
    ]
    pairs = list(groups.pairs(bugs, tmp_path / "pairs"))
    outcomes = [(pair.shares_group, pair.shares_id) for pair in pairs]
    assert outcomes == [(True, False), (False, False), (False, True)]
    lines = list(groups.summary(bugs, pairs))
    assert lines[0] == "3 of 4 injected bugs were found"
    assert lines[4:6] == [
        "  0 (0.0%) end in one group",
        "  1 (33.3%) have a group that joins crashes of both",
    ]


def test_a_target_without_bugs_is_rejected(capsys):
    assert exit_status.run(command, ["canary"]) == 2
    assert "has no bugs to inject" in capsys.readouterr().err


@pytest.mark.integration
def test_a_bug_is_fuzzed_and_grouped(capsys):
    # This seed chooses a bug that gives a wrong result. A timing check may miss its bug.
    arguments = ["sql", "--bugs", "1", "--executions", "600", "--seed", "3"]
    assert exit_status.run(command, arguments) == 0
    output = capsys.readouterr().out
    assert "exponent-leaks" in output
    assert "1 of 1 injected bugs were found" in output
