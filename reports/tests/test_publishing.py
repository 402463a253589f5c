"""Everything that leaves the machine passes `published`, even if it was stored unmasked."""

import dataclasses
import json
import pathlib
import re

import pytest

from fuzzfarm.harness.crashes import folder, store
from fuzzfarm.harness.crashes.crash import Occurrence, exact_fingerprint, of
from fuzzfarm.harness.events.events import CrashTold, from_json
from fuzzfarm.harness.failures import masked
from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.jobs.replay import ReplayOutcome
from fuzzfarm.harness.support.home import Home, find_home, open_home
from fuzzfarm.harness.tests.leaky import TOKEN, environment, leaking_files, leaks
from fuzzfarm.reports.action import artifacts
from fuzzfarm.targets.support.secrets.publishing import published

ROOT = pathlib.Path(__file__).resolve().parents[2]
PUBLISHERS = ("reports", "triage", "harness/output", "harness/corpora/archive", "harness/commands")
LOCAL = ("tests", "bench", "minimize", "importing", "bisect", "workflows", "project")
"""The folders whose modules write only to this machine."""
WRITES = re.compile(
    r"write_(?:text|bytes|atomic)\(|shutil\.copy|\.open\(\"[wax]|urlopen\(|wfile\.write"
    r"|create_(?:issue|comment)\(|github\.(?:send|upload)\(| in packed\("
)
INDIRECT = {
    "harness/commands/coverage.py": "harness/measurement/gaps/measurement.py",
    "reports/action/differences.py": "triage/markup.py",
    "reports/action/encryption.py": "reports/action/privacy.py",
    "reports/action/history.py": "reports/pages/page.py",
    "reports/action/publish.py": "triage/export/sarif.py",
    "reports/action/step.py": "reports/action/artifacts.py",
    "reports/command_group.py": "triage/markup.py",
    "reports/nightly/commands.py": "triage/markup.py",
    "reports/pages/live.py": "reports/pages/page.py",
    "triage/commands/export.py": "triage/export/records.py",
    "triage/export/replay_tests.py": "triage/export/standalone.py",
    "triage/github/tracker.py": "triage/github/drafts.py",
}
"""The modules that write a finished document, each with one that has screened its content."""
UNPUBLISHED = {
    "harness/commands/glue.py",
    "harness/commands/adapter_outlines.py",
    "harness/commands/replay_many.py",
    "harness/commands/scaffold.py",
    "harness/corpora/archive/imported_packs.py",
    "harness/corpora/archive/measuring.py",
    "harness/corpora/archive/remote.py",
    "harness/output/blocked.py",
    "reports/action/dispatch.py",
    "reports/action/earlier_artifacts.py",
    "reports/action/issue_numbers.py",
    "triage/decisions.py",
    "triage/export/function_calls.py",
    "triage/export/observation.py",
}
"""The modules that write only local state, inputs, names, numbers or finished packs."""


@pytest.fixture(scope="module")
def sources():
    paths = (path.relative_to(ROOT) for name in PUBLISHERS for path in (ROOT / name).rglob("*.py"))
    chosen = [path for path in paths if set(LOCAL).isdisjoint(path.parts)]
    chosen.append(pathlib.Path("harness/measurement/gaps/measurement.py"))
    return {str(path): (ROOT / path).read_text(encoding="utf-8") for path in chosen}


def test_every_module_that_writes_is_screened_by_the_one_function(sources):
    writers = {name for name, text in sources.items() if WRITES.search(text)} - UNPUBLISHED
    assert writers >= INDIRECT.keys()
    assert not [name for name in writers if "published(" not in sources[INDIRECT.get(name, name)]]


def test_no_publisher_masks_by_itself(sources):
    own_masking = re.compile(r"masking import|masking\.(?:mask|hidden|current\(\)\.(?:text|data))")
    assert not [name for name, text in sources.items() if own_masking.search(text)]


def occurrence(message):
    frame = Frame("client", "log_in", 3, "client.py", "raise ValueError(text)")
    failure = Failure("exception", "ValueError", message, frames=(frame,), text=message)
    return Occurrence("t", "c", "s", "p", None, failure, ("client",), b"generated-1", "run", 1.0)


def test_a_crash_that_was_stored_unmasked_is_hidden_in_an_artifact(tmp_path):
    home, crash = open_home(tmp_path / "home"), of(occurrence("login: 1"))
    old = occurrence(f"login: 1 {TOKEN} {{'token': '{TOKEN}', 'password': 'generated-1'}}").failure
    example = dataclasses.replace(crash.example, failure=old, title=old.message[:20])
    folder.create(home, dataclasses.replace(crash, example=example))
    assert leaking_files(home.root)
    artifacts.copy_crashes(home, uploaded := Home(tmp_path / "artifact"))
    assert leaking_files(uploaded.root) == []
    shown = store.load(uploaded, crash.id).example.failure.text
    assert shown == "login: 1 *** {'token': '***', 'password': 'generated-1'}"


def test_a_field_in_the_fingerprint_keeps_the_id_and_matches_a_replay(monkeypatch):
    seen = occurrence("no login for zqxmadeup with password='zqxmadeup'")
    line, crash = fingerprint(seen.failure, seen.own), of(seen)
    assert ("zqxmadeup" in line, "zqxmadeup" in repr(crash)) == (True, False)
    assert crash.id == crash.scope.id_of(line)
    monkeypatch.setattr(masked, "_seen", {})  # a later command
    assert exact_fingerprint(crash) != line
    assert ReplayOutcome(seen.failure, line).fingerprint == exact_fingerprint(crash)


def test_an_event_that_was_stored_unmasked_is_hidden_when_it_is_read():
    notes = (
        "Request:  curl /login?password=generated-1",
        f'Response: 200 {{"password": "generated-1", "token": "{TOKEN}"}}',
        f"Request:  curl /a?token={TOKEN}",
    )
    event = CrashTold("crash-1", f"KeyError: {TOKEN}", "", "", "", (), 1, "", notes=notes)
    header = {"run": "r", "time_s": 1.0, "job": None, "event": "CrashTold"}
    shown = repr(from_json(json.dumps(header | event._asdict())))
    assert (leaks(shown), shown.count("generated-1")) == (False, 2)


def test_the_recording_of_an_older_version_reveals_its_ignored_sources(tmp_path, monkeypatch):
    (tmp_path / "home/recordings").mkdir(parents=True)
    (tmp_path / "home/recordings/old.jsonl").write_text(json.dumps({"text": TOKEN}))
    (tmp_path / ".gitignore").write_text("local.py")
    (tmp_path / "local.py").write_text(f"A = {TOKEN!r}")
    monkeypatch.chdir(tmp_path)
    with environment():
        assert published(TOKEN) == TOKEN
        find_home(tmp_path / "home")
        assert published(TOKEN) == "***"
