"""`fuzz faults` finds injected bugs, and never claims one that no check can detect."""

from __future__ import annotations

import json
import pathlib
import types

import pytest

from fuzzfarm.harness.tests.farm import Done, Farm
from fuzzfarm.targets.toolkit import faults
from fuzzfarm.triage.commands.faults import _row
from fuzzfarm.triage.faults import Hunt, in_rounds
from fuzzfarm.triage.minimize.jobs import MinimizeResult

INIT = '''
"""A reader of lengths, for tests."""

from fuzzfarm.targets.toolkit.kinds import Fault, Fuzz, Subject, Target

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="examples.lengths.reference:make",
            summary="reads a length and so many bytes",
            instrument=("examples.lengths.reference",),
        ),
    },
    checks={"read": Fuzz(check="examples.lengths.check:check", summary="no byte is lost")},
    faults={
        "greedy": Fault("takes one byte too many of two"),
        "silent": Fault("does nothing that a check could see"),
    },
)
'''
REFERENCE = """
from fuzzfarm.targets.toolkit import faults

def make():
    greedy, silent = faults.on("greedy"), faults.on("silent")

    def read(data):
        if silent:
            return data[:1], data[1:]
        size = 2 if greedy and data[:1] == b"G" else 1
        return data[:size], data[1:]
    return read
"""
CHECK = """
from fuzzfarm.targets.toolkit.oracles import Violation

def check(data, subject):
    head, rest = subject(data)
    if head + rest != data:
        raise Violation("a byte is lost or doubled")
"""


@pytest.fixture
def farm(tmp_path: pathlib.Path) -> Farm:
    """Create a project whose reference has two injectable bugs."""
    package = tmp_path / "project" / "examples"
    target = package / "lengths"
    (target / "corpus" / "seeds").mkdir(parents=True)
    (package / "__init__.py").write_text("")
    (target / "__init__.py").write_text(INIT.lstrip(), encoding="utf-8")
    (target / "reference.py").write_text(REFERENCE, encoding="utf-8")
    (target / "check.py").write_text(CHECK, encoding="utf-8")
    (target / "corpus" / "seeds" / "one").write_bytes(b"ab")
    (package.parent / "pyproject.toml").write_text('[tool.fuzzfarm]\ntargets = ["examples"]\n')
    return Farm(home=tmp_path / "home", project=package.parent)


def rows(done: Done) -> dict[str, dict[str, object]]:
    """Return the reported row of each injected bug."""
    records = [json.loads(line) for line in done.stdout.splitlines()]
    return {record["fault"]: record for record in records}


@pytest.mark.integration
def test_a_fault_is_found_or_called_missed(farm: Farm) -> None:
    """The detectable bug is found with a small input. The undetectable one causes exit code 1."""
    done = farm.fuzz("faults", "lengths", "--executions", "20000", "--json")
    assert done.code == 1
    reported = rows(done)
    assert reported["greedy"]["found"] is True
    assert bytes.fromhex(str(reported["greedy"]["input"])).startswith(b"G")
    assert reported["greedy"]["check"] == "read"
    assert reported["silent"]["found"] is False
    assert "1 of 2 injected bugs found" in done.stderr


@pytest.mark.integration
def test_a_run_with_a_fault_keeps_it_apart(farm: Farm) -> None:
    """The crash replays with its injected bug, the reference passes, and nothing is exported."""
    assert farm.fuzz("run", "lengths", "--fault", "greedy", "--executions", "20000").code == 1
    ((crash, record),) = farm.crashes.items()
    assert record["example"]["selection"] == "lengths:read@reference+greedy"
    assert farm.fuzz("replay", crash).code == 1
    data = str(farm.home / "crashes" / crash / "input")
    assert farm.fuzz("replay", data, "lengths:read").code == 0
    exported = farm.triage("export", crash, "--format", "pytest")
    assert exported.code == 2
    assert "injected bug greedy" in exported.stderr


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["faults", "nothing"], "has no bugs to inject"),
        (
            ["faults", "lengths", "--only", "x*"],
            "matches no injected bug of lengths; choose from: greedy, silent",
        ),
        (["faults", "lengths", "--executions", "0"], "--executions 0: give a number of at least 1"),
        (["run", "lengths", "--fault", "gready"], "did you mean greedy?"),
        (["run", "resp@redis-py==5.0.0", "--fault", "greedy"], "is for a reference subject"),
    ],
)
def test_a_bug_that_cannot_be_injected_is_reported(
    farm: Farm, arguments: list[str], expected: str
) -> None:
    """One line names the bad value and the valid ones."""
    done = farm.fuzz(*arguments)
    assert done.code == 2
    assert expected in done.stderr.splitlines()[-1]


def test_a_fault_is_injected_for_a_while_only() -> None:
    """The process is restored when the context exits."""
    with faults.planted("one"):
        assert faults.on("one")
        with faults.planted("two"):
            assert not faults.on("one")
        assert faults.on("one")
    assert not faults.on("one")


@pytest.mark.parametrize(
    ("rounds", "given", "left"),
    [
        ([(b"a", 1, 900, False)], [b"abc"], b"a"),
        ([(b"abc", 1, 5, True)], [b"abc"], b"abc"),
        ([(b"abc", 0, 0, False), (b"a", 1, 900, False)], [b"abc", b"abc"], b"a"),
        (
            [(b"ab", 1, 9, False), (b"a", 1, 9, False), (b"a", 0, 0, False)],
            [b"abc", b"ab", b"a"],
            b"a",
        ),
        ([(b"abc", 0, 0, False)] * 3, [b"abc"] * 3, None),
    ],
)
def test_a_race_and_a_slow_check_get_further_rounds(rounds, given, left) -> None:
    asked = []

    def minimize(data: bytes) -> MinimizeResult:
        small, failed, executions, complete = rounds[len(asked)]
        asked.append(data)
        return MinimizeResult(small, len(data), "", None, failed, 1, complete, executions, 1.0)

    result = in_rounds(minimize, b"abc")
    assert (asked, result and result.data) == (given, left)
    assert result is None or result.reproducible


@pytest.mark.integration
def test_the_input_of_a_fault_is_minimized_unless_that_is_turned_off(farm: Farm) -> None:
    command = ("faults", "lengths", "--only", "greedy", "--executions", "20000", "--json")
    found, minimized = (
        str(rows(farm.fuzz(*command, *options))["greedy"]["input"])
        for options in (("--no-minimize",), ())
    )
    assert found != minimized == b"G0".hex()


def test_a_machine_with_a_story_is_shown_without_its_rules():
    found = Hunt("gossip", "ghost", "machine", program=("# | at 1 s: kill a", "state.kill(one=0)"))
    row = _row(found, [(types.SimpleNamespace(name="gossip"), "ghost")])
    assert row.splitlines()[1:] == ["    at 1 s: kill a"]
