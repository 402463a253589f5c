"""The referee of `fuzz bench harnesses`: its branches, its crashes and its verdicts."""

from __future__ import annotations

from pathlib import Path

import pytest

from fuzzfarm.reports.bench.harnesses import trials
from fuzzfarm.reports.bench.harnesses.results import Output, ReportedInput, Side
from fuzzfarm.reports.tests.sample_harnesses import HARNESS, apart, files, harness
from fuzzfarm.targets.toolkit import input_sequences, large_growth

pytestmark = pytest.mark.integration

pytest.importorskip("atheris")

FAULTY = """
import os, time
import atheris

seen, table = [], {}

def ping(depth):
    pong(depth)

def pong(depth):
    ping(depth)

def one(data):
    if data == b"line 1":
        raise ValueError
    if data == b"line 2":
        raise ValueError
    if data == b"ping":
        ping(0)
    if data == b"pong":
        pong(0)
    if data == b"first":
        seen.append(data)
    if data == b"second" and seen:
        raise OSError
    while data == b"hang":
        pass
    if data.startswith(b"q"):
        end = time.process_time() + (len(data) / 4096) ** 2
        while time.process_time() < end:
            pass
    if data == b"open":
        os.open(os.devnull, os.O_RDONLY)
    if data == b"keep":
        seen.append(os.urandom(500))
    if data.startswith(b"cache"):
        table[len(table) % 50] = os.urandom(500)

atheris.Setup([], one)
atheris.Fuzz()
"""


def judge(folder: Path, text: str, *reported: tuple[str, bytes]) -> Side:
    paths = files(folder / "findings", *(data for _, data in reported))
    findings = [
        ReportedInput(kind, "", path) for (kind, _), path in zip(reported, paths, strict=True)
    ]
    output = Output(Side(executions=1), [], findings)
    return apart(trials.judged, harness(folder, text), output, [], folder / "referee")


def test_the_referee_counts_branches_and_groups_crashes(tmp_path: Path) -> None:
    path = harness(tmp_path)
    crashes = files(tmp_path / "crashes", b"index", b"key1", b"key2", b"abort", b"passes")
    findings = [ReportedInput("crash", "", crash) for crash in crashes]
    full = Output(Side(executions=1), files(tmp_path / "corpus", b"fine"), findings)
    judged = apart(trials.judged, path, full, [], tmp_path / "full")
    bare = apart(trials.judged, path, Output(Side(executions=1)), [], tmp_path / "bare")
    assert (bare.branches, judged.branches) == (4, 5)
    titles = sorted(title.split()[0] for title in judged.crashes.values())
    assert titles == ["Aborted", "IndexError", "KeyError"]
    assert judged.unconfirmed == 1


def test_the_referee_counts_the_input_that_libfuzzer_does_not_store(tmp_path: Path) -> None:
    assert judge(tmp_path, HARNESS.replace('b"fine"', 'b"\\n"')).branches == 5


@pytest.mark.core
def test_crashes_differ_by_line_except_within_one_recursion(tmp_path: Path) -> None:
    inputs = (b"line 1", b"line 2", b"ping", b"pong", input_sequences.joined([b"first", b"second"]))
    judged = judge(tmp_path, FAULTY, *(("crash", data) for data in inputs))
    assert sorted(judged.crashes) == [
        "OSError|fuzz_one.py:25",
        "RecursionError|fuzz_one.py:8",
        "ValueError|fuzz_one.py:15",
        "ValueError|fuzz_one.py:17",
    ]


def pattern(part: bytes) -> bytes:
    return large_growth.stored(large_growth.Large(b"", part))


def leak(data: bytes, resource: str) -> bytes:
    return input_sequences.repeated([data], input_sequences.Expected(resource, 1.0))


@pytest.mark.core
@pytest.mark.parametrize(
    ("kind", "data", "is_real"),
    [
        ("slow", pattern(b"l"), False),
        ("hang", b"quick", False),
        ("leak", leak(b"open", "descriptors"), True),
        pytest.param("slow", pattern(b"q"), True, marks=pytest.mark.nightly),
        pytest.param("hang", b"hang", True, marks=pytest.mark.nightly),
        pytest.param("leak", leak(b"keep", "memory"), True, marks=pytest.mark.nightly),
        pytest.param("leak", leak(b"cache", "memory"), False, marks=pytest.mark.nightly),
    ],
    ids=["linear", "quick", "descriptors", "quadratic", "endless", "memory", "cache"],
)
def test_reports_are_checked_and_counted_apart(
    tmp_path: Path, kind: str, data: bytes, is_real: bool
) -> None:
    judged = judge(tmp_path, FAULTY, (kind, data))
    assert [(report.kind, report.confirmed) for report in judged.reports] == [(kind, is_real)]
    assert not judged.crashes


def test_the_referee_counts_installed_packages_and_the_standard_library(tmp_path: Path) -> None:
    text = (
        "import atheris, shlex\nfrom packaging.requirements import Requirement\n"
        "atheris.Setup([], lambda data: Requirement(*shlex.split(data.decode())))\natheris.Fuzz()"
    )
    output = Output(Side(executions=1), files(tmp_path / "corpus", b"a[b]>=1"))
    judged = apart(trials.judged, harness(tmp_path, text), output, [], tmp_path / "referee")
    assert judged.branches > 10
    assert judged.stdlib_branches > 10
