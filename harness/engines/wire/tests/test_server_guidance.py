"""A server's coverage guides the atheris and choices engines, or the summary states that it does
not.
"""

from __future__ import annotations

import json

import pytest

from fuzzfarm.harness.commands.doctor import servers as doctor
from fuzzfarm.harness.tests.projects import write_project
from fuzzfarm.targets.toolkit.servers.coverage.tests import servers

pytestmark = pytest.mark.integration

TARGET = '''"""A target."""
from fuzzfarm.targets.toolkit.kinds import Fuzz, Property, Subject, Target
DESCRIBE = "fuzzfarm.targets.discovery.server_subjects:described"
TARGET = Target(
    subjects={"server": Subject("mine.code:adapter", "door", argument="NAME", describe=DESCRIBE)},
    checks={
        "bytes": Fuzz("mine.code:check", "nobody gets in"),
        "values": Property("mine.code:values", "mine.code:check", "nobody gets in"),
    },
)
'''
CODE = """
from hypothesis import strategies
from fuzzfarm.targets.toolkit.servers import launcher, settings
from fuzzfarm.targets.toolkit.servers.coverage.tests.servers import ask
def values(): return strategies.binary(min_size=1, max_size=40)
def adapter(record): return launcher.open_server(settings.from_record(record))
def check(data, server):
    with server.watch():
        reply = ask(server.address, data[:100].lstrip(b"z"))
    assert reply != b"welcome"
"""
SLOW = """
import itertools
calls = itertools.count()
def check(data, server):
    with server.watch():
        ask(server.address, b"z" if next(calls) == 100 else b"hello")
"""


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    names = ("clang", "inline", "none")
    return {name: servers.build(name, tmp_path_factory.mktemp(name)) for name in names}


@pytest.fixture
def project(tmp_path, programs):
    project = write_project(tmp_path, {})
    (project.folder / "mine/__init__.py").write_text(TARGET)
    (project.folder / "mine/code.py").write_text(CODE)
    with (project.folder / "pyproject.toml").open("a") as file:
        for name, program in programs.items():
            command = json.dumps([program, "{port}"])
            file.write(f'[tool.fuzzfarm.servers.{name}]\ntarget = "mine"\ncommand = {command}\n')
    return project


@pytest.mark.parametrize(
    ("check", "variables"),
    [
        ("bytes", {}),
        ("values", {}),
        pytest.param("bytes", {"FUZZ_ATHERIS": "off"}, marks=pytest.mark.nightly),
    ],
)
def test_a_compared_password_is_found(project, check, variables):
    run = project.run(f"mine:{check}@clang", executions=600, **variables)
    assert run.code == 1
    assert run.of("JobFinished")[0]["edges"] >= 5
    assert not run.of("LeftOut")


def test_counters_in_the_servers_own_memory_are_read_in_the_sandbox(project):
    run = project.run("mine:bytes@inline", executions=30)
    assert (run.code, run.of("AttemptBlocked"), run.of("LeftOut")) == (0, [], [])
    assert run.of("JobFinished")[0]["edges"] >= 5


@pytest.mark.nightly
@pytest.mark.parametrize("check", ["bytes", "values"])
def test_a_slow_input_is_not_kept(project, check):
    """The hundredth input is replaced by one that reaches a new edge, where the server sleeps."""
    (project.folder / "mine/code.py").write_text(CODE + SLOW)
    run = project.run(f"mine:{check}@clang", executions=300)
    (project.folder / "mine/code.py").write_text(CODE + SLOW.replace('b"z"', 'b"VERSION"'))
    control = project.run(f"mine:{check}@clang", executions=300)
    edges = [it.of("JobFinished")[0]["edges"] for it in (run, control)]
    assert 0 < edges[0] < edges[1]


def test_the_summary_states_once_that_the_search_is_unguided(project):
    done = project.command("run", "mine@none", "--executions", "30")
    assert done.returncode == 0
    assert done.stdout.count("the search was unguided for server none") == 1
    assert "coverage = true" in done.stdout


def test_the_doctor_reports_which_servers_are_instrumented(project, programs, monkeypatch):
    with (project.folder / "pyproject.toml").open("a") as file:
        file.write('[tool.fuzzfarm.servers.lost]\ntarget = "mine"\ncommand = ["./lost"]\n')
    monkeypatch.chdir(project.folder)
    clang, _, none, lost = doctor.of_servers()
    assert clang.detail == f"{programs['clang']} is instrumented (SanitizerCoverage)"
    assert "is not instrumented" in none.detail
    assert (none.state, lost.state) == ("ok", "missing")
    assert "coverage = true" in none.remedy
