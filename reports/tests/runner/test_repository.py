"""The runner confines its jobs, and reports what happened in them."""

from __future__ import annotations

import pathlib
import zipfile

import pytest

from fuzzfarm.reports.tests.runner.repository import Repository

pytestmark = pytest.mark.nightly

ONE_JOB = """
on: [pull_request, workflow_dispatch]
jobs:
  only:
    runs-on: ubuntu-latest
    steps:
"""
LOOK_AROUND = """
      - uses: actions/checkout@v7
      - run: |
          test ! -t 1
          exec >>"$GITHUB_OUTPUT"
          echo "interfaces=$(grep -o '[^ ]*:' /proc/net/dev | xargs)"
          echo "capabilities=$(grep CapEff /proc/self/status | cut -f 2)"
          echo "writable=$(find / /usr /etc "$UV_FIND_LINKS" -maxdepth 0 -writable | xargs)"
          echo "inherited=$FROM_THE_TEST$(cat "$FILE_OF_THE_TEST")"
          echo "commits=$GITHUB_SHA $(git rev-list HEAD | xargs)"
          echo "url=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/actions/runs/$GITHUB_RUN_ID"
"""
MATRIX = """
on: {workflow_dispatch: {inputs: {names: {}}}}
jobs:
  plan:
    runs-on: ubuntu-latest
    outputs: {names: "${{ steps.plan.outputs.names }}"}
    steps:
      - {id: plan, run: "echo 'names=${{ inputs.names }}' >>$GITHUB_OUTPUT"}
  work:
    needs: plan
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      max-parallel: 1
      matrix: {name: "${{ fromJSON(needs.plan.outputs.names) }}"}
    steps:
      - run: mkdir out && touch out/result out/.hidden
      - {uses: actions/upload-artifact@v7, with: {name: "${{ matrix.name }}", path: out}}
      - {run: "echo ::error::harmless; false", continue-on-error: true}
      - run: test ${{ matrix.name }} = good
  skipped: {needs: work, runs-on: ubuntu-latest, steps: [{run: "true"}]}
  mac: {runs-on: macos-latest, steps: [{run: "true"}]}
  merge:
    needs: work
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/download-artifact@v8
      - run: echo */* >>"$GITHUB_STEP_SUMMARY"
"""
UPLOAD = """
      - run: touch result
      - {uses: actions/upload-artifact@v7, with: {path: result, overwrite: true}}
"""
DOWNLOAD = """
      - uses: actions/download-artifact@v8
        with: {name: artifact, run-id: RUN, github-token: "${{ github.token }}"}
      - run: test -f result
"""


def test_a_job_is_confined_and_knows_its_run(
    repository: Repository, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FROM_THE_TEST", "a variable")
    (tmp_path / "outside").write_text("a file", "utf-8")
    repository.variables["FILE_OF_THE_TEST"] = str(tmp_path / "outside")
    repository.commit({"README.md": "before"})
    run = repository.pull_request(ONE_JOB + LOOK_AROUND, {"README.md": "after"})
    assert run.jobs["only"].outputs == {
        "interfaces": "lo:",
        "capabilities": "0" * 16,
        "writable": "",
        "inherited": "",
        "commits": f"{run.commit} {run.commit}",
        "url": run.url,
    }
    assert (repository.clone() / "README.md").read_text("utf-8") == "before"


def test_each_entry_of_a_matrix_has_its_own_result(repository: Repository) -> None:
    repository.commit({})
    run = repository.run(MATRIX, "workflow_dispatch", {"names": '["bad", "good"]'})
    results = {name: job.passed for name, job in run.jobs.items()}
    assert results == {"plan": True, "work (bad)": False, "work (good)": True, "merge": True}
    assert run.jobs["merge"].summary == "bad/result good/result\n"
    with zipfile.ZipFile(run.artifacts["good"]) as artifact:
        assert artifact.namelist() == ["result"]


def test_an_artifact_can_be_lost(repository: Repository) -> None:
    repository.commit({})
    with repository.failing_uploads():
        run = repository.run(ONE_JOB + UPLOAD, "workflow_dispatch")
    assert (run.passed, run.artifacts) == (False, {})
    run = repository.run(ONE_JOB + UPLOAD + UPLOAD, "workflow_dispatch")
    assert list(repository.github.artifacts) == [int(run.jobs["only"].outputs["artifact-id"])]
    download = ONE_JOB + DOWNLOAD.replace("RUN", str(run.id))
    with repository.failing_downloads():
        assert not repository.run(download, "workflow_dispatch").passed
    assert repository.run(download, "workflow_dispatch").passed
    repository.expire_artifacts()
    assert "Artifact has expired" in repository.run(download, "workflow_dispatch").log


def test_a_run_ends_at_its_deadline(repository: Repository) -> None:
    repository.commit({})
    repository.timeout_s = 10
    with pytest.raises(TimeoutError):
        repository.run(f"{ONE_JOB}      - run: sleep infinity", "workflow_dispatch")
