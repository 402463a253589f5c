"""`fuzz corpus prune`, `merge` and `stats`: fewer inputs, and as many features as before."""

from __future__ import annotations

import json
import pathlib
from typing import Any

import pytest

from fuzzfarm.harness.commands import fuzz
from fuzzfarm.harness.corpora.archive import local_corpus
from fuzzfarm.harness.corpora.archive.pack import Key
from fuzzfarm.harness.corpora.archive.prune import prune
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home, open_home
from fuzzfarm.harness.tests import projects
from fuzzfarm.harness.tests.farm import Example, Farm, write_project
from fuzzfarm.harness.tests.stocked import PARSE, TOTAL, everything, sha256, some, stock
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED, SPENT

BRANCHES = 12
SUBJECT = "\n".join(
    [
        "import ctypes",
        "def make():",
        "    def subject(data):",
        "        if data == b'kills': ctypes.string_at(0)",
        "        if data == b'fails': raise KeyError('an input of the corpus')",
        *(f"        if data[:2] == b'{at:02}': return {at}" for at in range(BRANCHES)),
        "    return subject",
    ]
)
KEY = Key("many", "read")


@pytest.fixture
def many(tmp_path: pathlib.Path) -> Farm:
    """Create a project with a small subject, and many corpus inputs for each branch."""
    project = write_project(tmp_path / "project", {"many": Example(SUBJECT)})
    farm = Farm(tmp_path / "home", project)
    inputs = [b"%02d%s" % (at, b"x" * size) for at in range(BRANCHES) for size in range(10)]
    stock(open_home(farm.home), KEY, inputs, own=NEEDED)
    return farm


def pruned(farm: Farm) -> dict[str, Any]:
    done = farm.fuzz("corpus", "prune", "many", "--json")
    assert done.code == 0, done.stderr
    (record,) = json.loads(done.stdout)
    return record


def left(farm: Farm) -> set[bytes]:
    return set(everything(open_home(farm.home))[KEY].values())


@pytest.mark.integration
@pytest.mark.core
def test_every_feature_is_kept_by_the_smallest_inputs(many: Farm) -> None:
    """A tenth of the inputs gives the same coverage. Pruning again changes nothing."""
    record = pruned(many)
    assert (record["inputs_before"], record["inputs"]) == (10 * BRANCHES, BRANCHES)
    assert record["bytes_before"] > record["size_bytes"] == 2 * BRANCHES
    (proof,) = record["subjects"]
    assert proof["features"] == proof["features_before"] > BRANCHES
    assert left(many) == {b"%02d" % at for at in range(BRANCHES)}
    assert many.fuzz("corpus", "prune", "many").stdout == ""


@pytest.mark.integration
@pytest.mark.core
def test_inputs_that_others_need_or_set_aside_stay(many: Farm) -> None:
    """Failing inputs and regressions stay, and so do those another subject needs or has not run."""
    home = open_home(many.home)
    inputs = everything(home)[KEY]
    stock(home, KEY, [*inputs.values()], other=IDLE)
    needed = stock(home, KEY, [b"00 needed by another subject"], other=NEEDED)
    unmeasured = stock(home, KEY, [b"00 new to another subject"], own=IDLE)
    spent = stock(home, KEY, [b"kills"], own=SPENT, other=IDLE)
    regression = (
        local_corpus.folder(home, Key("many", "regressions")) / "read" / "crash-0123456789ab"
    )
    regression.parent.mkdir(parents=True)
    regression.write_bytes(b"00")
    pruned(many)
    assert {*needed, *unmeasured, *spent} <= local_corpus.files(home, KEY).keys()
    assert len(left(many)) == BRANCHES + 3
    assert regression.read_bytes() == b"00"


@pytest.mark.integration
@pytest.mark.core
def test_inputs_that_end_the_process_are_set_aside(many: Farm) -> None:
    """The inputs were never measured. One process dies, and the next one skips them."""
    home = open_home(many.home)
    names = stock(home, KEY, [b"kills", b"fails"])
    pruned(many)
    assert local_corpus.read_indexes(home, KEY)["own"][names[0]] == SPENT
    assert left(many) >= {b"kills", *(b"%02d" % at for at in range(BRANCHES))}


@pytest.mark.integration
@pytest.mark.core
def test_a_broken_commit_does_not_cost_a_pulled_corpus(many: Farm, tmp_path: pathlib.Path) -> None:
    """Only `--force` removes inputs while the branches of the job's history are missing."""
    assert many.fuzz("run", "many", "--executions", "200", "--jobs", "1").code in (0, 1)
    stock(open_home(many.home), KEY, [b"00%d" % number for number in range(100)], own=NEEDED)
    many.fuzz("corpus", "push", str(tmp_path / "remote"))
    assert not pruned(many)["lost_coverage"]
    broken = SUBJECT.replace("(data):", "(data):\n        return None")
    night = Farm(tmp_path / "night", write_project(tmp_path / "broken", {"many": Example(broken)}))
    night.fuzz("corpus", "pull", str(tmp_path / "remote"))
    home = open_home(night.home)
    before = left(night), local_corpus.read_indexes(home, KEY)
    assert "not pruned, because branches fell" in night.fuzz("corpus", "prune").stderr
    assert (left(night), local_corpus.read_indexes(home, KEY)) == before
    assert night.fuzz("corpus", "prune", "--force").code == 0
    assert len(left(night)) < BRANCHES


def test_merge_brings_all_homes_together(
    tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Order and repetition do not matter. Damaged inputs are counted."""
    homes = [open_home(tmp_path / name) for name in ("a", "b", "all")]
    stock(homes[0], PARSE, some(10, 1), redis=NEEDED)
    stock(homes[1], PARSE, [*some(10, 1), *some(5, 2)], redis=IDLE, hiredis=NEEDED)
    stock(homes[1], TOTAL, some(3, 3))
    (local_corpus.folder(homes[1], TOTAL) / sha256(some(3, 3)[0])).write_bytes(b"damaged")
    paths = [str(home.root) for home in homes]
    assert exit_status.run(fuzz, ["corpus", "merge", *paths[:2], "--home", paths[2], "--json"]) == 0
    stats = json.loads(capsys.readouterr().out)
    assert [(one["inputs"], one["new"], one["left_out"]) for one in stats] == [
        (10, 10, 0),
        (18, 7, 1),
    ]
    assert {key: len(inputs) for key, inputs in everything(homes[2]).items()} == {
        PARSE: 15,
        TOTAL: 2,
    }
    indexes = local_corpus.read_indexes(homes[2], PARSE)
    assert [indexes["redis"][sha256(data)] for data in some(10, 1)] == [NEEDED] * 10
    assert set(indexes["hiredis"].values()) == {NEEDED}
    assert exit_status.run(fuzz, ["corpus", "merge", *paths[:2], "--home", paths[2]]) == 0
    assert ", 0 of them new" in capsys.readouterr().out


def test_merge_accepts_only_state_directories(
    tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """Nothing is merged if any argument is not a state directory."""
    good, empty = open_home(tmp_path / "good"), tmp_path / "empty"
    stock(good, PARSE, some(1, 1))
    empty.mkdir()
    for wrong, expected in (
        (empty, "is not a state directory"),
        (tmp_path / "gone", "cannot be read"),
    ):
        new = ["--home", str(tmp_path / "new")]
        assert exit_status.run(fuzz, ["corpus", "merge", str(good.root), str(wrong), *new]) == 2
        (line,) = capsys.readouterr().err.splitlines()
        assert expected in line
    assert not (tmp_path / "new").exists()


def test_stats_show_which_subject_needs_which_inputs(
    tmp_path: pathlib.Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The statistics are available as JSON and as text."""
    home: Home = open_home(tmp_path / "home")
    stock(home, PARSE, some(10, 1), redis=NEEDED, hiredis=IDLE)
    stock(home, PARSE, some(3, 2), redis=SPENT)
    assert exit_status.run(fuzz, ["corpus", "stats", "--home", str(home.root), "--json"]) == 0
    (record,) = json.loads(capsys.readouterr().out)
    assert record["inputs"] == 13
    assert record["size_bytes"] == sum(map(len, [*some(10, 1), *some(3, 2)]))
    assert record["needed"] == {"hiredis": 0, "redis": 10}
    assert record["unmeasured"] == {"hiredis": 3, "redis": 0}
    assert record["spent"] == {"hiredis": 0, "redis": 3}
    assert 0 < record["first_s"] <= record["last_s"]
    assert exit_status.run(fuzz, ["corpus", "stats", "--home", str(home.root)]) == 0
    line = "redis: 10 inputs add coverage, 0 not yet measured, 3 excluded after failing"
    assert line in capsys.readouterr().out


def test_the_work_of_pruning_is_linear(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each name is hashed and compared a constant number of times, however many are removed."""
    uses = []

    class Name(str):
        __slots__ = ()

        def __hash__(self) -> int:
            uses[-1] += 1
            return super().__hash__()

        def __eq__(self, other: object) -> bool:
            uses[-1] += 1
            return super().__eq__(other)

    files = local_corpus.files
    monkeypatch.setattr(
        local_corpus, "files", lambda *it: {Name(n): f for n, f in files(*it).items()}
    )
    for size in (50, 200):
        home = open_home(tmp_path / str(size))
        uses.append(0)
        stock(home, KEY, [b"%d" % number for number in range(size)], own=IDLE)
        assert prune(home, KEY, []).inputs == 0
    assert 0 < uses[1] <= 4 * uses[0]


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("mode", projects.MODES)
def test_a_sandboxed_worker_can_lock_its_corpus_index(tmp_path: pathlib.Path, mode: str) -> None:
    """Pruning works for a target that may not write to the system's temporary folder."""
    project = projects.write_project(tmp_path, {"one": "pass"})
    home, key = open_home(project.folder / ".fuzz"), Key("mine", "one")
    stock(home, key, [b"x" * size for size in range(1, 71)], own=NEEDED)
    done = project.command("corpus", "prune", "mine:one", "--json", FUZZ_SANDBOX=mode)
    assert done.returncode == 0, done.stderr
    (record,) = json.loads(done.stdout)
    assert (record["inputs_before"], record["inputs"]) == (70, 1)
    assert list(everything(home)[key].values()) == [b"x"]
