"""The name that an output shows for a job selects that job again."""

import json
import shlex

import pytest

from fuzzfarm.harness.engines.programs.tests.shop import write
from fuzzfarm.harness.output.blocked import replay_command
from fuzzfarm.harness.output.job_names import shortened
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.discovery.own_code import (
    command_form,
    selection_of,
    selections_of,
    short_form,
    with_short_names,
)
from fuzzfarm.targets.discovery.project_code import with_settings
from fuzzfarm.targets.toolkit.doubts import HEAD

PARSE = "def parse(text: str):\n    return {}[text]\n"
READER = """
class Reader:
    def __init__(self, text: str):
        self.text = text

    def first(self) -> str:
        return self.text[:1]
"""
FILES = {
    "pyproject.toml": '[project]\nname = "rows_q"\nversion = "1"\n',
    "rows_q.py": PARSE + READER,
    "some/tools/tool_q.py": PARSE,
    "fuzz_a.py": "import sys, atheris\natheris.Setup(sys.argv, len)\natheris.Fuzz()\n",
    "input": "a",
}
FUNCTION = "pyfunction:call@name://rows_q:parse?allow=KeyError"
HARNESS = "pyharness:atheris@file://fuzz_a.py?arg=-x&max_len=9"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    write(tmp_path, FILES)
    monkeypatch.chdir(tmp_path)
    return Farm(tmp_path / ".fuzz", tmp_path)


@pytest.mark.parametrize(
    ("selection", "short"),
    [
        ("pyfunction:package@name://rows_q", "rows_q"),
        ("pyfunction:call@name://tool_q:parse?in=some/tools", "some/tools/tool_q.py:parse"),
        (FUNCTION, "rows_q:parse --allow KeyError"),
        (HARNESS, "fuzz_a.py -max_len=9 -- -x"),
        ("pytest@suite://tests", "tests"),
        ("libfuzzer:fuzz@cargo://fuzz?bin=a", "./fuzz:a"),
        ("api:requests@app://web:make()", "'web:make()'"),
        ("wire:messages@server://mine", "wire:messages@mine"),
        ("cluster:faults@cluster://ring", "cluster:faults@ring"),
        ("kv:agree@tcp://127.0.0.1:1", "kv:agree@tcp://127.0.0.1:1"),
    ],
)
def test_each_way_in_has_a_short_form(selection, short):
    assert short_form(selection) == short
    assert with_short_names(f"{selection}: it ended") == f"{short}: it ended"


@pytest.mark.parametrize(
    ("selections", "words"),
    [
        ([FUNCTION], "rows_q:parse --allow KeyError"),
        ([HARNESS], "fuzz_a.py --arg -x -max_len=9"),
        (["resp", "pytest:tests@suite://tests -k a"], "resp --pytest 'tests -k a'"),
        (["pyfunction:typed@name://rows_q:parse"], "pyfunction:typed@name://rows_q:parse"),
    ],
)
def test_a_command_has_the_full_name_only_if_nothing_else_selects_the_job(selections, words):
    assert command_form(selections, with_settings) == words


@pytest.mark.parametrize("form", ["`{}` shows it", "replay it with {}; ", "{}\n"])
def test_a_command_in_a_message_keeps_the_full_name_that_it_needs(form):
    job = "pyfunction:typed@name://rows_q:parse"
    command = form.format(f"fuzz replay input {job}")
    assert with_short_names(f"{job}: {command} {job}") == f"rows_q:parse: {command} rows_q:parse"


def test_the_input_or_the_crash_decides_between_the_jobs_of_a_class():
    constructor, methods = selections_of("rows_q:Reader")
    program = HEAD + b'"steps":[["call","rows_q:Reader",["a"],{}]]}'
    assert selection_of("rows_q:Reader", data=b"a") == constructor
    assert selection_of("rows_q:Reader", data=program) == methods
    assert selection_of("rows_q:Reader", like=methods) == methods


def test_a_package_and_its_tests_have_different_names():
    jobs = ["pyfunction:package@name://lib", "pytest:tests@suite://lib"]
    assert [*shortened(jobs).values()] == ["lib (package)", "lib (tests)"]


@pytest.mark.integration
@pytest.mark.core
@pytest.mark.parametrize("job", [FUNCTION, HARNESS])
def test_a_file_is_replayed_on_a_short_form(project, tmp_path, job):
    done = project.fuzz("replay", "--json", "input", *shlex.split(short_form(job)))
    assert (done.code, json.loads(done.stdout)["job"]) == (0, job)
    assert "://" not in replay_command(tmp_path / "input", job)


@pytest.mark.integration
@pytest.mark.core
def test_errors_have_short_names_and_no_option_is_ignored(project):
    assert (
        "applies to nothing" in project.fuzz("replay", "input", "rows_q:parse", "-max_len=1").line
    )
    assert "cannot fuzz rows_q: " in project.fuzz("run", "rows_q", "--engine", "atheris").line
