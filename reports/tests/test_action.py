"""Further inputs and modes of the action, over several nightly runs."""

from __future__ import annotations

import pathlib
import re
import shutil
import subprocess

import pytest

from fuzzfarm.reports.tests.player import ROOT, Github
from fuzzfarm.triage.tests.github_server import TOKEN, serving

WORKFLOW = re.search(
    r"```yaml\n(.*?)```",
    (ROOT / "docs/guides/fuzz-in-ci.md").read_text(encoding="utf-8"),
    re.DOTALL,
)[1]
PROJECT = """[project]
name = "prices"
version = "1.0"
requires-python = ">=3.11"

[build-system]
requires = ["hatchling"]
build-backend = "hatchling.build"

[tool.fuzzfarm]
targets = ["fuzz_targets"]
"""
PRICES = """def cents(text):
    euros, _, rest = text.partition(".")
    if {}:
        rest = rest[:-1]
    return 100 * int(euros) + int(rest.ljust(2, "0")[:2])
"""
WRONG, RIGHT = '"." in text and rest[-1] == "x"', 'rest.endswith("x")'
TARGET = '''"""Prices, read from any text."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={"own": Subject("fuzz_targets.price:own", "ours", instrument=("prices",))},
    checks={"read": Fuzz("fuzz_targets.price:read", "any text is a price, or refused")},
)


def own():
    import prices

    return prices.cents


def read(data, cents):
    try:
        cents(data.decode("latin-1"))
    except ValueError:
        pass
'''
TESTS = """from hypothesis import given, strategies as st

import prices


@given(st.integers(0, 999))
def test_whole_euros(euros):
    assert prices.cents(str(euros)) == 100 * euros


@given(st.integers(0, 999), st.integers(0, 9))
def test_tens_of_cents(euros, tens):
    assert prices.cents(f"{euros}.{tens}") == 100 * euros + 10 * tens
"""


def commit(project: pathlib.Path, condition: str) -> None:
    (project / "prices.py").write_text(PRICES.format(condition), encoding="utf-8")
    git = ["git", "-C", str(project), "-c", "user.name=x", "-c", "user.email=x@x.example"]
    for words in (["add", "-A"], ["commit", "-q", "--allow-empty", "-m", condition]):
        subprocess.run([*git, *words], check=True)


@pytest.fixture
def project(tmp_path: pathlib.Path) -> pathlib.Path:
    folder = tmp_path / "prices"
    files = {
        "pyproject.toml": PROJECT,
        "tests/test_prices.py": TESTS,
        "fuzz_targets/price/__init__.py": TARGET,
        "fuzz_targets/__init__.py": "",
        "fuzz_targets/price/corpus/seeds/usual": "12.50",
    }
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    subprocess.run(["git", "init", "-q", "-b", "main", str(folder)], check=True)
    return folder


SEPARATE_JOBS = """
jobs:
  fuzz:
    steps:
      - uses: actions/checkout@COMMIT
      - uses: OWNER/fuzzfarm@COMMIT
        with: {select: price --executions 2000 --seed 1, name: price}
  publish:
    steps:
      - uses: actions/checkout@COMMIT
      - run: echo "IMPORTED=$RUNNER_TEMP/imported" >>"$GITHUB_ENV"
      - uses: OWNER/fuzzfarm@COMMIT
        with: {mode: publish, with: .}
"""
TRIPWIRE = """import os

if "IMPORTED" in os.environ:
    open(os.environ["IMPORTED"], "w").close()
"""


@pytest.mark.nightly
def test_one_artifact_is_published_without_running_the_project(project, tmp_path) -> None:
    for name in ("fuzz_targets/__init__.py", "venv.py", "sitecustomize.py"):
        (project / name).write_text(TRIPWIRE, encoding="utf-8")
    (project / "fuzz_targets/price/corpus/seeds/failing").write_text("12.", encoding="utf-8")
    commit(project, WRONG)
    with serving(repo="me/prices", apps=frozenset({"farm-bot"})) as server:
        done = Github(tmp_path / "hub", server.url, TOKEN, server.repo).play(project, SEPARATE_JOBS)
    assert done["publish"].outputs["code"] == "0", done["publish"].log
    (issue,) = server.issues.values()
    assert "any text is a price, or refused" in issue["body"]
    assert "def test_crash_" in issue["body"]
    ((run,),) = [log["runs"] for log in server.alerts]
    assert (run["automationDetails"], len(run["results"])) == ({"id": "fuzzfarm/price/"}, 1)
    assert not (done["publish"].temporary / "imported").exists()
    assert not (done["publish"].temporary / "fuzzfarm" / "project").exists()


@pytest.mark.nightly
@pytest.mark.parametrize("in_one_job", [True, False])
def test_a_deleted_issue_is_not_filed_again(project, tmp_path, in_one_job) -> None:
    commit(project, WRONG)
    one_job = WORKFLOW.replace("{issues: true}", "{issues: true, select: price --executions 2000}")
    workflow = one_job if in_one_job else SEPARATE_JOBS
    with serving(repo="me/prices", apps=frozenset({"farm-bot"})) as server:
        hub = Github(tmp_path / "hub", server.url, TOKEN, server.repo)
        hub.play(project, workflow)
        del server.issues[1]
        done = hub.play(project, workflow)
    assert server.issues == {}
    assert "#1 was deleted or moved" in done["fuzz" if in_one_job else "publish"].log


@pytest.mark.nightly
def test_max_issues_holds_an_issue_back(project, tmp_path) -> None:
    commit(project, WRONG)
    inputs = "{issues: true, max-issues: '0', select: price --executions 2000}"
    with serving(repo="me/prices") as server:
        hub = Github(tmp_path / "hub", server.url, TOKEN, server.repo)
        done = hub.play(project, WORKFLOW.replace("{issues: true}", inputs))
    assert server.issues == {}
    assert "postponed because of --limit: crash-" in done["fuzz"].log


@pytest.mark.nightly
def test_a_job_restores_only_its_own_cache(project, tmp_path) -> None:
    """The entries of earlier versions of the action are restored too."""
    commit(project, RIGHT)

    def corpus_of(name: str) -> str:
        inputs = f"{{name: {name}, select: price --executions 200}}"
        done = hub.play(project, WORKFLOW.replace("{issues: true}", inputs))["fuzz"]
        return done.outputs["corpus"]

    with serving(repo="me/prices") as server:
        hub = Github(tmp_path / "hub", server.url, TOKEN, server.repo)
        assert corpus_of("kv-stress") == "new"
        shutil.copytree(hub.cache("fuzzfarm|kv-stress|1-1"), hub.cache("fuzzfarm-kv-stress-1-1"))
        assert corpus_of("kv") == "new"
        shutil.rmtree(hub.cache("fuzzfarm|kv-stress|1-1"))
        assert (corpus_of("kv-stress"), corpus_of("kv")) == ("restored", "restored")
    assert hub.cache("fuzzfarm|kv-stress|3-1").is_dir()


LEMON = '''"""A target that is new, and has a bug."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Suite, Target
from fuzzfarm.targets.toolkit.oracles import Violation

TARGET = Target(
    subjects={"own": Subject("fuzzfarm.targets.lemon:own", "ours")},
    checks={
        "press": Fuzz("fuzzfarm.targets.lemon:press", "any input is pressed"),
        "stress": Suite(
            "fuzzfarm.targets.lemon:stress",
            ("crate",),
            "many at once",
            thresholds={"crate": "100 a second"},
        ),
    },
)


def own():
    return None


def press(data, subject):
    raise RuntimeError("no juice")


def stress(data, subject):
    raise Violation("lemon: too slow", "12 a second")
'''
STALL = """
[tool.fuzzfarm.apps.stall]
start = "python -m http.server --bind 127.0.0.1 {port}"
pages = [{path = "/", title = "Lemonade"}]
"""


@pytest.mark.nightly
def test_the_nightly_of_the_farm_itself(tmp_path: pathlib.Path) -> None:
    """A new target is picked up automatically.

    Injected bugs fail the run, and are reported and filed. So is a machine that sent no results.
    """
    folder = tmp_path / "farm"
    subprocess.run(["git", "clone", "-q", str(ROOT), str(folder)], check=True)
    (folder / "targets" / "lemon").mkdir()
    (folder / "targets" / "lemon" / "__init__.py").write_text(LEMON, encoding="utf-8")
    file = folder / "pyproject.toml"
    text = file.read_text(encoding="utf-8")
    chosen = 'select = ["l*", "path:total", "release:*"]\nminutes = 0.2'
    text = re.sub(r"(?s)(\[tool.fuzzfarm.nightly\]\n).*?\n\n", rf"\1{chosen}\n\n", text)
    text = re.sub(
        r"(?s)(\[tool.fuzzfarm.release\]\n)commands.*?\n\]", r'\1commands = ["false"]', text
    )
    # Whether the package index has vulnerability data differs between machines.
    text = text.replace("[tool.fuzzfarm.audit]\n", '[tool.fuzzfarm.audit]\nadvisories = "lost"\n')
    text = text.replace(
        "[project.scripts]\n", '[project.scripts]\naux = "fuzzfarm.harness.cli:main"\n'
    )
    file.write_text(text + STALL, encoding="utf-8")
    git = ["git", "-C", str(folder), "-c", "user.name=x", "-c", "user.email=x@x.example"]
    for words in (["add", "-A"], ["commit", "-qm", "A short night"]):
        subprocess.run([*git, *words], check=True)
    workflow = (folder / ".github" / "workflows" / "nightly.yml").read_text(encoding="utf-8")
    with serving(repo="me/farm", apps=frozenset({"farm-bot"})) as server:
        hub = Github(tmp_path / "hub", server.url, TOKEN, server.repo)
        hub.lost = ("path-total",)
        done = hub.play(folder, workflow)
        titles = sorted(issue["title"] for issue in server.issues.values())
    assert {name for name, machine in done.items() if machine.failed} == {
        "lemon",
        "lemon-stress",
        "macos",
        "merge",
        "release-build",
        "release-windows",
        "release-audit",
        "release-apps",
    }
    rows = {row.split(" | ")[0].strip("| "): row for row in done["merge"].summary.splitlines()}
    for name in ("lemon", "lemon-stress", "release-build", "release-windows", "release-apps"):
        assert "FAILED" in rows[name]
    assert "DID NOT RUN" in rows["path-total"]
    assert "the job reported no results" in rows["path-total"]
    assert "DID NOT RUN" in rows["release-audit"]
    assert "the advisories in" in rows["release-audit"]
    beginnings = [
        "RuntimeError",
        "lemon: too slow",
        "release: `false` failed",
        "release: a Windows launcher is invalid",
        "release: stall: page /: title",
    ]
    assert [title[: len(one)] for title, one in zip(titles, beginnings, strict=True)] == beginnings
    page = max(hub.folder.glob("artifacts/*/fuzzfarm-night/reports/index.html")).read_text()
    assert "100 a second" in page
    runs = {one["runs"][0]["automationDetails"]["id"]: one["runs"][0] for one in server.alerts}
    assert sum(len(run["results"]) for run in runs.values()) == 5
    assert "fuzzfarm/lemon/" in runs
    assert "fuzzfarm/path-total/" not in runs
