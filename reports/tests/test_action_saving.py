"""The action keeps its results when a bucket rejects them, or when the job is cancelled."""

from __future__ import annotations

import contextlib
import http.server
import math
import pathlib
import signal
import threading
import time
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.corpora.archive.bucket import LOGIN, ROLES, Bucket, require_credentials
from fuzzfarm.harness.corpora.archive.errors import NoCredentialsError, UnreachableError
from fuzzfarm.harness.corpora.archive.pull import pull
from fuzzfarm.harness.corpora.archive.remote import Folder
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.reports.action.public_corpus import inputs
from fuzzfarm.reports.tests.action_steps import start, write_project

TARGET = '''"""Words."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={"own": Subject("fuzz_targets.word:own", "ours", instrument=("words",))},
    checks={"count": Fuzz("fuzz_targets.word:count", "any input is counted")},
)


def own():
    import words

    return words.count


def count(data, subject):
    subject(data)
'''
WORDS = """def count(data):
    if data == b"wrong":
        raise ValueError("an ordinary bug")
    return sum(1 for byte in data if byte > 64 or byte % 2)
"""
SELECT = "word --executions 500 --seed 1 --jobs 1 --fail-on nothing"
ACCESS_KEY = dict(zip(LOGIN, ("tester", "of-tests-only"), strict=True))


@pytest.fixture
def project(tmp_path: pathlib.Path) -> pathlib.Path:
    sources = {"fuzz_targets/word/__init__.py": TARGET, "words.py": WORDS}
    return write_project(
        tmp_path / "words", sources | {"fuzz_targets/word/corpus/seeds/a": "wrong"}
    )


@contextlib.contextmanager
def rejecting_bucket(status: int, error: str) -> Iterator[str]:
    """Yield the URL of an empty bucket that answers each upload with an error document."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.answer(200, "<ListBucketResult></ListBucketResult>")

        def do_PUT(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.answer(status, f"<Error>{error}<Token-0>a secret</Token-0></Error>")

        def answer(self, code: int, text: str) -> None:
            self.send_response(code)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text.encode())

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()


def stored(remote: pathlib.Path, scratch: pathlib.Path) -> set:
    home = open_home(scratch)
    pull(home, [Folder(remote)], lambda _: None)
    return inputs(home)


@pytest.mark.nightly
def test_inputs_that_a_bucket_rejects_are_uploaded_by_the_next_run(project, tmp_path) -> None:
    with rejecting_bucket(400, "<Code>ExpiredToken</Code>") as url:
        bucket = {"corpus": "s3://corpora/all", "AWS_ENDPOINT_URL": url, **ACCESS_KEY}
        first = start(project, tmp_path / "first", select=SELECT, **bucket).wait()
    assert (first.outputs["code"], first.outputs["changed"]) == ("2", "true")
    assert "The corpus was not uploaded" in first.summary
    assert "ExpiredToken" in first.summary
    waiting = stored(first.kept / "corpus", tmp_path / "a")
    assert waiting
    remote = tmp_path / "remote"
    second = start(project, tmp_path / "second", first, select=SELECT, corpus=str(remote)).wait()
    assert waiting <= stored(remote, tmp_path / "b")
    assert not (second.kept / "corpus").exists()


@pytest.mark.nightly
def test_a_pull_request_without_credentials_starts_from_the_seeds(project, tmp_path) -> None:
    bucket = {"corpus": "s3://corpora/all", **dict.fromkeys(LOGIN, "")}
    select = "word --executions 50"
    gate = start(project, tmp_path / "a", select=select, GITHUB_EVENT_NAME="pull_request", **bucket)
    assert (gate.wait().outputs["corpus"], gate.outputs["new-crashes"]) == ("none", "1")
    assert "started from the seeds" in gate.summary
    night = start(project, tmp_path / "b", select=select, **bucket).wait()
    assert night.outputs["code"] == "2"
    assert "needs credentials" in night.log


@pytest.mark.parametrize(
    ("private", "sign", "limit_s"),
    [
        ("false", " 1 crash,", math.inf),  # a busy machine cannot keep to the runner's 10 s
        pytest.param("false", " 1 crash,", 10, marks=pytest.mark.nightly),
        pytest.param("true", "an ordinary bug", 10, marks=pytest.mark.nightly),
    ],
)
@pytest.mark.integration
def test_a_cancelled_run_saves_its_results_in_time(project, tmp_path, private, sign, limit_s):
    step = start(project, tmp_path / "job", select="word", repository_private=private)
    while sign not in step.log:
        line = step.process.stdout.readline()
        assert line, step.log
        step.log += line
    began_s = time.monotonic()
    step.process.send_signal(signal.SIGINT)
    step.wait()
    assert time.monotonic() - began_s < limit_s
    assert (step.outputs["new-crashes"], step.outputs["changed"]) == ("1", "true")
    assert "the run was interrupted" in step.summary
    assert len(list(step.kept.glob("crashes/crash-*"))) == len(list(step.kept.glob("runs/*"))) == 1
    assert stored(step.kept / "corpus", tmp_path / "home")


@pytest.mark.parametrize(
    ("status", "error", "expected"),
    [
        (400, "<Code>ExpiredToken</Code>", "the credentials have expired (ExpiredToken)"),
        (403, "<Code>AccessDenied</Code>", "access was denied (AccessDenied)"),
        (403, "<Code>InvalidAccessKeyId</Code>", "were rejected (InvalidAccessKeyId)"),
        (400, "<Code>EntityTooLarge</Code>", "400 Bad Request (EntityTooLarge)"),
        (400, "<Code>X</Code><Region>eu-west-1</Region>", "set AWS_REGION to eu-west-1"),
        (301, "<Code>PermanentRedirect</Code>", "set AWS_REGION to the bucket's region"),
    ],
)
def test_an_error_of_a_bucket_has_its_code(monkeypatch, status, error, expected) -> None:
    with rejecting_bucket(status, error) as url:
        for name, value in {**ACCESS_KEY, "AWS_ENDPOINT_URL_S3": url}.items():
            monkeypatch.setenv(name, value)
        with pytest.raises(UnreachableError) as raised:
            Bucket("s3://corpora").write("name", b"data")
    assert expected in str(raised.value)
    assert "a secret" not in str(raised.value)


def test_a_role_counts_as_credentials_only_if_it_is_complete() -> None:
    for names in (LOGIN, *ROLES):
        require_credentials("s3://corpora", dict.fromkeys(names, "set"))
        with pytest.raises(NoCredentialsError):
            require_credentials("s3://corpora", dict.fromkeys(names[1:], "set"))
    with pytest.raises(NoCredentialsError, match="aws configure export-credentials"):
        require_credentials("s3://corpora", {"AWS_PROFILE": "work"})
