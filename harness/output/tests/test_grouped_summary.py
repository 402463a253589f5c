"""The summary of a real run shows one crash for each group."""

import pytest

from fuzzfarm.harness.tests.farm import Example, Farm, write_project

pytestmark = pytest.mark.integration

SUBJECT = """
def make():
    def run(command):
        if command in (b"get", b"hget", b"zscore"):
            return 0
        return ValueError("a key is missing")
    return run
"""
CHECK = """
from fuzzfarm import Violation

def read(data, subject):
    if not isinstance(actual := subject(data), ValueError):
        expected = ValueError("a key is missing")
        raise Violation(f"{data.decode()} accepts no key", expected=expected, actual=actual)
"""
RUN = ("run", "store", "--executions", "20", "--jobs", "1")


@pytest.fixture
def farm(tmp_path):
    example = Example(SUBJECT, seeds=(b"ping", b"zscore", b"get", b"hget"), read=CHECK)
    return Farm(tmp_path / "home", write_project(tmp_path / "project", {"store": example}))


@pytest.mark.parametrize(
    "arguments",
    [
        RUN,
        pytest.param(("gate", *RUN[1:]), marks=pytest.mark.nightly),
        pytest.param((*RUN[:4], "--distribute", "local"), marks=pytest.mark.nightly),
    ],
    ids=["run", "gate", "cluster"],
)
def test_three_crashes_with_one_cause_are_shown_once(farm, arguments):
    done = farm.fuzz(*arguments)
    assert done.code == 1, done.stderr
    assert done.stdout.count("fuzz replay") == 1
    assert "\n  get accepts no key\n" in done.stdout
    assert "\n  and 2 more crashes with the same probable cause\n" in done.stdout
    assert "3 new crashes" in done.stdout


def test_all_lists_every_crash_and_keeps_the_event(farm):
    assert farm.fuzz(*RUN, "--all").stdout.count("fuzz replay") == 3
    (group,) = farm.said("CrashesGrouped")
    assert sorted(group["crashes"]) == sorted(farm.said("RunFinished")[0]["new_crashes"])
