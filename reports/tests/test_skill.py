"""The skill installs safely, and leads from a part to a verified fix by JSON and exit codes."""

import json
import pathlib
import re
import shlex
import sys

import pytest
import yaml

from fuzzfarm.harness.tests import test_docs
from fuzzfarm.reports.tests.skill_reader import Agent, sections
from fuzzfarm.reports.workflows import skill
from fuzzfarm.targets.support.errors import FarmError

EARLIER_SKILL = pathlib.Path(__file__).parent / "data/skill-0.3.0.txt"
PYTEST = f"PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 {shlex.quote(sys.executable)} -B -m pytest -q"
BUG = "data[start:position].strip()"
DURATIONS = """import re


def parse(text):
    found = re.fullmatch("([0-9]{1,9})([sm])", text)
    return found and int(found[1]) * {"s": 1, "m": 100}[found[2]]
"""
PARSER = f'''
class ProtocolError(Exception):
    pass


def parse(data: bytes):
    """Return the words of a RESP command and the bytes used, or None if it is incomplete."""
    count, position = _read_length(data, 0, b"*")
    if count is None:
        return None
    words = []
    for _ in range(count):
        length, start = _read_length(data, position, b"$")
        if length is None or len(data) < start + length + 2:
            return None
        position = start + length + 2
        words.append({BUG})
    return words, position


def _read_length(data, start, marker):
    end = data.find(b"\\r\\n", start)
    if end < 0:
        return None, start
    digits = data[start + 1 : end]
    if not data.startswith(marker, start) or len(digits) > 9 or not digits.isdigit():
        raise ProtocolError("expected a length")
    return int(digits), end + 2
'''


@pytest.fixture
def agent(tmp_path):
    (tmp_path / "pyproject.toml").write_text('[project]\nname = "cache"\nversion = "1"\n')
    for folder in ("cache", "tests"):
        (tmp_path / folder).mkdir()
        (tmp_path / folder / "__init__.py").touch()
    (tmp_path / "cache/protocol.py").write_text(PARSER)
    return Agent(tmp_path, "Connect a part", "Judge a finding", "Fix it and verify the fix")


def find_the_bug(agent):
    (part,) = json.loads(agent.run_next())["subjects"]
    assert part["command"].startswith(f"fuzz run {part['target']}@{part['code']}")
    agent.names["TARGET@MODULE:NAME"] = f"{part['target']}@{part['code']} --seed 1"
    *_, account, end = map(json.loads, agent.run_next(code=1).splitlines())
    assert account["items"][0].keys() >= {"tested", "detail"}

    finding, *_ = json.loads(agent.run_next())["findings"]
    assert finding["id"] in end["new_crashes"]
    assert finding.keys() >= {"group", "title", "input", "expected", "because"}
    shown = json.loads(agent.run_next(crash=finding["id"]))["findings"][0]
    assert shown["expected"] == finding["expected"]
    assert finding["suspect"].startswith("cache/protocol.py:")
    assert f" at {finding['suspect']}\n" in agent.farm.triage("show", finding["id"]).stdout
    assert agent.commands.pop(0).startswith("triage dismiss")  # the finding is right
    return finding["id"]


@pytest.mark.nightly
def test_json_and_exit_codes_lead_from_a_part_to_a_verified_fix(agent):
    crash = find_the_bug(agent)
    agent.run_next(crash=crash)
    agent.shell(f"{PYTEST} tests", code=1)
    verify = agent.commands.pop(0)

    def verified(code):
        return json.loads(agent.run(verify, code, crash))

    assert verified(1)["failed"]
    agent.run(verify.replace("--fail-on open", ""), 0, crash)

    agent.edit("cache/protocol.py", BUG, "data[start:position]]")
    assert "SyntaxError" in verified(3)["unverified"]
    agent.edit("cache/protocol.py", "data[start:position]]", BUG)
    agent.edit("cache/protocol.py", "class Protocol", "import absent_package\nclass Protocol")
    assert "absent_package" in verified(3)["error"]
    assert (
        "absent_package" in json.loads(agent.run("fuzz replay CRASH-ID --json", 3, crash))["error"]
    )
    agent.edit("cache/protocol.py", "import absent_package\n", "")

    half_a_fix = 'data[start:position].strip(b"\\r\\n")'
    agent.edit("cache/protocol.py", BUG, half_a_fix)
    assert verified(1).keys() >= {"incomplete", "still_failing", "others"}

    agent.edit("cache/protocol.py", half_a_fix, "data[start : position - 2]")
    verdict = verified(0)
    assert (verdict["state"], verdict["reason"], verdict["searched"] > 0) == ("fixed", "", True)
    record = json.loads(agent.farm.triage("show", crash, "--json").stdout)
    assert record.keys().isdisjoint({"unverified", "last_gap"})
    agent.shell(f"{PYTEST} tests")

    agent.run_next(crash=crash)
    assert list(agent.project.glob(f".fuzzfarm/resp/regressions/*/{crash}"))
    agent.run_next()
    assert not agent.commands


@pytest.mark.integration
def test_the_kit_of_the_skill_finds_a_bug(agent):
    kit = re.search(r"(?s)```python\n(.*?)```", sections(skill.text())["Write a kit"])[1]
    (agent.project / "fuzz_targets/duration").mkdir(parents=True)
    (agent.project / "fuzz_targets/duration/__init__.py").write_text(kit)
    agent.edit(
        "pyproject.toml", "[project]", '[tool.fuzzfarm]\ntargets = ["fuzz_targets"]\n[project]'
    )
    (agent.project / "cache/times.py").write_text(DURATIONS)

    done = agent.farm.fuzz("run", "duration@cache.times:parse", "--executions", "100")

    assert done.code == 1
    assert "the result breaks the promise value" in done.stdout


def test_every_command_of_the_skill_exists():
    commands = list(test_docs.quoted(skill.text()))
    assert len(commands) > 15
    assert [*filter(None, map(test_docs.objection, commands))] == []


def test_every_field_that_the_skill_names_is_in_the_reference():
    reference = (test_docs.ROOT / "docs/reference/json.md").read_text()
    parts = sections(skill.text())
    headings = ("Rules", "Connect a part", "Judge a finding", "Fix it and verify the fix")
    names = set(re.findall(r"`([a-z_]+)`", "".join(parts[heading] for heading in headings)))
    names -= {found.name for found in test_docs.BUILT_IN} | {"fixed", "allowed"}
    assert "still_failing" in names
    assert {name for name in names if f"`{name}`" not in reference} == set()


def test_the_skill_has_the_front_matter_of_its_format():
    before, matter, _ = skill.text().split("---\n", 2)
    fields = yaml.safe_load(matter)
    assert (before, fields["name"]) == ("", skill.NAME)
    assert 0 < len(fields["description"]) <= 1024
    assert fields.keys() <= {"name", "description", "license", "compatibility", "metadata"}


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_an_unedited_skill_of_an_earlier_version_is_updated(tmp_path, newline):
    file = tmp_path / skill.NAME / "SKILL.md"
    file.parent.mkdir()
    file.write_text(EARLIER_SKILL.read_text("utf-8"), "utf-8", newline=newline)
    assert skill.install(tmp_path) == f"updated {file}"
    assert file.read_text("utf-8") == skill.text()


def test_an_edited_skill_is_never_overwritten(tmp_path):
    file = tmp_path / skill.NAME / "SKILL.md"
    assert skill.install(tmp_path).startswith("wrote")
    assert skill.install(tmp_path).endswith("is up to date")
    edited = EARLIER_SKILL.read_text("utf-8") + "mine"
    file.write_text(edited, "utf-8")
    with pytest.raises(FarmError, match="nothing was written"):
        skill.install(tmp_path)
    with pytest.raises(FarmError, match="cannot be written"):
        skill.install(file)
    assert file.read_text("utf-8") == edited
