"""Tests that a mistake in the settings never passes, and does not stop the other jobs."""

import json

import pytest

from fuzzfarm.harness.tests.farm import Farm, git
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.support.errors import FarmError

TABLE = "[tool.fuzzfarm.subjects]\n"
GOOD = f'{TABLE}path = "site_q:resolve"\n'
CODE = """import os


def resolve(root, path):
    if "\\0" in path:
        raise ValueError(path)
    root = os.path.realpath(root)
    full = os.path.realpath(os.path.join(root, path.lstrip("/")))
    if os.path.commonpath([root, full]) != root:
        raise ValueError(path)
    return full
"""
SHORT = ("--executions", "20", "--jobs", "1")


@pytest.fixture
def farm(tmp_path, monkeypatch):
    folder = tmp_path / "project"
    folder.mkdir()
    (folder / "site_q.py").write_text(CODE)
    monkeypatch.chdir(folder)
    return Farm(tmp_path / "home", folder)


def configure(farm, text):
    (farm.project / "pyproject.toml").write_text(text)


def account(events):
    """Return the targets that were tested, and the items that decide the exit code."""
    (items,) = (event["items"] for event in events if event["event"] == "Accounted")
    tested = {item["job"].partition(":")[0] for item in items if item["tested"]}
    return tested, {item["name"] for item in items if item["exit_code"]}


@pytest.mark.parametrize(
    "beginning",
    [
        f"{TABLE}ptah",
        f"{TABLE}PATH",
        f"{TABLE}static-files",
        f"{TABLE}path.cdoe",
        "[[tool.fuzzfarm.subjects]]\npath",
        "[tool.fuzzfarm]\npath",
        "[tool.fuzzfarm.path]\ncode",
        "[tool.fuzzfarm.subject]\npath",
        "[tool.fuzzfarm.targets]\npath",
        "[tool.fuzz-farm.subjects]\npath",
        "[tool.fuzzfarm]\n[tool.FuzzFarm.subjects]\npath",
        "[tool.fuzz.subjects]\npath",
        "[tools.fuzzfarm.subjects]\npath",
        "[fuzzfarm.subjects]\npath",
        "[tool.subjects]\npath",
    ],
)
def test_a_misspelling_never_selects_the_reference(farm, beginning):
    configure(farm, f'{beginning} = "site_q:resolve"')
    registry, mistakes = discover(names=["path"]), []
    with pytest.raises(FarmError):
        select(["path"], registry)
    assert select(["path"], registry.collecting(mistakes)) == []
    assert len(mistakes) == 1
    assert select(["path@reference"], registry)


@pytest.mark.parametrize(
    "text",
    [
        '[tool.fuzzfarm]\nnote = "x"',
        '[tool.fuzzer]\npath = "x"',
        '[tool.school.subjects]\nsql = "x"',
        f"{TABLE}sql = 1",
        f'{TABLE}sql = "site_q:gone"',
        f'{GOOD}rsep = "site_q:resolve"',
    ],
)
def test_unrelated_settings_do_not_affect_a_target(farm, text):
    configure(farm, text)
    assert select(["path"], discover(names=["path"]))


@pytest.mark.parametrize("bad", ['"site_q:gone"', "1", '{ code = "os:stat", wrong = true }'])
def test_a_bad_entry_leaves_the_others_of_its_list(farm, bad):
    configure(farm, f'{TABLE}path = [{bad}, "site_q:resolve"]')
    mistakes = []
    jobs = select(["path"], discover(names=["path"]).collecting(mistakes))
    assert {job.subject_name for job in jobs} == {"code://site_q:resolve"}
    assert len(mistakes) == 1


def test_named_code_does_not_lose_its_declarations_in_silence(farm):
    configure(farm, TABLE + 'ptah = { code = "site_q:resolve", only-allow = ["OSError"] }')
    mistakes = []
    assert select(["path@site_q:resolve"], discover(names=["path"]).collecting(mistakes))
    assert [mistake.name for mistake in mistakes] == ["ptah"]


def test_only_a_key_that_resembles_a_setting_is_owed(farm):
    configure(farm, "[tool.fuzzfarm]\nfunction = []\nnote = 1")
    assert [broken.is_target for broken in discover(names=["path"]).broken] == [True, False]


MISTAKES = f"""{GOOD}sql = "site_q:gone"
rsep = "site_q:resolve"
wasm = "site_q.resolve"
[tool.fuzzfarm]
functions = ["site_q:renamed"]
harnesses = ["moved.py"]
"""
NAMES = {"sql@site_q:gone", "rsep", "wasm@site_q.resolve", "site_q:renamed", "moved.py"}


@pytest.mark.nightly_cases("selections1-names1")
@pytest.mark.integration
@pytest.mark.parametrize(
    ("selections", "names"), [((), NAMES), (("sql", "path"), {"sql@site_q:gone"})]
)
def test_a_run_accounts_for_its_mistakes(farm, selections, names):
    configure(farm, MISTAKES)
    done = farm.fuzz("run", *selections, *SHORT)
    assert done.code == 2, done.stdout
    assert account(farm.events()) == ({"path"}, names)
    assert "not tested: sql@site_q:gone: " in done.stdout


@pytest.mark.nightly
def test_the_gate_accounts_for_mistakes_that_the_base_has_too(farm):
    configure(farm, MISTAKES)
    git(farm.project, "init", "--initial-branch", "main")
    git(farm.project, "add", ".")
    git(farm.project, "commit", "-m", "base")
    (farm.project / "site_q.py").write_text(CODE.replace("return full", "return str(full)"))
    done = farm.fuzz("gate", "--base", "HEAD", "--json", *SHORT)
    tested, untested = account(map(json.loads, done.stdout.splitlines()))
    assert (done.code, untested) == (2, NAMES), done.stdout
    assert "path" in tested


@pytest.mark.integration
def test_each_mistake_fails_a_job_of_the_night(farm):
    configure(farm, MISTAKES)
    jobs = json.loads(farm.fuzz("matrix", "--json").stdout)["include"]
    expected = {"path", "sql", "wasm", "site_q:renamed", "pyproject.toml"}
    assert {job["select"] for job in jobs} == expected
    done = farm.fuzz("nightly", "--job", "pyproject.toml", "--job", "sql")
    assert done.code == 3
    assert all(text in done.stderr for text in ("no target rsep", "moved.py does not exist"))
    assert done.stdout.count("DID NOT RUN") == 2
