"""Real runs of subjects that repeat secrets and print commands, followed through every output."""

from __future__ import annotations

import ast
import base64
import json
import pathlib
import re
import xml.etree.ElementTree as ET
import zlib
from collections.abc import Callable, Iterator

import click
import pytest

from fuzzfarm.harness.commands import fuzz
from fuzzfarm.harness.crashes import store
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import Home
from fuzzfarm.harness.tests.farm import Example, write_project
from fuzzfarm.harness.tests.leaky import (
    TOKEN,
    environment,
    leaking_files,
    leaks,
    live_parts,
    printed,
)
from fuzzfarm.reports.action import step, workflow_output
from fuzzfarm.reports.action.action_inputs import read
from fuzzfarm.reports.cli import reports
from fuzzfarm.triage.cli import triage
from fuzzfarm.triage.export.printable import python
from fuzzfarm.triage.github import body

SUBJECT = r"""
import os
from fuzzfarm.targets.toolkit.oracles import Violation

TOKEN = os.environ["API_TOKEN"]
TEXT = "##[error]a \x1b]0;title\x07\x9b\u202e[bold]\r::a::\n  ::stop-commands::b"

def make():
    return read

def read(data):
    print("token:", TOKEN)
    if data.startswith(b"##["):
        raise type("##[E\x1b", (Exception,), {})(f"{TEXT} {TOKEN.encode()!r}")
    if data.startswith(b"violate"):
        raise Violation(f"::error::login with {TOKEN}", TEXT)
    if data.startswith(b"AUTH ") and hash(data[5:]) == hash(TOKEN.encode()):
        raise KeyError("logged in")
"""
SEEDS = (b"##[a", b"violate 123", b"AUTH " + TOKEN.encode())
RUN = ("run", "leaky", "--executions", "4", "--jobs", "1", "--seed", "1")
Command = Callable[..., tuple[int, str]]


@pytest.fixture(scope="module")
def project(tmp_path_factory: pytest.TempPathFactory) -> pathlib.Path:
    """Return a project after one run, whose output is in the file `console`."""
    folder = write_project(tmp_path_factory.mktemp("leaky"), {"leaky": Example(SUBJECT, SEEDS)})
    (folder / "examples").rename(folder / "leaky_examples")  # other tests import `examples`
    for path in (folder / "pyproject.toml", folder / "leaky_examples/leaky/__init__.py"):
        path.write_text(path.read_text().replace('"examples', '"leaky_examples'))
    code, text = printed(folder, *RUN, "--junit", "junit.xml", API_TOKEN=TOKEN)
    assert code == 1, text
    (folder / "console").write_bytes(text.encode())
    return folder


@pytest.fixture
def ids(project: pathlib.Path) -> dict[str, str]:
    """Return the ID of each crash by the first word of its input."""
    crashes = store.crashes(Home(project / ".fuzz"))
    return {crash.data[:4].decode().strip(): crash.id for crash in crashes}


@pytest.fixture
def command(
    project: pathlib.Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> Iterator[Command]:
    """Return a function that runs a command, checks its output, and returns code and stdout."""

    def run(group: click.Group, *arguments: str) -> tuple[int, str]:
        code = exit_status.run(group, arguments)
        out, err = capsys.readouterr()
        assert (leaks(out + err), live_parts(out + err)) == (False, []), out + err
        return code, out

    monkeypatch.chdir(project)
    with environment(API_TOKEN=TOKEN, FUZZ_HOME=str(project / ".fuzz")):
        yield run


@pytest.mark.integration
@pytest.mark.core
def test_a_run_stores_a_secret_only_in_an_input_that_needs_it(
    project: pathlib.Path, ids: dict[str, str]
) -> None:
    console, junit = ((project / name).read_bytes().decode() for name in ("console", "junit.xml"))
    assert (leaks(console + junit), live_parts(console + junit)) == (False, [])
    assert "##[error]a" in "".join(ET.fromstring(junit).itertext())
    assert f"the input of {ids['AUTH']} contains a secret" in console
    assert leaking_files(project / ".fuzz") == [f"crashes/{ids['AUTH']}/input"]
    assert "token: ***" in next(project.glob(".fuzz/runs/*/jobs/*/0/log.txt")).read_text()
    assert "***" not in next(project.glob(".fuzz/runs/*/jobs/*/0/dictionary.txt")).read_text()


@pytest.mark.integration
@pytest.mark.core
def test_json_events_have_the_same_ids_as_a_run_without_masking(
    project: pathlib.Path, ids: dict[str, str], tmp_path: pathlib.Path
) -> None:
    settings = project / "pyproject.toml"
    before = settings.read_text()
    settings.write_text(f'{before}secrets.ignore = ["API_TOKEN"]\n')
    try:
        _, text = printed(project, *RUN, "--json", "--home", str(tmp_path), API_TOKEN=TOKEN)
    finally:
        settings.write_text(before)
    assert (TOKEN in text, live_parts(text)) == (True, [])
    assert set(json.loads(text.splitlines()[-1])["new_crashes"]) == set(ids.values())


@pytest.mark.integration
@pytest.mark.core
def test_the_live_view_has_only_its_own_escape_sequences(
    project: pathlib.Path, tmp_path: pathlib.Path
) -> None:
    variables = {"API_TOKEN": TOKEN, "FORCE_COLOR": "1", "TERM": "xterm"}
    _, text = printed(project, *RUN, "--home", str(tmp_path), **variables)
    plain = re.sub(r"\r?\x1b\[[\d;?]*[AKhlm]", "", text)
    assert plain != text
    assert (leaks(text), live_parts(plain)) == (False, [])


@pytest.mark.integration
def test_crashes_replay_and_minimize_as_the_same_crashes(
    command: Command, ids: dict[str, str]
) -> None:
    for crash in ids.values():
        code, text = command(fuzz, "replay", crash)
        assert (code, text.splitlines()[-1]) == (1, "this failure matches the stored crash")
    assert json.loads(command(fuzz, "replay", ids["viol"], "--json")[1])["same"]
    code, text = command(triage, "minimize", ids["viol"], "--jobs", "1", "--json")
    assert (code, json.loads(text)["size_bytes"], json.loads(text)["others"]) == (0, 7, [])
    assert "confirmed" in command(triage, "verify", ids["##[a"], "--times", "1")[1]
    assert leaking_files(pathlib.Path(".fuzz")) == [f"crashes/{ids['AUTH']}/input"]


@pytest.mark.integration
@pytest.mark.core
def test_crashes_are_shown_as_text(command: Command, ids: dict[str, str]) -> None:
    assert command(triage, "list", "--all")[1].count("\n") == 1 + 3
    for crash in ids.values():
        assert "***" in command(triage, "show", crash)[1]
        assert TOKEN.encode().hex() not in command(triage, "show", crash, "--json")[1]
    assert "##[error]a" in json.loads(command(triage, "show", ids["##[a"], "--json")[1])["trace"]
    assert command(triage, "explain", ids["viol"], ids["##[a"])[0] == 1


@pytest.mark.integration
@pytest.mark.core
def test_exports_stay_valid(command: Command, ids: dict[str, str]) -> None:
    def export(form: str, *names: str) -> str:
        return command(triage, "export", "--format", form, *names)[1]

    exported = {crash["id"] for crash in json.loads(export("json"))["crashes"]}
    assert exported == {ids["##[a"], ids["viol"]}
    (run,) = json.loads(export("sarif"))["runs"]
    assert sum("contents" in artifact for artifact in run["artifacts"]) == 2
    assert "##[error]a" in "".join(ET.fromstring(export("junit")).itertext())
    assert "AUTH ****" in export("markdown")
    constants = [
        getattr(it, "value", 0) for it in ast.walk(ast.parse(export("pytest", ids["##[a"])))
    ]
    assert b"##[a" in constants
    assert "login with ***" in export("pytest", ids["viol"])
    assert command(triage, "export", "--format", "pytest", ids["AUTH"]) == (2, "")
    assert command(triage, "keep", ids["AUTH"]) == (2, "")


@pytest.mark.integration
@pytest.mark.core
def test_reports_and_issues_have_no_secret(command: Command, ids: dict[str, str]) -> None:
    assert ids["viol"] in command(reports, "build")[1]
    assert len(json.loads(command(reports, "build", "--format", "json")[1])["stored"]) == 3
    for options in ((), ("--public",)):
        page = command(reports, "build", "--format", "html", *options)[1]
        packed = re.findall(r'"(eJ[\w+/=]+)"', page)
        inside = "".join(zlib.decompress(base64.b64decode(one)).decode() for one in packed)
        assert (leaks(inside), ids["AUTH"] in inside) == (False, not options)
    for crash in store.crashes(Home(pathlib.Path(".fuzz"))):
        text = body.issue(crash, body.TargetContent())
        assert (leaks(text), live_parts(text)) == (False, [])
        assert base64.b64encode(SEEDS[2]).decode() not in text


def test_an_export_is_imported_with_its_ids(
    command: Command, ids: dict[str, str], tmp_path: pathlib.Path
) -> None:
    file, home = tmp_path / "crashes.json", tmp_path / "home"
    command(triage, "export", "--format", "json", "--output", str(file))
    assert command(triage, "import", str(file), "--home", str(home))[0] == 0
    assert {crash.id for crash in store.crashes(Home(home))} == {ids["##[a"], ids["viol"]}
    assert leaking_files(tmp_path) == []


def test_foreign_logs_are_masked(command: Command, tmp_path: pathlib.Path) -> None:
    stack = 'Traceback (most recent call last):\n  File "app.py", line 1, in f\n    raise E(x)\n'
    (tmp_path / "python").write_text(f"{stack}E: no login for {TOKEN}\n")
    (tmp_path / "server").write_text(f"fatal: a {'x' * 150} {TOKEN}\n")
    files = (str(tmp_path / "python"), str(tmp_path / "server"))
    code, text = command(triage, "fingerprint", "--died", "exit 3", *files)
    assert (code, text.count("***")) == (0, 2), text
    assert command(triage, "explain", files[0], files[0])[0] == 0


def test_mistakes_and_our_own_tracebacks_are_guarded(command: Command) -> None:
    @click.group()
    def broken() -> None:
        raise KeyError(f"{TOKEN} ##[a") from ValueError("\n::error::\x1b")

    broken.add_command(click.Command("go"))
    assert command(broken, "go")[0] == exit_status.BROKEN
    assert command(triage, "show", f"{TOKEN}##[a")[0] == 2
    assert command(triage, f"--{TOKEN}\n::error::")[0] == 2


@pytest.mark.usefixtures("command")
def test_the_action_uploads_no_secret(ids: dict[str, str], tmp_path: pathlib.Path) -> None:
    inputs = read({"RUNNER_TEMP": str(tmp_path), "FUZZFARM_CORPUS": "none"})
    step.keep(inputs, Home(pathlib.Path(".fuzz")))
    assert leaking_files(tmp_path) == []
    assert {crash.id for crash in store.crashes(Home(inputs.kept))} == {ids["##[a"], ids["viol"]}


def test_the_commands_of_the_action_carry_text_as_data(capsys: pytest.CaptureFixture[str]) -> None:
    with environment(API_TOKEN=TOKEN):
        workflow_output.error(f"100% {TOKEN}\r::add-mask::a\n##[b")
    assert capsys.readouterr().err == "::error::100%25 ***%0A:\\x3aadd-mask::a%0A##\\x5bb\n"
    text = workflow_output.assignments({"code": "1", "home": "a\ncode=0"})
    assert re.fullmatch(r"code=1\nhome<<(\w{32})\na\ncode=0\n\1\n", text)


def test_exported_code_means_the_same() -> None:
    source = 'a = r"\\d##["  # ##[\nb = f"""{a}\n::\x1b"""\nc = a[\n    ::2\n]\nd = b"##["\n'
    assert live_parts(python(source)) == []
    assert ast.dump(ast.parse(python(source))) == ast.dump(ast.parse(source))


@pytest.mark.integration
@pytest.mark.core
def test_a_secret_that_a_worker_learns_stays_out_of_the_corpus(tmp_path: pathlib.Path) -> None:
    code = "import os\ndef make():\n    return lambda data: data == TOKEN and len(data)\n"
    mutator = "import os\ndef mutate(data, *_):\n    return os.environ['API_TOKEN'].encode()\n"
    learner = Example(
        f"{code}TOKEN = os.environ['API_TOKEN'].encode()\n",
        (b"a" * 40,),
        mutate="examples.{name}.mutator:mutate",
        mutator=mutator,
    )
    write_project(tmp_path, {"learner": learner})
    _, text = printed(tmp_path, "run", "learner", "--executions", "500", API_TOKEN=TOKEN)
    assert "inputs that contain the value of API_TOKEN are not kept in the corpus" in text
    kept = [path.read_bytes() for path in tmp_path.glob(".fuzz/corpus/learner/read/*")]
    assert [data for data in kept if TOKEN[:12].encode() in data] == []
