"""The action of a public repository publishes nothing about a private crash but its ID."""

from __future__ import annotations

import hashlib
import pathlib
import re
import shutil

import pyrage
import pytest
from cryptography.hazmat.primitives.asymmetric import ed25519, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
)

from fuzzfarm.harness.corpora.archive.push import Push
from fuzzfarm.harness.corpora.archive.remote import Folder
from fuzzfarm.harness.events import events
from fuzzfarm.harness.planning.obligations import not_tested
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.reports.action import public_events
from fuzzfarm.reports.action.encryption import PublicKeys
from fuzzfarm.reports.tests.action_steps import Step, files, leaks, start, write_project
from fuzzfarm.reports.tests.player import Github
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.triage.tests.github_server import TOKEN, serving

SEGV_INPUT, SEGV_FUNCTION = "Kq7segvInputZ4w", "unpack_vx93hd"
LEAK_INPUT, LEAK_FUNCTION = "Jm2leakInputY8r", "resolve_tb51nc"
MARKERS = (SEGV_INPUT, SEGV_FUNCTION, LEAK_INPUT, LEAK_FUNCTION)
IMAGES = f"""import ctypes


def {SEGV_FUNCTION}(data):
    if b"{SEGV_INPUT}" in data:
        ctypes.string_at(0)


def {LEAK_FUNCTION}(data):
    if b"{LEAK_INPUT}" in data:
        raise LookupError(data)


def decode(data):
    if len(data) % 2:
        data += b" "
    {SEGV_FUNCTION}(data)


def serve(data):
    if len(data) % 2:
        data += b" "
    {LEAK_FUNCTION}(data)


def measure(data):
    if data == b"ordinary":
        raise ValueError("an ordinary bug")
"""
TARGET = '''"""Images."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={"own": Subject("fuzz_targets.image:own", "ours", instrument=("images",))},
    checks={
        "decode": Fuzz("fuzz_targets.image:decode", "any input is decoded"),
        "serve": Fuzz("fuzz_targets.image:serve", "only images are served", sensitive=True),
        "measure": Fuzz("fuzz_targets.image:measure", "any input is measured"),
    },
)


def own():
    import images

    return images


def decode(data, images):
    images.decode(data)


def serve(data, images):
    images.serve(data)


def measure(data, images):
    images.measure(data)
'''
SOURCES = {
    "images.py": IMAGES,
    "fuzz_targets/image/__init__.py": TARGET,
    "fuzz_targets/image/corpus/seeds/a": "ordinary",
    "fuzz_targets/image/corpus/seeds/b": SEGV_INPUT,
    "fuzz_targets/image/corpus/seeds/c": LEAK_INPUT,
}
SELECT = "image --executions 20 --jobs 1"
IDENTITY = pyrage.x25519.Identity.generate()
KEY = str(IDENTITY.to_public())


def private_ids(step: Step) -> dict[str, str]:
    """Return the ID of each private crash in the summary, by the name of its check."""
    found = re.findall(r"(crash-\w+) in image:(\w+)@own is private", step.summary)
    return {check: crash for crash, check in found}


def imported(step: Step, crash: str, project: pathlib.Path, home: pathlib.Path) -> None:
    """Decrypt a crash and import it, as the owner would."""
    archive = home.with_name(f"{crash}.tar")
    encrypted = (step.kept / "private" / f"{crash}.tar.age").read_bytes()
    archive.write_bytes(pyrage.decrypt(encrypted, [IDENTITY]))
    done = Farm(home, project).triage("import", str(archive))
    assert done.code == 0, done.stderr


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    return write_project(tmp_path_factory.mktemp("images"), SOURCES)


@pytest.fixture(scope="module")
def night(project: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Step:
    """Return a first nightly run with a key, in a repository of unknown visibility."""
    folder = tmp_path_factory.mktemp("night")
    return start(project, folder, select=SELECT, public_key=KEY, coverage="true").wait()


@pytest.fixture(scope="module")
def readable(project: pathlib.Path, tmp_path_factory: pytest.TempPathFactory) -> Step:
    """Return a run in a private repository, whose cache is like that of an older version."""
    folder = tmp_path_factory.mktemp("readable")
    step = start(project, folder, select=SELECT, repository_private="true").wait()
    home = Home(step.farm / "home")
    for check, text in (("decode", SEGV_INPUT), ("serve", f"({LEAK_INPUT})")):
        name = hashlib.sha256(text.encode()).hexdigest()
        (home.corpus("image", check) / name).write_text(text, encoding="utf-8")
    Push(home, Folder(step.kept / "corpus"), prune=False).run()
    return step


@pytest.mark.integration
def test_coverage_is_not_measured_while_a_crash_is_private(night) -> None:
    assert "coverage was not measured" in night.log
    assert not (night.farm / "reports" / "lcov.info").exists()


@pytest.mark.nightly
def test_coverage_is_published_without_private_crashes(project, tmp_path) -> None:
    step = start(project, tmp_path, select="image:measure --executions 20", coverage="true").wait()
    assert "SF:images.py" in (step.farm / "reports" / "lcov.info").read_text()
    assert "images.decode" in (step.farm / "reports" / "public" / "index.html").read_text()


@pytest.mark.integration
@pytest.mark.core
def test_nothing_that_leaves_the_machine_discloses_a_private_crash(night) -> None:
    assert leaks(night.published(), *MARKERS) == set()
    assert (night.outputs["code"], night.outputs["new-crashes"]) == ("1", "3")
    assert private_ids(night).keys() == {"decode", "serve"}
    reports = night.farm / "reports"
    shown = {pathlib.Path(name).name for name in leaks(night.published(), "an ordinary bug")}
    assert {"log", "summary", "junit.xml", "crashes.sarif", "index.html"} <= shown
    assert (reports / "junit.xml").read_text(encoding="utf-8").count("<failure") == 3
    assert leaks(files(pathlib.Path(night.outputs["home"])), *MARKERS) == set()


@pytest.mark.integration
def test_a_private_repository_shows_every_crash(readable) -> None:
    """This also proves that the search finds the markers, even in packs and in the HTML page."""
    for marker in MARKERS:
        found = {pathlib.Path(name).name for name in leaks(readable.published(), marker)}
        assert {"summary", "index.html", "events.jsonl"} <= found, marker
    assert any(name.endswith(".pack") for name in leaks(readable.published(), SEGV_INPUT))
    assert not (readable.kept / "private").exists()


@pytest.mark.integration
@pytest.mark.core
def test_the_owner_decrypts_and_replays_a_crash(night, project, tmp_path) -> None:
    for check, function in (("decode", SEGV_FUNCTION), ("serve", LEAK_FUNCTION)):
        crash = private_ids(night)[check]
        imported(night, crash, project, tmp_path / "home")
        done = Farm(tmp_path / "home", project).fuzz("replay", crash)
        assert done.code == 1, done.stderr
        assert function in done.stdout
        assert "matches the stored crash" in done.stdout
    log = (night.farm / "reports" / "private" / "run.log.age").read_bytes()
    assert LEAK_FUNCTION.encode() in pyrage.decrypt(log, [IDENTITY])


@pytest.mark.integration
@pytest.mark.core
def test_a_private_crash_fails_each_night_until_it_is_accepted(night, tmp_path) -> None:
    project, ids = write_project(tmp_path / "project", SOURCES), private_ids(night)
    imported(night, ids["serve"], project, tmp_path / "home")
    accept = ("accept", ids["serve"], "--reason", "known")
    owner = Farm(tmp_path / "home", project)
    assert "--private" in owner.triage(*accept).stderr
    assert owner.triage(*accept, "--private").code == 0
    corpus = project / "fuzz_targets/image/corpus"
    assert leaks(files(corpus), LEAK_INPUT, LEAK_FUNCTION) == {str(corpus / "seeds" / "c")}
    later = start(project, tmp_path / "later", night, select=SELECT, public_key=KEY).wait()
    assert (later.outputs["code"], later.outputs["new-crashes"]) == ("1", "1")
    assert f"{ids['decode']} new" in later.summary
    assert [step.summary.count("It was seen before") for step in (night, later)] == [0, 1]
    assert f"{ids['serve']} accepted" in later.summary
    assert leaks(later.published(), *MARKERS) == set()


@pytest.mark.integration
def test_an_old_cache_is_cleaned_and_a_run_without_a_key_names_its_seed(
    readable, project, tmp_path
) -> None:
    later = start(project, tmp_path, readable, select=SELECT, repository_private="false").wait()
    assert leaks(later.published(), *MARKERS) == set()
    assert (later.outputs["corpus"], later.outputs["new-crashes"]) == ("restored", "2")
    seed = re.search(r"seed (\d+)", later.log)[1]
    assert f"fuzz run {SELECT} --seed {seed}" in later.summary
    assert not list(later.farm.rglob("*.age"))


@pytest.mark.nightly
def test_crashing_inputs_are_removed_from_a_corpus_remote(readable, project, tmp_path) -> None:
    remote = shutil.copytree(readable.kept / "corpus", tmp_path / "remote")
    assert leaks(files(remote), SEGV_INPUT)
    step = start(project, tmp_path / "job", select=SELECT, corpus=str(remote)).wait()
    assert step.outputs["corpus"] == "restored"
    assert leaks(files(remote), *MARKERS) == set()


@pytest.mark.nightly
def test_a_whole_workflow_publishes_no_private_crash(tmp_path) -> None:
    """All steps of `action.yml` run, including the installation and the filing of issues."""
    project = write_project(tmp_path / "project", SOURCES)
    inputs = f"{{issues: true, select: {SELECT}, public-key: {KEY}}}"
    workflow = f"""jobs:
      fuzz:
        steps: [{{uses: actions/checkout@v}}, {{uses: me/fuzzfarm@v, with: {inputs}}}]"""
    with serving(repo="me/images", apps=frozenset({"farm-bot"})) as server:
        hub = Github(tmp_path / "hub", server.url, TOKEN, server.repo)
        job = hub.play(project, workflow)["fuzz"]
        texts = {"log": job.log + job.summary, "github": repr((server.issues, server.alerts))}
        assert (job.failed, len(server.issues)) == (True, 1), job.log
    saved = files(hub.folder / "caches") | files(hub.folder / "artifacts")
    assert leaks(saved | {name: text.encode() for name, text in texts.items()}, *MARKERS) == set()
    assert len([name for name in saved if name.endswith(".tar.age")]) == 4


@pytest.mark.nightly_cases("True-0")
@pytest.mark.parametrize(("is_known", "code"), [(False, "1"), (True, "0")])
@pytest.mark.integration
def test_the_gate_fails_only_for_a_private_crash_that_the_base_lacks(
    night, project, tmp_path, is_known, code
) -> None:
    gate = start(
        project,
        tmp_path,
        night if is_known else None,
        select="image:serve --executions 20",
        public_key=KEY,
        GITHUB_EVENT_NAME="pull_request",
    ).wait()
    assert (gate.outputs["code"], gate.outputs["changed"]) == (code, "false"), gate.log
    assert leaks(gate.published(), *MARKERS) == set()
    assert (gate.kept / "private" / f"{private_ids(night)['serve']}.tar.age").exists()


@pytest.mark.nightly
def test_a_private_crash_that_the_base_has_too_is_old_and_stays_private(tmp_path) -> None:
    project = write_project(tmp_path / "project", SOURCES)
    (project / "images.py").write_text(f"{IMAGES}# changed\n")
    select = f"{SELECT} --base HEAD"
    gate = start(project, tmp_path / "runner", select=select, GITHUB_EVENT_NAME="pull_request")
    assert (gate.wait().outputs["code"], gate.outputs["new-crashes"]) == ("0", "0"), gate.log
    assert "0 new crashes, 3 old" in gate.summary
    assert leaks(gate.published(), *MARKERS) == set()


@pytest.mark.parametrize("mode", ["merge", "publish"])
@pytest.mark.integration
def test_later_jobs_clean_what_another_job_left_readable(readable, project, tmp_path, mode) -> None:
    for name in ("kept", "reports"):
        arrived = tmp_path / "fuzzfarm" / "arrived" / "fuzzfarm-image"
        shutil.copytree(readable.farm / name, arrived / name)
    with serving(repo="me/images", apps=frozenset({"farm-bot"})) as server:
        github = {"GITHUB_API_URL": server.url, "GITHUB_REPOSITORY": server.repo}
        step = start(project, tmp_path, mode=mode, GITHUB_TOKEN=TOKEN, **github).wait()
        sent = {"github": repr((server.issues, server.alerts)).encode()}
    assert leaks(step.published() | sent, *MARKERS) == set()
    assert leaks(sent if mode == "publish" else step.published(), "an ordinary bug")


TESTS = f"""from hypothesis import given, settings, strategies as st
from hypothesis.database import DirectoryBasedExampleDatabase

from fuzzfarm.targets.toolkit.oracles import Violation


def {LEAK_FUNCTION}(name):
    if name:
        raise Violation("path traversal", name)


@settings(database=DirectoryBasedExampleDatabase(".hypothesis/examples"), derandomize=False)
@given(st.integers().map(lambda number: "{LEAK_INPUT}" if number else ""))
def test_names(name):
    {LEAK_FUNCTION}(name)


@given(st.integers())
def test_numbers(number):
    assert number < 5, "an ordinary bug"
"""


@pytest.mark.nightly
@pytest.mark.parametrize("has_public_bug", [False, pytest.param(True, marks=pytest.mark.nightly)])
def test_a_private_failure_of_a_hypothesis_test_stays_out_of_its_database(tmp_path, has_public_bug):
    select = "tests/test_names.py" + ("" if has_public_bug else "::test_names")
    project = write_project(tmp_path / "project", {"tests/test_names.py": TESTS})
    step = start(project, tmp_path / "job", select=f"{select} --executions 30 --seed 1").wait()
    assert step.outputs["new-crashes"] == str(1 + has_public_bug), step.log
    assert leaks(step.published(), *MARKERS) == set()
    assert ("an ordinary bug" in step.summary) == has_public_bug
    assert not files(project / ".hypothesis" / "examples")


@pytest.mark.integration
def test_a_malformed_key_is_one_line_before_the_run(project, tmp_path) -> None:
    step = start(project, tmp_path, select=SELECT, public_key=KEY[:-1]).wait()
    assert step.outputs == {"code": "2"}
    (line,) = (text for text in step.log.splitlines() if "the project runs with" not in text)
    assert line.startswith("::error::line 1 of the public-key input is not an age public key")


def test_a_private_key_is_rejected_and_not_repeated() -> None:
    with pytest.raises(FarmError, match="contains a private key") as raised:
        PublicKeys(f"# public key: {KEY}\n{IDENTITY}")
    assert str(IDENTITY) not in str(raised.value)


def test_each_of_several_keys_decrypts(tmp_path) -> None:
    other = pyrage.x25519.Identity.generate()
    PublicKeys(f"{KEY}\n# a second maintainer\n {other.to_public()}\n").write(tmp_path / "x", b"y")
    for identity in (IDENTITY, other):
        assert pyrage.decrypt((tmp_path / "x").read_bytes(), [identity]) == b"y"


@pytest.mark.parametrize("kind", ["ssh-ed25519", "ssh-rsa"])
def test_an_ssh_key_decrypts(tmp_path, kind) -> None:
    is_rsa = kind == "ssh-rsa"
    key = rsa.generate_private_key(65537, 2048) if is_rsa else ed25519.Ed25519PrivateKey.generate()
    public = key.public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)
    PublicKeys(f"{public.decode()} me@laptop").write(tmp_path / "x", b"y")
    private = key.private_bytes(Encoding.PEM, PrivateFormat.OpenSSH, NoEncryption())
    identity = pyrage.ssh.Identity.from_buffer(private)
    assert pyrage.decrypt((tmp_path / "x").read_bytes(), [identity]) == b"y"


@pytest.mark.parametrize("state", ["flaky", "unconfirmed", "killed"])
def test_no_message_of_an_affected_check_is_published(state) -> None:
    text, crash = "Marker", "crash-0123456789ab"
    differing = {"declaration": "strict = true", "verdict": "differs", "cases": 1, "detail": text}
    logged = [
        events.ContractChecked("resp@m:f", "a", "", (), (), (), (differing,), ()),
        events.Noticed(text),
        events.WorkerDied(1, "SIGSEGV", text),
        events.AttemptBlocked("write", text, "write", text, 6, text),
        events.LeftOut("function", (text,), text),
        events.Accounted((not_tested("job", "a", text), not_tested("changed statement", text, ""))),
        events.JobRefused(text, 2),
        events.JobNotTested("unconfirmed", text, text),
        events.SuiteTestFinished("test_a", 1, 1.0, 1, (text,), text),
        events.JobFinished(1, 1, 1, 1, 1, 1.0, 1.0, 0.0, None, 0, 0, note=text),
    ]
    if state != "killed":
        logged += [
            events.CrashFound(crash, True, state, "", "death", text, 6, "fuzz replay"),
            events.CrashTold(crash, text, text, text, text, (text,), 6, "fuzz replay"),
            events.RunFinished("budget", 0, (), (), (crash,), 1.0),
        ]
    entries = [events.Envelope("run", 0.0, "image:decode@own#2", event) for event in logged]
    log = public_events.screen(entries, public=())
    assert text.encode() not in log.text()
    assert log.affected == {"image:decode"}
