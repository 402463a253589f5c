"""The guide's nightly workflow runs unchanged, from the first night to the closed issue."""

from __future__ import annotations

import re
import zipfile

import pytest

from fuzzfarm.reports.tests.runner import projects
from fuzzfarm.reports.tests.runner.maintainer import Checkout
from fuzzfarm.reports.tests.runner.projects import BUG, FIX, PACKAGE
from fuzzfarm.reports.tests.runner.workflows import shown_in
from fuzzfarm.targets.frontends.libfuzzer.tests.rust_server import require

pytestmark = pytest.mark.integration

NIGHTLY, GATE = shown_in("docs/guides/fuzz-in-ci.md")


def verdict(repository, run):
    """Return the job's exit code, the state of its corpus, and the states of all issues."""
    job = run.jobs["fuzz"]
    assert job.passed == (job.outputs["code"] == "0")
    states = [issue["state"] for issue in repository.github.issues.values() if issue["labels"]]
    return int(job.outputs["code"]), job.outputs["corpus"], states


def read(run, name):
    with zipfile.ZipFile(run.artifacts["fuzzfarm-all"]) as artifact:
        return artifact.read(name).decode()


@pytest.mark.nightly
def test_an_issue_is_enough_to_fix_the_bug_and_then_closes(repository):
    repository.commit(PACKAGE)
    found = repository.run(NIGHTLY, "workflow_dispatch")
    assert verdict(repository, found) == (1, "new", ["open"])
    (issue,) = repository.github.issues.values()
    print(issue["title"], issue["body"], found.jobs["fuzz"].summary, sep="\n")
    assert f"- commit: {found.commit}\n- run: {found.url}\n" in issue["body"]
    assert "- reproducer: minimized\n" in issue["body"]
    assert "- failed in: `0.1.0`" in issue["body"]
    assert not re.search(r"inilite==|pip install.*inilite", issue["body"])
    for text in (issue["body"], found.jobs["fuzz"].summary):
        assert "matches the stored crash" in Checkout(repository, found).follow(text)

    repository.commit(FIX)
    fixed = repository.run(NIGHTLY)
    assert verdict(repository, fixed) == (0, "restored", ["closed"])
    assert fixed.commit in repository.github.comments_of(1)[-1]["body"]
    assert Checkout(repository, fixed).import_artifacts(found, fixed) == {issue["title"]: "fixed"}


@pytest.mark.nightly
def test_a_bug_is_found_known_fixed_and_back(repository):
    nights, verdicts = [], []
    for files in (PACKAGE, {}, FIX, BUG):
        repository.commit(files)
        nights.append(repository.run(NIGHTLY))
        verdicts.append(verdict(repository, nights[-1]))
    assert verdicts == [
        (1, "new", ["open"]),
        (0, "restored", ["open"]),
        (0, "restored", ["closed"]),
        (1, "restored", ["open"]),
    ]
    page = read(nights[-1], "reports/index.html")
    assert "4 runs" in page
    assert "<dt>Regressed</dt><dd>1</dd>" in page
    checkout = Checkout(repository, nights[-1])
    assert "IndexError" in checkout.follow(repository.github.comments_of(1)[-1]["body"])
    assert list(checkout.import_artifacts(*nights).values()) == ["regressed"]


@pytest.mark.nightly
def test_lost_state_hides_no_returned_bug_and_is_recovered(repository):
    repository.commit(PACKAGE)
    repository.run(NIGHTLY)
    repository.commit(FIX)
    repository.evict_caches()
    assert verdict(repository, repository.run(NIGHTLY)) == (0, "restored", ["closed"])
    repository.commit(BUG)
    repository.evict_caches()
    with repository.failing_downloads():
        assert verdict(repository, repository.run(NIGHTLY)) == (1, "lost", ["open"])
    recovered = repository.run(NIGHTLY)
    assert verdict(repository, recovered)[1:] == ("restored", ["open"])
    assert "4 runs" in read(recovered, "reports/index.html")


@pytest.mark.nightly
def test_expired_state_fails_one_night_and_no_pull_request(repository):
    repository.commit(PACKAGE | FIX)
    repository.run(NIGHTLY)
    repository.evict_caches()
    repository.expire_artifacts()
    request = repository.pull_request(NIGHTLY, {"README.md": "Reads settings.\n"})
    assert verdict(repository, request) == (0, "lost", [])
    assert verdict(repository, repository.run(NIGHTLY)) == (4, "lost", [])
    assert verdict(repository, repository.run(NIGHTLY)) == (0, "restored", [])


@pytest.mark.nightly
@pytest.mark.parametrize(("corpus", "code"), [("artifact", 4), ("cache", 0)])
def test_a_failed_upload_of_the_only_copy_fails_the_job(repository, corpus, code):
    repository.defaults = {"corpus": corpus}
    repository.commit(PACKAGE | FIX)
    with repository.failing_uploads():
        run = repository.run(NIGHTLY)
    assert verdict(repository, run) == (code, "new", [])
    assert "The artifact was not uploaded" in run.jobs["fuzz"].summary


@pytest.mark.nightly
@pytest.mark.parametrize("is_private", [True, False])
def test_a_memory_error_is_filed_or_keeps_failing(repository, is_private):
    require("clang")
    repository.github.private = is_private
    repository.commit(projects.HEAP_OVERFLOW)
    first, second = repository.run(NIGHTLY), repository.run(NIGHTLY)
    assert not first.passed
    if is_private:
        assert verdict(repository, second) == (0, "restored", ["open"])
        body = repository.github.issues[1]["body"]
        assert "heap-buffer-overflow" in Checkout(repository, first).follow(body)
    else:
        assert verdict(repository, second) == (1, "restored", [])
        assert "read_field" not in first.log + first.jobs["fuzz"].summary
    assert len(Checkout(repository, first).import_artifacts(first, second)) == is_private


@pytest.mark.nightly
def test_the_crash_of_a_pull_request_can_be_replayed(repository):
    repository.commit(PACKAGE | FIX)
    failed = repository.pull_request(GATE, BUG)
    assert verdict(repository, failed) == (1, "new", [])
    assert "IndexError" in repository.github.comments_of(failed.pull_request)[0]["body"]
    assert "uv.lock" not in failed.log, "a generated lock file counts as a change"
    for name in ("index.html", "crashes.md", "crashes.sarif", "junit.xml"):
        assert "IndexError" in read(failed, f"reports/{name}")
    summary = failed.jobs["fuzz"].summary
    print(summary)
    assert "matches the stored crash" in Checkout(repository, failed).follow(summary)
    harmless = repository.pull_request(GATE, {"README.md": "Reads settings.\n"})
    assert verdict(repository, harmless) == (0, "new", [])
    assert len(Checkout(repository, failed).import_artifacts(failed, harmless)) == 1


@pytest.mark.nightly
def test_a_web_application_gets_its_extra(repository):
    repository.defaults = {"select": "shop:app"}
    repository.executions = 30
    repository.commit(projects.APPLICATION)
    run = repository.run(NIGHTLY)
    assert "installing fuzzfarm[api]" in run.log
    assert "2xx" in run.jobs["fuzz"].summary
