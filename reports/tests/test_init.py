"""`fuzz init` writes a workflow that needs no edit, and overwrites nothing."""

from __future__ import annotations

import pathlib
import shlex

import pytest
import yaml

from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.tests.farm import git
from fuzzfarm.reports.tests.player import filled
from fuzzfarm.reports.tests.runner.projects import HARNESS, PACKAGE, PROPERTY
from fuzzfarm.reports.tests.runner.workflows import shown_in
from fuzzfarm.reports.workflows import address, templates
from fuzzfarm.reports.workflows.init import IGNORE, WORKFLOW, command
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import commit, repository
from fuzzfarm.targets.support.errors import FarmError

ACTION = "OWNER/fuzzfarm@COMMIT"
HOSTS = {"github.com"}


@pytest.fixture
def init(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(repository(tmp_path / "inilite", PACKAGE | HARNESS | PROPERTY))

    def run(*arguments):
        code = exit_status.run(command, ["--action", ACTION, *arguments])
        return code, *capsys.readouterr()

    return run


def test_the_workflow_is_that_of_the_guide_and_is_written_once(init):
    code, out, _ = init()
    assert code == 0
    assert "found to fuzz:\n  fuzz/fuzz_loads.py\n  tests/test_loads.py\n" in out
    assert WORKFLOW.read_text() == shown_in("docs/guides/fuzz-in-ci.md")[0]
    code, out, _ = init()
    assert (code, "is up to date" in out, IGNORE.read_text()) == (0, True, ".fuzz/\n")


def test_the_limits_of_a_selection_and_of_a_private_action_are_printed(init):
    _, out, _ = init("fuzz/")
    assert "remove `select`" in out
    assert "if OWNER/fuzzfarm is private" in out


def test_uncommitted_settings_get_a_reminder(init):
    assert "commit pyproject.toml" in init()[1]
    git(pathlib.Path.cwd(), "add", "pyproject.toml")
    git(pathlib.Path.cwd(), "commit", "-qm", "Add the settings")
    assert "commit pyproject.toml" not in init()[1]


@pytest.mark.integration
def test_a_placeholder_in_the_address_gets_a_warning(init):
    for action in (ACTION, "acme/fuzzfarm@COMMIT", "OWNER/fuzzfarm@v1"):
        assert f"{action} is a placeholder" in init("--print", "--action", action)[2]
    assert "placeholder" not in init("--print", "--action", "acme/fuzzfarm@v1")[2]


def test_each_job_of_the_matrix_has_a_timeout_and_can_be_cancelled():
    for job in yaml.safe_load(templates.workflow(ACTION, is_matrix=True))["jobs"].values():
        assert "timeout-minutes" in job
        assert "always()" not in job.get("if", "")


def test_another_workflow_is_not_overwritten(init):
    init()
    before = WORKFLOW.read_text()
    code, _, error = init("--matrix")
    assert (code, "--print" in error) == (2, True)
    assert init("--matrix", "--print")[:2] == (0, templates.workflow(ACTION, is_matrix=True))
    assert WORKFLOW.read_text() == before


@pytest.mark.parametrize(
    ("before", "added"),
    [
        (b"dist", b"\n.fuzz/\n"),
        (b"caf\xe9\r\n", b".fuzz/\r\n"),
        (b".fuzzfarm\n# .fuzz\n", b".fuzz/\n"),
        (b"\xef\xbb\xbf/.fuzz\r\n", b""),
    ],
)
def test_the_ignore_file_keeps_its_content(init, before, added):
    IGNORE.write_bytes(before)
    init()
    assert IGNORE.read_bytes() == before + added


@pytest.mark.parametrize("arguments", [["absent_q"], ["--action", "fuzzfarm"], ["resp@absent"]])
def test_a_mistake_gets_one_line_and_writes_nothing(init, arguments):
    code, _, error = init(*arguments)
    assert (code, len(error.splitlines())) == (2, 1)
    assert not WORKFLOW.exists()
    assert not IGNORE.exists()


def test_a_subfolder_is_rejected(init, monkeypatch):
    root = pathlib.Path.cwd()
    monkeypatch.chdir("tests")
    code, _, error = init()
    assert (code, f"run fuzz init in {root}\n" in error) == (2, True)


def test_selections_reach_the_action_unchanged():
    selections = ["my tests/#1, é.py", "shop:make()", "*@reference"]
    steps = [templates.Step("make")]
    workflow = yaml.safe_load(templates.workflow(ACTION, selections, steps, is_matrix=False))
    _, setup, action = workflow["jobs"]["fuzz"]["steps"]
    assert (setup, shlex.split(action["with"]["select"])) == ({"run": "make"}, selections)


@pytest.mark.parametrize(
    "script",
    [
        "true",
        "cargo build --example sql",
        "echo a: b # c",
        "[ -d out ] || mkdir out",
        "cd 'é 🦀'\n\n  # a: b\nmake \\\n  all",
        "cat <<E\n\tindented\x85\r\nE",
        "echo '${{ github.token }}' <SELECT>",
        "echo '${{ github.token }}'\nmake",
    ],
)
def test_a_command_reaches_the_shell_unchanged(script):
    text = templates.workflow(ACTION, ["sql"], [templates.Step(script)], is_matrix=False)
    _, step, _ = yaml.safe_load(text)["jobs"]["fuzz"]["steps"]
    assert filled(step["run"], {}) == script


def write_programs(*entries, files=()):
    table = "\n".join(["[tool.fuzzfarm.subjects]", *entries])
    pathlib.Path("pyproject.toml").write_text(table)
    for file in map(pathlib.Path, files):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("{}")


def commands_by_job():
    """Return the steps between the checkout and the action, for each job that has any."""
    jobs = yaml.safe_load(WORKFLOW.read_text())["jobs"]
    return {name: job["steps"][1:-1] for name, job in jobs.items() if job["steps"][2:]}


@pytest.mark.parametrize(("options", "jobs"), [([], ["fuzz"]), (["--matrix"], ["gate", "fuzz"])])
def test_each_build_runs_once_in_the_jobs_that_fuzz(init, options, jobs):
    write_programs(
        'sql = { command = ["target/debug/sql"], build = "cargo build" }',
        'path = { command = ["target/debug/path"], build = "cargo build" }',
        """kv = { command = ["bin/kv"], build = 'go test -c -o "$FUZZ_PROJECT/bin/kv"' }""",
    )
    code, out, _ = init(*options)
    assert code == 0
    assert "if the runner lacks Go 1.25 or newer, Rust 1.82 or newer, add a step" in out
    cargo = {"run": "cargo build", "continue-on-error": True}
    go = cargo | {
        "run": 'go test -c -o "$FUZZ_PROJECT/bin/kv"',
        "env": {"FUZZ_PROJECT": "${{ github.workspace }}"},
    }
    assert commands_by_job() == {job: [cargo, go] for job in jobs}


@pytest.mark.parametrize(
    ("build", "files", "commands", "has_advice"),
    [
        ("", [], [], False),
        ("", ["web/package.json", "web/yarn.lock"], [], True),
        ("", ["web/package.json", "web/package-lock.json"], [("npm ci", "web")], False),
        (
            "npm run build",
            ["package.json", "package-lock.json", "web/package.json"],
            [("npm ci", None), ("npm run build", None)],
            False,
        ),
        ("npm ci && tsc", ["package.json", "package-lock.json"], [("npm ci && tsc", None)], False),
    ],
)
def test_the_packages_of_a_node_program_are_installed(init, build, files, commands, has_advice):
    entry = f'sql = {{ command = ["node", "web/fuzz/sql.mjs"], build = "{build}" }}'
    write_programs(entry, files=files)
    code, out, _ = init()
    assert (code, "if the runner lacks node," in out) == (0, True)
    assert ("if web/package.json has dependencies" in out) == has_advice
    steps = commands_by_job().get("fuzz", [])
    assert [(step["run"], step.get("working-directory")) for step in steps] == commands


@pytest.mark.parametrize(
    "url",
    [
        "https://github.com/octo/farm",
        "https://login:word@github.com/octo/farm.git",
        "ssh://git@github.com:22/octo/farm.git",
    ],
)
def test_the_address_comes_from_a_git_url(url):
    origin = {"url": url, "vcs_info": {"commit_id": "abc"}}
    assert address.of_origin(origin, HOSTS) == "octo/farm@abc"


@pytest.mark.parametrize(
    "origin",
    [
        {},
        {"url": "file:///dist/fuzzfarm.whl"},
        {"url": "https://git.example/octo/farm", "vcs_info": {"commit_id": "abc"}},
    ],
)
def test_an_unknown_address_is_not_guessed(origin):
    with pytest.raises(FarmError, match="add --action"):
        address.of_origin(origin, HOSTS)


def test_the_address_of_a_clone_needs_a_pushed_commit(tmp_path):
    clone = repository(tmp_path / "my farm", {"action.yml": ""})
    pushed = commit(clone, "Begin")
    git(clone, "remote", "add", "origin", "git@github.com:octo/farm.git")
    git(clone, "update-ref", "refs/remotes/origin/main", pushed)
    assert address.of_origin({"url": clone.as_uri()}, HOSTS) == f"octo/farm@{pushed}"
    commit(clone, "Continue")
    with pytest.raises(FarmError, match="has not been pushed"):
        address.of_origin({"url": clone.as_uri()}, HOSTS)


@pytest.mark.parametrize(
    ("name", "text", "expected"),
    [
        (".gitattributes", "*.py filter=lfs\n", {"lfs": True}),
        (".gitattributes", "*.absent filter=lfs\n", {}),
        (".gitmodules", "", {"submodules": "recursive"}),
    ],
)
def test_the_checkout_gets_the_lfs_files_and_submodules_of_the_project(init, name, text, expected):
    git(pathlib.Path(), "add", "--all")
    pathlib.Path(name).write_text(text)
    git(pathlib.Path(), "add", name)
    assert init()[0] == 0
    checkout = yaml.safe_load(WORKFLOW.read_text())["jobs"]["fuzz"]["steps"][0]
    assert checkout["with"] == {"fetch-depth": 0, "persist-credentials": False, **expected}
