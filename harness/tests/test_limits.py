"""The manual states each limit, and a file or number beyond one is rejected in one line."""

import os
import pathlib
import pkgutil
import re
import tracemalloc

import pytest

from fuzzfarm.harness.commands import fuzz
from fuzzfarm.harness.crashes import rulings
from fuzzfarm.harness.distributed import settings as distributed
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.command_group import reports
from fuzzfarm.targets.support import bounded_files
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import content_of
from fuzzfarm.targets.support.secrets import masking
from fuzzfarm.targets.support.settings_tables import read
from fuzzfarm.targets.toolkit import dictionaries
from fuzzfarm.targets.toolkit.binaries import companions

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs" / "reference" / "limits.md"
CONSTANTS = {
    "`pyproject.toml`": "targets.support.bounded_files:SETTINGS_BYTES",
    "dictionary": "targets.support.bounded_files:DATA_BYTES",
    "line of an event log": "targets.support.bounded_files:DATA_BYTES",
    "nesting": "targets.support.bounded_files:DEPTH",
    "`crash.json`": "harness.crashes.files:MAX_JSON_BYTES",
    "input file": "harness.jobs.input_files:LARGEST_BYTES",
    "input or seed of a function": "targets.toolkit.sizes:ROOM_BYTES",
    "input or seed of a harness": "targets.toolkit.binaries.companions:LARGEST_BYTES",
    "all seeds": "targets.toolkit.harvest.folders:MOST_SEED_BYTES",
    "small seeds from": "targets.toolkit.harvest.mining:MOST_SEEDS",
    "test file": "targets.toolkit.harvest.mining:SAMPLE_BYTES",
    "Python file that is searched for harnesses": "targets.frontends.pyharness.source:MOST_BYTES",
    "Python file that is searched for Hypothesis": "targets.discovery.hypothesis_files:MOST_BYTES",
    "input that is pushed": "harness.corpora.archive.pack:INPUT_BYTES",
    "inputs of a job": "harness.corpora.lineage:MOST_INPUTS",
    "reply of a program": "targets.toolkit.program.wire:MOST_REPLY_BYTES",
    "body of a response": "targets.frontends.api.transport:MAX_BYTES",
    "replies on one connection": "targets.toolkit.wire.connections:MOST_RECEIVED_BYTES",
    "private copies": "targets.support.data_files:MAX_COPIED_BYTES",
    "local file": "targets.support.secrets.local_files:MOST_BYTES",
    "output of a worker": "harness.jobs.logs:MOST_COPIED_BYTES",
    "`log.txt`": "harness.runs.running_job:MAX_LOG_BYTES",
    "characters of a stored traceback": "harness.failures.failure:MAX_TEXT",
    "characters of a stored error": "harness.failures.failure:MAX_MESSAGE",
    "log that `triage`": "triage.log_files:MAX_BYTES",
    "JSON export": "triage.importing.stored:MAX_EXPORT_BYTES",
    "crashes in one issue": "triage.github.roster:MAX_MEMBERS",
    "input in an issue": "triage.github.body:MAX_BASE64_BYTES",
    "input in a SARIF": "triage.export.sarif:MAX_INPUT",
    "results in a SARIF": "triage.export.sarif:MAX_RESULTS",
    "text of the action": "reports.action.workflow_output:MAX_BYTES",
    "kept builds": "harness.revisions.kept_builds:MOST_BYTES",
    "project files cached": "harness.distributed.project.cache:LIMIT_BYTES",
}
UNITS = {"": 1, "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}
DEEP_TOML = {
    "arrays": lambda depth: "a = " + "[" * depth + "]" * depth,
    "inline tables": lambda depth: "a = " + "{a = " * depth + "1" + "}" * depth,
    "header": lambda depth: "[tool.other" + ".a" * depth + "]",
    "array of tables": lambda depth: "[[a" + ' . "b"' * depth + "]]",
    "key": lambda depth: "a" + ".'b'" * depth + " = 1",
    "key in an inline table": lambda depth: "a = {b = 1, c" + ".c" * depth + " = 1}",
}
READERS = {
    "pyproject.toml": content_of,
    "words.dict": dictionaries.read,
    "rulings.json": lambda path: rulings.read(path.parent),
    "fuzz_x.options": lambda path: companions.of(path.with_suffix(".py")),
    ".env": lambda path: masking.of_project(path.parent).require_all_sources(),
}


def test_the_table_states_the_limits_in_the_code():
    rows = re.findall(r"(?m)^\| (.*?) \| ([\d,]+) ?(\w*) \| .+ \|$", PAGE.read_text())
    stated = {name: int(number.replace(",", "")) * UNITS[unit] for name, number, unit in rows}
    sent_mib = distributed.DistributedSettings(folder=PAGE.parent).max_mib
    assert stated.pop("project sent to the nodes") == sent_mib << 20
    for start, constant in CONSTANTS.items():
        (name,) = (name for name in stated if name.startswith(start))
        assert stated.pop(name) == pkgutil.resolve_name(f"fuzzfarm.{constant}"), name
    assert stated == {}


@pytest.mark.parametrize("depth", [101, 600, 50_000])
@pytest.mark.parametrize("form", DEEP_TOML)
def test_deep_settings_are_rejected(tmp_path, form, depth):
    file = tmp_path / "pyproject.toml"
    file.write_text(DEEP_TOML[form](depth))
    with pytest.raises(FarmError, match="nested more than 100 levels"):
        content_of(file)


@pytest.mark.parametrize("command", ["list", "doctor", "clean", "corpus push remote"])
def test_every_command_rejects_deep_settings(tmp_path, monkeypatch, capsys, command):
    (tmp_path / "pyproject.toml").write_text(DEEP_TOML["arrays"](600))
    monkeypatch.chdir(tmp_path)
    assert exit_status.run(fuzz, command.split()) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert "pyproject.toml cannot be read" in line


@pytest.mark.parametrize("form", DEEP_TOML)
def test_settings_within_the_limit_are_read(form):
    assert bounded_files.toml_data(DEEP_TOML[form](90))


def test_brackets_in_strings_are_no_nesting():
    assert bounded_files.json_data('["\\"' + "[" * 500 + '"]') == ['"' + "[" * 500]


@pytest.mark.parametrize("name", READERS)
def test_a_huge_file_is_rejected_without_being_read(tmp_path, name):
    (tmp_path / name).touch()
    os.truncate(tmp_path / name, 3 << 30)
    tracemalloc.start()
    try:
        with pytest.raises(FarmError, match=r"larger than \d+ MiB"):
            READERS[name](tmp_path / name)
        assert tracemalloc.get_traced_memory()[1] < 3 * bounded_files.DATA_BYTES
    finally:
        tracemalloc.stop()


@pytest.mark.parametrize(("size_bytes", "cause"), [(3 << 30, "longer than"), (5000, "nested")])
def test_an_event_log_beyond_a_limit_is_rejected(tmp_path, capsys, size_bytes, cause):
    log = open_home(tmp_path).run("one") / "events.jsonl"
    log.parent.mkdir(parents=True)
    log.write_text("[" * 5000)
    os.truncate(log, size_bytes)
    assert exit_status.run(reports, ["build", "--home", str(tmp_path)]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert cause in line


@pytest.mark.parametrize(
    ("arguments", "readings"),
    [
        ("run --seconds 3,600", "3600 or 3.6"),
        ("run --minutes 1h1,500s", "1h1500s or 1h1.5s"),
        ("run --executions=1,000", "1000 or 1"),
        ("clean --older-than 1,250", "1250 or 1.25"),
    ],
)
def test_an_ambiguous_option_is_rejected_with_both_readings(capsys, arguments, readings):
    assert exit_status.run(fuzz, arguments.split()) == 2
    assert capsys.readouterr().err.endswith(f"is ambiguous: write {readings}\n")


@pytest.mark.parametrize("value", ["1,500", '"1,500"'])
def test_an_ambiguous_setting_is_rejected_with_both_readings(tmp_path, value):
    file = tmp_path / "pyproject.toml"
    file.write_text(f"max_mib = {value}\n")
    with pytest.raises(FarmError, match=r"write 1500 or 1\.5"):
        read(distributed.DistributedSettings, content_of(file), "here", folder=tmp_path)
