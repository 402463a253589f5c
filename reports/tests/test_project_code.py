"""The harnesses and saved functions of a project run when nothing is selected."""

import json
import pathlib

import pytest

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.reports.nightly import jobs
from fuzzfarm.reports.tests import action_steps
from fuzzfarm.targets.discovery import project_code
from fuzzfarm.targets.discovery.project_code import PartKind
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.project_parts import Parts
from fuzzfarm.targets.support.errors import FarmError

HARNESS = """
import sys, atheris
with atheris.instrument_imports():
    import {}
def check(data):
    words.count(data)
atheris.Setup(sys.argv, check)
atheris.Fuzz()
"""
FILES = {
    "pyproject.toml": "# mine\n",
    ".gitignore": "__pycache__/\n",
    "pairs.py": "def parse(text: str):\n    return text.split('=') if text else None\n",
    "words.py": "count = lambda data: len(data.split()) if data else 0\n",
    "fuzz/fuzz_words.py": HARNESS.format("words"),
    "fuzz/fuzz_old.py": HARNESS.format("a_missing_package"),
    "fuzz/fuzz_words_seed_corpus/one.md": "one",
}
SAVED = '[[tool.fuzzfarm.functions]]\nname = "pairs:parse"\n'


@pytest.fixture
def farm(tmp_path, monkeypatch):
    for name, text in FILES.items():
        (tmp_path / "project" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "project" / name).write_text(text)
    monkeypatch.chdir(tmp_path / "project")
    return Farm(tmp_path / "home", tmp_path / "project")


def configure(text):
    pathlib.Path("pyproject.toml").write_text(text)


def events(done, kind):
    return [it for it in map(json.loads, done.stdout.splitlines()) if it["event"] == kind]


@pytest.mark.nightly
def test_written_suggestions_and_found_harnesses_run_by_default(farm):
    suggested = json.loads(farm.fuzz("suggest", "--write", "--json").stdout)
    assert [it["command"] for it in suggested["suggestions"]] == ["fuzz run pairs:parse --isolated"]
    assert [it["path"] for it in suggested["harnesses"]] == [
        "fuzz/fuzz_old.py",
        "fuzz/fuzz_words.py",
    ]
    assert pathlib.Path("pyproject.toml").read_text() == f"# mine\n\n{SAVED}isolated = true\n"
    assert "function  fuzz run pairs:parse" in farm.fuzz("list").stdout

    done = farm.fuzz("run", "--executions", "300", "--jobs", "1", "--json")
    assert done.code == 0, done.stdout
    (refused,) = events(done, "JobRefused")
    assert "a_missing_package" in refused["message"]
    ran = {it["job"].partition("://")[2] for it in events(done, "JobFinished") if it["executions"]}
    assert ran == {"pairs:parse?isolated=yes", "fuzz/fuzz_words.py"}


@pytest.mark.integration
def test_a_listed_harness_that_cannot_be_loaded_fails_the_run(farm):
    configure('[tool.fuzzfarm]\nharnesses = ["fuzz"]\n')
    assert farm.fuzz("run", "--executions", "100", "--jobs", "1").code == 3


@pytest.mark.integration
@pytest.mark.parametrize(
    ("changed", "runs"),
    [
        ("words.py", "fuzz/fuzz_words.py"),
        pytest.param("pairs.py", "pairs:parse", marks=pytest.mark.nightly),
        pytest.param("fuzz/fuzz_words.py", "fuzz/fuzz_words.py", marks=pytest.mark.nightly),
        pytest.param(
            "fuzz/fuzz_words_seed_corpus/one.md", "fuzz/fuzz_words.py", marks=pytest.mark.nightly
        ),
    ],
)
def test_the_gate_runs_only_what_a_change_affects(farm, changed, runs):
    configure(SAVED)
    git(farm.project, "init", "--quiet")
    git(farm.project, "add", "--all")
    git(farm.project, "commit", "--quiet", "--message", "Begin")
    pathlib.Path(changed).write_text(FILES[changed] + "# changed\n")
    done = farm.fuzz("gate", "--base", "HEAD", "--executions", "100", "--jobs", "1", "--json")
    assert done.code == 0, done.stdout
    assert [it["target"] for it in events(done, "TargetChosen") if it["runs"]] == [runs]


@pytest.mark.nightly
def test_the_action_runs_them_without_a_selection(tmp_path):
    broken = "def parse(text: str):\n    return text.split('=')[1]\n"
    files = {**FILES, "pyproject.toml": SAVED, "pairs.py": broken}
    project = action_steps.write_project(tmp_path / "project", files)
    inputs = {"mode": "hunt", "minutes": "0.1", "repository_private": "true"}
    step = action_steps.start(project, tmp_path / "runner", **inputs).wait()
    assert (step.outputs["code"], step.outputs["new-crashes"]) == ("1", "1"), step.log
    assert "fuzz/fuzz_words.py" in step.summary


def planned():
    return {job.name: job.text for job in jobs.plan(discover(), jobs.settings())}


@pytest.mark.integration
@pytest.mark.usefixtures("farm")
def test_each_harness_and_function_is_a_nightly_job(capsys):
    pathlib.Path("fuzz/fuzz_old.py").write_text("import atheris\natheris.Setup((")
    configure(f'{SAVED}allow = "KeyError"\n')
    everything = {
        "fuzz-fuzz_words.py": "fuzz/fuzz_words.py",
        "pairs-parse": "pairs:parse",
    }
    assert planned() == everything
    assert "left out: fuzz/fuzz_old.py" in capsys.readouterr().err

    pathlib.Path("fuzz/fuzz_old.py").unlink()
    select = '[tool.fuzzfarm.nightly]\nselect = ["fuzz", "pairs:parse", "json:loads"]\n'
    configure(f'{SAVED}allow = "KeyError"\n{select}')
    assert planned() == {**everything, "json-loads": "json:loads"}


@pytest.mark.usefixtures("farm")
def test_settings_apply_in_a_subfolder_and_to_a_named_function(monkeypatch):
    table = '[[tool.fuzzfarm.functions]]\nname = "pairs.py:parse"\nallow = ["KeyError"]\n'
    configure(f"[tool.fuzzfarm]\nharnesses = []\n{table}")
    (at_root,) = Parts().of(PartKind.HARNESS, PartKind.FUNCTION)
    assert "allow=KeyError" in at_root.selections[0]
    monkeypatch.chdir("fuzz")
    assert [own.selections for own in Parts().of(PartKind.HARNESS, PartKind.FUNCTION)] == [
        at_root.selections
    ]
    assert project_code.with_settings("../pairs.py:parse") == at_root.selections
    overridden = project_code.with_settings("../pairs.py:parse", {"allow": ["OSError"]})
    assert overridden == tuple(it.replace("KeyError", "OSError") for it in at_root.selections)


@pytest.mark.usefixtures("farm")
@pytest.mark.parametrize(
    ("value", "message"),
    [('"fuzz"', "must be a list"), ('["x"]', "x does not exist"), ('["words.py"]', "no harness")],
)
def test_a_wrong_harness_setting_is_explained(value, message):
    configure(f"[tool.fuzzfarm]\nharnesses = {value}\n")
    with pytest.raises(FarmError, match=message):
        Parts().of(PartKind.HARNESS, PartKind.FUNCTION)


@pytest.mark.integration
@pytest.mark.core
def test_the_number_of_suggestions_can_be_limited(farm):
    source = FILES["pairs.py"]
    names = ("parse", "parse_header", "decode")
    pathlib.Path("pairs.py").write_text("".join(source.replace("parse", it) for it in names))
    suggested = json.loads(farm.fuzz("suggest", "--limit", "2", "--json").stdout)
    assert len(suggested["suggestions"]) == 2
