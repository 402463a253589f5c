"""Real runs that build on the history and the corpus of earlier ones."""

import hashlib
import re

import pytest
from hypothesis.database import choices_to_bytes

from fuzzfarm.harness.corpora import history_files
from fuzzfarm.harness.corpora.lineage import REDUNDANT_RUNS
from fuzzfarm.harness.corpora.tests.histories import entry, history_of
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.harness.workers.corpus.corpus_backlog import FEW
from fuzzfarm.harness.workers.protocol.corpus_index import CLAIMED, NEEDED, CorpusIndex
from fuzzfarm.targets.frontends.pytest.stored import stored
from fuzzfarm.targets.support import git

pytestmark = pytest.mark.integration

WAYS = FEW + 10
BRANCHES = "".join(f"    if data[:1] == {bytes([way])}:\n        return 1\n" for way in range(WAYS))
READER = f"def read(data):\n    pass\n{BRANCHES}def make():\n    return read\n"
SUITE = f"""
from hypothesis import given, strategies as st
import loops

@given(st.integers(0, {WAYS}), st.integers(0, 5))
def test_loops(way, count):
    loops.run(way, count)
"""
LOOPS = "def run(way, count):\n" + "".join(
    f"    for _ in range(count if way == {way} else 0):\n        pass\n" for way in range(30)
)


def stock(farm, contents):
    """Replace the inputs of the only corpus with unmeasured ones, and return its folder."""
    (index,) = farm.home.glob("corpus/*/.claims/*/[!.]*")
    folder = index.parents[2] / index.parent.name
    index.write_bytes(b"")
    for path in folder.iterdir():
        path.unlink()
    for data in contents:
        name = hashlib.sha256(data).hexdigest()
        (folder / name).write_bytes(data)
        CorpusIndex(index).write({name: CLAIMED})
    return folder


def rewrite_history(farm, target, *runs):
    (path,) = farm.home.glob(f"corpus/{target}/.claims/*/.*.history")
    code = history_files.read(path).code
    path.unlink()
    history_files.update(path, history_of(*runs, code=code))


def test_the_corpus_and_the_history_outlast_a_broken_commit(tmp_path):
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", {"one": Example(READER)}))
    (source,) = (path for path in farm.project.rglob("*.py") if BRANCHES in path.read_text())
    healthy = source.read_text()

    def night(code):
        source.write_text(code)
        assert farm.fuzz("run", "one", "--executions", "300").code == 0
        return farm.said("JobFinished")[-1]

    night(healthy)
    folder = stock(farm, [bytes([way]) * size for way in range(WAYS) for size in (1, 2)])
    whole = night(healthy)
    pruned = set(folder.iterdir())
    assert FEW < len(pruned) < WAYS + 10
    broken = night(healthy.replace("    pass\n", "    if data:\n        return 0\n"))
    assert broken["trend"]["lost_coverage"]
    assert broken["trend"]["usual_edges"] == whole["edges"]
    assert pruned <= set(folder.iterdir())
    assert night(healthy)["trend"]["new_edges"] == 0
    (history,) = history_files.read_all(Home(farm.home)).values()
    assert [run.edges for run in history.runs[1:]] == [
        end["edges"] for end in (whole, broken, whole)
    ]


@pytest.mark.nightly
def test_the_inputs_for_deleted_code_leave_after_several_runs(tmp_path):
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", {"one": Example(READER)}))
    (source,) = (path for path in farm.project.rglob("*.py") if BRANCHES in path.read_text())
    identity = ("-c", "user.name=t", "-c", "user.email=t@example.invalid")

    def night():
        git.output(farm.project, "add", "*.py")
        git.output(farm.project, *identity, "commit", "--allow-empty", "-m", "Change")
        assert farm.fuzz("run", "one", "--executions", "300").code == 0
        return {path.read_bytes() for path in farm.home.glob("corpus/one/[!.]*/*")}

    git.output(farm.project, "init")
    night()
    stock(farm, [bytes([way]) for way in range(WAYS)])
    both = {b"A", b"B"}
    assert both <= night()
    source.write_text(re.sub(r"data\[:1] == b'[AB]'", "False", source.read_text()))
    kept = [both <= night() for _ in range(REDUNDANT_RUNS)]
    assert kept == [*[True] * (REDUNDANT_RUNS - 1), False]


def test_a_saturated_job_yields_its_cores(tmp_path):
    examples = {"old": Example(READER), "young": Example(READER)}
    farm = Farm(tmp_path / "home", write_project(tmp_path / "project", examples))
    farm.fuzz("run", "old", "young", "--executions", "2000")
    rewrite_history(farm, "old", *(entry(number, 1000, active_s=900.0) for number in range(3)))
    rewrite_history(farm, "young", entry(0, 1000, active_s=900.0))

    def has_shifted():
        active_s = {event["job"]: event["active_s"] for event in farm.said("Progress")}
        old_s = sum(time_s for job, time_s in active_s.items() if job.startswith("old"))
        return len(active_s) == 3 and old_s < 0.25 * sum(active_s.values())

    farm.hunt("run", "old", "young", "--jobs", "2", "--minutes", "4", until=has_shifted)
    assert farm.said("RunFinished")[0]["reason"] == "interrupted"
    ends = {event["job"]: event["trend"]["earlier_runs"] for event in farm.said("JobFinished")}
    assert (ends["old:read@own"], ends["young:read@own#2"]) == (3, 1)


def test_a_suite_drops_redundant_test_cases_but_not_those_of_another_branch(tmp_path):
    farm = Farm(tmp_path / "home", tmp_path / "project")
    farm.project.mkdir()
    for name, text in {"pyproject.toml": "", "loops.py": LOOPS, "test_loops.py": SUITE}.items():
        (farm.project / name).write_text(text)
    farm.fuzz("run", "test_loops.py", "--executions", "5")
    choices = [choices_to_bytes((way, count)) for way in range(WAYS) for count in range(1, 6)]
    deleted = stored("test_loops.py::test_deleted", choices[0])
    folder = stock(farm, [deleted, *(stored("test_loops.py::test_loops", it) for it in choices)])
    (index,) = farm.home.glob("corpus/*/.claims/*/[!.]*")
    CorpusIndex(index).write({hashlib.sha256(deleted).hexdigest(): NEEDED})

    def is_pruned():
        return len([*folder.iterdir()]) <= 30 * 5 + 20  # only 30 ways have a loop

    farm.hunt("run", "test_loops.py", "--jobs", "1", "--minutes", "4", until=is_pruned)
    assert is_pruned()
    left = {path.read_bytes() for path in folder.iterdir()}
    assert deleted in left
    for way in range(30):
        cases = (choices_to_bytes((way, count)) for count in range(1, 6))
        assert left & {stored("test_loops.py::test_loops", case) for case in cases}
