"""An input that a run has needed leaves only after several runs on descendant commits."""

import dataclasses
import hashlib
import json
import types

import pytest

from fuzzfarm.harness.corpora import code_changes, history_files, lineage
from fuzzfarm.harness.corpora.history import History, merged
from fuzzfarm.harness.corpora.lineage import REDUNDANT_RUNS, Lineage
from fuzzfarm.harness.corpora.tests.histories import entry, history_of
from fuzzfarm.harness.corpora.tests.test_corpus import corpus_at, fill, names
from fuzzfarm.harness.runs import job_history
from fuzzfarm.harness.workers.protocol.corpus_index import IDLE, NEEDED
from fuzzfarm.targets.support import git

NAME = hashlib.sha256(b"input").hexdigest()
A, B = "a" * 40, "b" * 40


class Project:
    """A repository with one job, whose runs give a chosen verdict on one input."""

    def __init__(self, folder, monkeypatch):
        self.home, self.root, self.runs = folder / "home", folder / "project", 0
        self.root.mkdir()
        self.git("init", "-b", "main")
        self.commit()
        self.git("branch", "release")
        self.commit()
        file = self.home / "history"
        for name, replacement in {
            "project_root": lambda: self.root,
            "reader_of": lambda _: "mine",
            "history_path": lambda *_: file,
            "stored_history": lambda *_: history_files.read(file),
        }.items():
            monkeypatch.setattr(job_history, name, replacement)
        monkeypatch.setattr(code_changes, "code_of", lambda _: "")
        monkeypatch.setattr(code_changes, "files_of", lambda _: {"shop": ""})

    def git(self, *arguments):
        git.output(self.root, "-c", "user.name=t", "-c", "user.email=t@example.invalid", *arguments)

    def commit(self):
        with (self.root / "code.py").open("a") as file:
            file.write("pass\n")
        self.git("add", "code.py")
        self.git("commit", "-m", "Change")

    def run(self, verdict=None):
        """Find the input, or judge it, and return whether the corpus has it afterwards."""
        self.runs += 1
        corpus = corpus_at(self.home, f"run-{self.runs}")
        corpus.prepare(["mine"])
        check = types.SimpleNamespace(is_state_machine=False)
        job = types.SimpleNamespace(selected=types.SimpleNamespace(name="job", check=check))
        history = job_history.JobHistory(job, corpus)
        if verdict is None:
            fill(corpus, [b"input"], "mine")
        else:
            corpus.judge("mine", history.admit({NAME: verdict}, 100), (), history.may_leave)
        corpus.adopt(["mine"], settled=True)
        history.add(History(executions=1), entry(self.runs, 100))
        return NAME in names(corpus)


@pytest.fixture
def project(tmp_path, monkeypatch):
    return Project(tmp_path, monkeypatch)


@pytest.mark.integration
@pytest.mark.core
def test_an_input_leaves_after_enough_runs_in_a_row_on_later_commits(project):
    project.run()
    kept = []
    for verdict in [IDLE, IDLE, NEEDED, *[IDLE] * REDUNDANT_RUNS]:
        project.commit()
        kept.append(project.run(verdict))
    assert kept == [*[True] * (REDUNDANT_RUNS + 2), False]


@pytest.mark.integration
@pytest.mark.core_cases("older branch")
@pytest.mark.parametrize(
    "place", ["older branch", "other branch", "edited", "new file", "shallow clone", "no Git"]
)
def test_runs_on_other_or_unknown_code_remove_nothing(project, place):
    project.run()
    if place.endswith("branch"):
        project.git("checkout", "release")
    if place == "other branch":
        project.git("commit", "--allow-empty", "-m", "Diverge")
    elif place == "edited":
        (project.root / "code.py").write_text("")
    elif place == "new file":
        (project.root / "shop").mkdir()
        (project.root / "shop" / "new.py").touch()
    elif place == "shallow clone":
        project.commit()
        project.git("clone", "--depth=1", project.root.as_uri(), "../clone")
        project.root = project.root.with_name("clone")
    elif place == "no Git":
        (project.root / ".git").rename(project.root / "git")
    assert all(project.run(IDLE) for _ in range(REDUNDANT_RUNS + 2))


@pytest.mark.integration
def test_an_input_that_a_later_commit_has_needed_outlasts_runs_on_the_one_that_found_it(project):
    project.git("checkout", "release")
    project.run()
    project.git("checkout", "main")
    project.run(NEEDED)
    project.git("checkout", "release")
    assert all(project.run(IDLE) for _ in range(REDUNDANT_RUNS + 2))


@pytest.mark.parametrize(
    ("other", "expected"),
    [
        (Lineage("0", (B,), {"x": 1, "y": 2}), Lineage("0", (A, B), {"x": 1, "y": 2})),
        (Lineage("1", (A,), {"x": 4}), Lineage()),
        (Lineage(), Lineage()),
    ],
)
def test_machines_agree_on_the_more_careful_lineage(other, expected):
    left = history_of(entry(0), entry(1), lineage=Lineage("0", (A,), {"x": 4}))
    right = history_of(entry(0), entry(2), lineage=other)
    assert merged(left, right).lineage == merged(right, left).lineage == expected


def test_a_full_lineage_fits_into_a_history():
    many = [hashlib.sha256(b"%d" % n).hexdigest() for n in range(lineage.MOST_INPUTS + 1)]
    full = Lineage("0").after(A, {}, many, many)
    text = json.dumps(dataclasses.asdict(History(lineage=full)))
    assert len(full.redundant_runs) == lineage.MOST_INPUTS
    assert len(text) < history_files.MAX_BYTES / 4
    assert history_files.from_record(json.loads(text)).lineage == full


def test_a_commit_from_a_remote_is_never_an_option_of_git():
    with pytest.raises(ValueError, match="invalid commits"):
        lineage.lineage_from({"first_run": "", "commits": ["--help"], "redundant_runs": {}})
