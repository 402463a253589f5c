"""A crash that depends on process state is stored with the earlier inputs that it needs."""

import json
import pathlib
import subprocess
import sys

import pytest

from fuzzfarm.harness.runs.confirmation.preceding_inputs import (
    MOST_TRIES,
    inputs,
    shortened,
    sufficient,
)
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.targets.toolkit import input_sequences

FORGETFUL = Example(
    """
    known = set()

    def look_up(key):
        if key in known:
            raise KeyError(key)

    def make():
        def subject(data):
            if data[:1] == b"S":
                known.add(data[1:2])
            if data[:1] == b"G":
                look_up(data[1:2])
        return subject
    """,
    seeds=(b"-", b"Ga", b"-x", b"Sa", b"--", b"Ga"),
)


CONTRACT = """
import pathlib
from fuzzfarm.targets.discovery import contract, registry
print(contract.problems(registry.discover(pathlib.Path.cwd()).found["forgetful"]))
"""


def python(folder: pathlib.Path, *arguments: str) -> "subprocess.CompletedProcess[str]":
    """Run this Python in a folder."""
    command = [sys.executable, *arguments]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def shortest(earlier, data):
    sequence = yield from sufficient(earlier, data)
    return sequence and (yield from shortened(sequence))


def ask(needed: set[bytes], earlier: list[bytes], data: bytes) -> tuple[bytes | None, int]:
    """Return the result of `shortest` when just these inputs are needed, and its trial count."""
    search, trials = shortest(earlier, data), 0
    try:
        row = next(search)
        while True:
            trials += 1
            row = search.send(needed <= set(input_sequences.split(row)[:-1]))
    except StopIteration as end:
        return end.value, trials


@pytest.mark.integration
def test_a_sequence_of_inputs_is_minimized() -> None:
    """Unneeded inputs are dropped.

    An input that fails alone gets no sequence, nor does one that no earlier input makes fail.
    """
    many = [b"%d" % number for number in range(1000)]
    found, trials = ask({b"3", b"998"}, many, b"x")
    assert found == input_sequences.joined([b"3", b"998", b"x"])
    assert trials < MOST_TRIES
    assert ask({b"other"}, many, b"x") == (None, 1)
    assert ask(set(), many, b"x")[0] is None
    assert ask(set(), [], b"x") == (None, 0)


@pytest.mark.parametrize(
    ("failures", "sizes", "is_found"),
    [
        ([True, True, True, False], [9, 9, 9, 1], True),
        ([False, False, True, True, True, False], [9, 65, 201, 201, 201, 1], True),
        ([True, True, False, True, False, False], [9, 9, 9, 65, 65, 201], False),
    ],
)
def test_the_latest_writes_come_first_and_must_fail_every_time(failures, sizes, is_found):
    search = sufficient([b"request"] * 200, b"x", writes=[b"write"] * 64)
    asked = [next(search), *map(search.send, failures[:-1])]
    with pytest.raises(StopIteration) as end:
        search.send(failures[-1])
    assert [len(input_sequences.split(sequence)) for sequence in asked] == sizes
    assert end.value.value == (asked[-2] if is_found else None)


def test_a_sequence_is_text_and_a_damaged_one_is_a_single_input() -> None:
    """Any bytes survive a round trip.

    A file with a line that is not a bytes literal is an ordinary input.
    """
    several = (b"", b"\n\r\x00\xff'\"\\", b"x" * 3000)
    assert input_sequences.split(input_sequences.joined(several)) == several
    for line in (b"1\n", b"b'x\n", b"[" * 9999, b"\xff", b"'x'\n", b""):
        assert input_sequences.split(input_sequences.HEAD + line) == (input_sequences.HEAD + line,)


def test_the_newest_inputs_of_a_corpus_come_first(tmp_path: pathlib.Path) -> None:
    """The worker's latest inputs follow them. Either source may be missing."""
    corpus, recent = tmp_path / "corpus", tmp_path / "recent"
    assert inputs(corpus, recent) == []
    corpus.mkdir()
    (corpus / "one").write_bytes(b"1")
    recent.write_bytes(input_sequences.joined([b"2", b"3"]))
    assert inputs(corpus, recent) == [b"1", b"2", b"3"]


@pytest.mark.nightly
def test_a_crash_that_needs_earlier_inputs(tmp_path: pathlib.Path) -> None:
    """The crash is found, stored with those inputs, shown, replayed, verified and minimized."""
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", {"forgetful": FORGETFUL}))
    done = farm.fuzz("run", "forgetful", "--executions", "20000")
    assert (done.code, "new, confirmed (reproduced 1/1)" in done.stdout) == (1, True), done.stdout
    assert "after these inputs, in the same process:" in done.stdout
    (crash,) = json.loads(farm.triage("list", "--json").stdout)["crashes"]
    kept = (farm.home / "crashes" / crash["crash"] / "input").read_bytes()
    first, last = input_sequences.split(kept)
    assert (first[:1], last[:1], first[1:2]) == (b"S", b"G", last[1:2])
    done = farm.fuzz("replay", crash["crash"])
    assert (done.code, "KeyError" in done.stdout) == (1, True)
    assert farm.triage("verify", crash["crash"]).stdout.count("10 of 10 replays failed") == 1
    assert farm.triage("minimize", crash["crash"]).code == 0
    kept = (farm.home / "crashes" / crash["crash"] / "input").read_bytes()
    assert [len(data) for data in input_sequences.split(kept)] == [1, 1]
    assert farm.triage("keep", crash["crash"]).code == 0
    done = python(farm.project, "-c", CONTRACT)
    assert "regression crash-" in done.stdout, done.stderr
    assert "KeyError" in done.stdout
    test = tmp_path / "test_it.py"
    assert farm.triage("export", crash["crash"], "--format", "pytest", "-o", str(test)).code == 0
    done = python(
        farm.project, "-m", "pytest", "-q", "-p", "no:cacheprovider", "-p", "no:faker", str(test)
    )
    assert (done.returncode, "KeyError" in done.stdout) == (1, True), done.stdout
