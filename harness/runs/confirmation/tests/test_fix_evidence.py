"""A crash is fixed, and a kept input is tested, only with evidence."""

from __future__ import annotations

import json
import pathlib
import select
import sys
import time

import pytest

from fuzzfarm.harness.crashes import regressions
from fuzzfarm.harness.events.events import Evidence
from fuzzfarm.harness.jobs import replay_cases
from fuzzfarm.harness.planning.options import Options
from fuzzfarm.harness.runs.confirmation.findings import Findings
from fuzzfarm.harness.runs.confirmation.reproduction import Trials
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import LIMIT_S, ROOT, Farm
from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    METHOD,
    Program,
    Step,
    dumps,
)

pytestmark = pytest.mark.integration

SHOP = """
def first(text: str) -> str:
    return text[0]

def size(text: str) -> int:
    return len(text)

class Box:
    pass
"""
SERVER = """
import logging, socketserver, sys

logging.basicConfig(filename=sys.argv[2])

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            try:
                line.split()[99]
            except IndexError:
                logging.exception("failed")
            self.wfile.write(b"ok\\n")

socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""
APPLICATION = """
import json

PATHS = {"/jar": {"get": {"responses": {"200": {"description": "a jar"}}}}}
DOCUMENT = {"openapi": "3.0.3", "info": {"title": "jars", "version": "1"}, "paths": PATHS}

def app(environ, start_response):
    status, value = "404 Not Found", {}
    if environ["PATH_INFO"] == "/openapi.json":
        status, value = "200 OK", DOCUMENT
    if environ["PATH_INFO"] == "/jar":
        status, value = "200 OK", [][0]
    start_response(status, [("Content-Type", "application/json")])
    return [json.dumps(value).encode()]
"""
BRIEFLY = ("--jobs", "1", "--executions", "30")


def project(folder: pathlib.Path, settings: str = "", **modules: str) -> Farm:
    """Write a project with these settings and modules."""
    root = folder / "project"
    root.mkdir()
    (root / "pyproject.toml").write_text(settings)
    for name, code in modules.items():
        (root / f"{name}.py").write_text(code)
    return Farm(folder / "home", root)


def edit(path: pathlib.Path, old: str, new: str) -> None:
    """Replace a text that the file must contain."""
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def find(farm: Farm, selection: str) -> str:
    """Return the ID of the only crash of a short run."""
    done = farm.fuzz("run", selection, *BRIEFLY)
    assert done.code == 1, done
    (crash,) = farm.crashes
    return crash


def verify(farm: Farm, crash: str, *more: str) -> tuple[int, str, str]:
    """Return the exit code, the state and the reason for a missing verdict."""
    done = farm.triage("verify", crash, "--times", "1", "--json", *more)
    record = json.loads(done.stdout)
    return done.code, record["state"], record["unverified"]


@pytest.mark.nightly
def test_no_command_fixes_a_logged_crash_without_the_log(tmp_path: pathlib.Path) -> None:
    command = json.dumps([sys.executable, "server.py", "{port}", "{dir}/echo.log"])
    settings = (
        f'[tool.fuzzfarm.servers.echo]\ntarget = "wire"\ncommand = {command}\n'
        'late_seconds = 0.1\nlog = "{dir}/echo.log"\n'
    )
    farm = project(tmp_path, settings, server=SERVER)
    crash = find(farm, "wire@echo")
    edit(farm.project / "pyproject.toml", "log =", "# log =")
    edit(farm.project / "server.py", "[99]", "[999]")
    assert f"{crash} stays open" in farm.fuzz("run", "wire@echo", *BRIEFLY).stderr
    farm.triage("minimize", crash)
    assert farm.fuzz("replay", crash).code == 3
    assert verify(farm, crash)[:2] == (3, "confirmed")
    assert "`log`" in farm.triage("show", crash).stdout
    edit(farm.project / "pyproject.toml", "# log =", "log =")
    edit(farm.project / "server.py", "[999]", "")
    assert verify(farm, crash) == (0, "fixed", "")


@pytest.mark.nightly
@pytest.mark.parametrize("is_old", [False, True])
def test_a_report_in_an_unread_file_is_no_fix(tmp_path: pathlib.Path, is_old: bool) -> None:
    command = json.dumps([sys.executable, "server.py", "{port}", "{dir}/journal"])
    settings = (
        f'[tool.fuzzfarm.servers.echo]\ntarget = "wire"\ncommand = {command}\nlate_seconds = 0.1\n'
    )
    farm = project(tmp_path, settings, server=SERVER.replace("sys.argv[2]", "None"))
    crash = find(farm, "wire@echo")
    if is_old:  # earlier versions recorded no needs
        file = farm.home / "crashes" / crash / "crash.json"
        record = json.loads(file.read_text())
        del record["conditions"]
        file.write_text(json.dumps(record))
    edit(farm.project / "server.py", "None", "sys.argv[2]")
    code, state, reason = verify(farm, crash)
    assert (code, state, "{dir}/journal" in reason) == (3, "confirmed", True)
    edit(farm.project / "server.py", "[99]", "")
    assert verify(farm, crash) == (0, "fixed", "")


@pytest.mark.nightly
def test_a_crash_follows_the_version_of_a_dependency(tmp_path: pathlib.Path) -> None:
    code = "import limits_lib\ndef share(text: str):\n    return 1 / limits_lib.PARTS\n"
    farm, site = project(tmp_path, shop=code), tmp_path / "site"
    farm.variables["PYTHONPATH"] = f"{ROOT}:{site}"
    (site / "limits_lib-0.dist-info").mkdir(parents=True)

    def install(version: int) -> None:
        (site / "limits_lib.py").write_text(f"PARTS = {version}")
        folder = next(site.glob("*-info")).rename(site / f"limits_lib-{version}.dist-info")
        (folder / "METADATA").write_text(f"Name: limits-lib\nVersion: {version}\n")

    install(0)
    crash = find(farm, "shop:share")
    install(10)
    assert f"{crash} is fixed" in farm.fuzz("run", "shop:share", *BRIEFLY).stderr
    install(0)
    assert verify(farm, crash) == (1, "regressed", "")
    install(10)
    assert f"{crash} is fixed" in farm.fuzz("run", "shop:share", *BRIEFLY).stderr


@pytest.mark.core
def test_an_allowed_or_hidden_crash_is_not_fixed(tmp_path: pathlib.Path) -> None:
    farm = project(tmp_path, shop=SHOP)
    crash = find(farm, "shop:first")
    settings = farm.project / "pyproject.toml"
    settings.write_text('[[tool.fuzzfarm.functions]]\nname = "shop:first"\nallow = "LookupError"')
    assert f"{crash} is allowed" in farm.fuzz("run", "shop:first", *BRIEFLY).stderr
    assert verify(farm, crash)[:2] == (0, "allowed")
    assert farm.triage("list").stdout.splitlines()[1].split()[:2] == [crash, "allowed"]
    settings.write_text("")
    assert verify(farm, crash) == (1, "confirmed", "")
    edit(farm.project / "shop.py", "return text[0]", "text or 1 / 0\n    return text[0]")
    assert verify(farm, crash, "--on", "shop:size")[:2] == (3, "confirmed")
    _, state, reason = verify(farm, crash)
    assert (state, "ZeroDivisionError" in reason) == ("confirmed", True)


@pytest.mark.core
def test_an_undo_removes_only_the_input_that_accept_wrote(tmp_path: pathlib.Path) -> None:
    farm = project(tmp_path, shop=SHOP)
    crash = find(farm, "shop:first")
    accept, keep = ("accept", crash, "--reason", "later"), ("keep", crash)
    for commands, stays in (([accept, accept], False), ([accept, keep], True), ([accept], True)):
        for command in commands:
            assert farm.triage(*command).code == 0
        assert "regressions/" in farm.triage("accept", crash, "--undo").stdout
        assert len([*farm.project.rglob(f"*{crash}*")]) == stays


@pytest.mark.nightly
def test_an_applications_input_is_kept_where_its_job_reads(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    farm = project(tmp_path, '[tool.fuzzfarm.servers.jars]\napp = "web:app"\n', web=APPLICATION)
    crash = find(farm, "api@jars")
    assert farm.triage("keep", crash).stderr == ""
    (kept,) = farm.project.rglob(crash)
    monkeypatch.chdir(farm.project)
    job = replay_cases.job_of(
        replay_cases.ReplayCase(b"", "api@jars"), discover(), open_home(farm.home)
    )
    assert kept.parent == regressions.folder_to_keep_in(job.selected)
    kept.parent.rename(kept.parent.with_name("requests"))  # the folder of earlier versions
    assert [name for name, _ in regressions.of(job.selected)] == [crash]
    edit(farm.project / "web.py", '== "/jar"', '== "/moved"')
    code, state, reason = verify(farm, crash)
    assert (code, state, "404" in reason) == (3, "confirmed", True)


def test_a_misspelled_skip_entry_stops_the_run(tmp_path: pathlib.Path) -> None:
    farm = project(tmp_path, '[tool.fuzzfarm.package]\nskip = ["shop:frist"]\n', shop=SHOP)
    done = farm.fuzz("run", "shop", *BRIEFLY)
    assert (done.code, farm.crashes) == (2, {})
    assert "did you mean shop.first?" in done.stderr
    edit(farm.project / "pyproject.toml", "frist", "first")
    done = farm.fuzz("run", "shop", *BRIEFLY)
    assert (done.code, farm.crashes) == (0, {})
    assert "skipped by the settings" in done.stdout


@pytest.mark.core
def test_each_kept_input_gets_evidence(
    tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    code = f"{SHOP}\ndef wipe():\n    assert False\n"
    farm = project(tmp_path, '[tool.fuzzfarm.package]\nskip = ["wipe"]\n', shop=code)
    monkeypatch.chdir(farm.project)
    home, case = (
        open_home(farm.home),
        replay_cases.ReplayCase(b"", "pyfunction:package@name://shop"),
    )
    job = replay_cases.job_of(case, discover(), home)
    # Each input is named by the words that its evidence must contain.
    programs = {
        "failed": [Step(CALL, "shop:first", [""])],
        "and passed": [Step(CALL, "shop:first", ["a"])],
        "does not exist": [Step(CALL, "shop:gone")],
        "no longer exists": [Step(CALL, "shop:Box"), Step(METHOD, "shop:Box.gone", [["ref", 0]])],
        "other parameters": [Step(CALL, "shop:first", [], {"name": ""})],
        "`skip`": [Step(CALL, "shop:wipe")],
    }
    for name, steps in programs.items():
        regressions.keep(job.selected.found, job.corpus, name, dumps(Program(steps)))
    trials = Trials(tmp_path / "replays", 1)
    findings = Findings(home, "run", trials)
    findings.replay_earlier_crashes([job], Options("run", (), 60.0, 1, 1, "fuzz run"))
    verdicts, deadline_s = [], time.monotonic() + LIMIT_S
    while trials.pending and time.monotonic() < deadline_s:
        select.select(trials.fds, [], [], 0.02)
        verdicts += trials.poll()
    events = [event for _, event in findings.judge(verdicts + trials.abandon())]
    evidence = {event.names[0]: event for event in events if isinstance(event, Evidence)}
    assert {name for name in programs if evidence[name].is_tested} == {"failed", "and passed"}
    assert [name for name in programs if name not in evidence[name].detail] == []
