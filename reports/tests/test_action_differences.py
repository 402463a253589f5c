"""The action shows the differences of a pull request in its summary, and in one comment."""

import pytest

from fuzzfarm.harness.revisions.diff.tests.projects import edit, repository
from fuzzfarm.reports.tests import counted_diff
from fuzzfarm.reports.tests.action_steps import leaks, start
from fuzzfarm.triage.tests.github_server import REPO, TOKEN, serving

pytestmark = pytest.mark.integration

FILES = {
    "pyproject.toml": '[project]\nname = "words"\nversion = "1"\n',
    "words.py": "import ctypes\n\ndef clean(text: str):\n    return text.strip()\n\n"
    "def size(text: str):\n    return len(text)\n",
}
PULL_REQUEST = {"GITHUB_EVENT_NAME": "pull_request", "GITHUB_BASE_REF": "main"}
BOT = "github-actions[bot]"


def checked(tmp_path, changes, **inputs):
    farm = repository(tmp_path, FILES)
    edit(farm, "words.py", changes)
    given = {"select": "words:clean --executions 100", "diff_minutes": "3s", **inputs}
    module = counted_diff.__name__
    return start(farm.project, tmp_path / "runner", module=module, **given, **PULL_REQUEST).wait()


def comment(hub, folder, page, differences="true"):
    (folder / "fuzzfarm").mkdir(exist_ok=True)
    (folder / "fuzzfarm" / "differences.md").write_text(page)
    access = {"GITHUB_API_URL": hub.url, "GITHUB_REPOSITORY": REPO, "GITHUB_TOKEN": TOKEN}
    inputs = {"mode": "publish", "pull_request": "1", "differences": differences}
    return start(folder, folder, None, "comment", **inputs, **access).wait()


@pytest.mark.nightly
@pytest.mark.parametrize(
    ("diff", "code"), [pytest.param("report", "0", marks=pytest.mark.nightly), ("differences", "1")]
)
def test_the_summary_has_the_differences(tmp_path, diff, code):
    step = checked(tmp_path, {"strip": "lstrip"}, diff=diff)
    assert "clean returns another result" in step.summary, step.log
    assert (step.outputs["code"], step.outputs["differences"]) == (code, "true")


@pytest.mark.nightly
def test_a_possible_security_bug_stays_out_of_everything_public(tmp_path):
    deadly = 'len(ctypes.string_at(0) if text == "kaboom7" else text)'
    step = checked(tmp_path, {"len(text)": deadly}, diff="crashes", diff_minutes="10s")
    assert (step.outputs["code"], "is private" in step.summary) == ("1", True), step.log
    page = (step.farm / "differences.md").read_bytes()
    assert leaks(step.published() | {"comment": page}, "kaboom7", "SIGSEGV") == set()


def test_one_comment_is_kept_up_to_date(tmp_path):
    with serving(tokens={TOKEN: BOT}) as hub:
        hub.create("A pull request", "octo")
        hub.add_comment(1, "<!-- fuzzfarm diff fuzzfarm-all -->\nnot ours", "stranger")
        comment(hub, tmp_path, "no difference", "false")
        assert len(hub.comments) == 1
        comment(hub, tmp_path, "1 difference")
        comment(hub, tmp_path, "no difference", "false")
    texts = [it["body"].partition("\n")[2] for it in hub.comments.values()]
    assert texts == ["not ours", "no difference"]


@pytest.mark.core
def test_without_permission_the_log_says_what_a_comment_needs(tmp_path):
    with serving(tokens={}) as hub:
        step = comment(hub, tmp_path, "1 difference")
    assert "pull-requests: write" in step.log
