"""A corpus in a bucket of a real S3-compatible server, started on this machine."""

from __future__ import annotations

import contextlib
import dataclasses
import http.client
import http.server
import os
import pathlib
import re
import shutil
import socket
import subprocess
import threading
import time
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.commands import fuzz
from fuzzfarm.harness.corpora.archive.bucket import Bucket
from fuzzfarm.harness.support import exit_status
from fuzzfarm.harness.support.home import open_home
from fuzzfarm.harness.tests.farm import PATIENCE_S, pause
from fuzzfarm.harness.tests.stocked import PARSE, TOTAL, everything, race, some, stock

MISSING = "the program rclone is missing, or too old for `rclone serve s3`"
INPUTS = 10_000
MOST_REQUESTS = 20
ROUNDS = 25
LOGIN = {"AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "of-tests-only"}


@dataclasses.dataclass(frozen=True, slots=True)
class Server:
    """A server with an empty bucket `corpora`."""

    address: str
    log: pathlib.Path

    def requests(self) -> list[str]:
        """Return the requests in the server's log so far."""
        text = self.log.read_text(encoding="utf-8", errors="replace")
        return re.findall(r"serve s3: ([A-Z]{3,} [A-Z]+)", text)


def _program() -> str | None:
    program = shutil.which("rclone")
    if program is None:
        return None
    done = subprocess.run([program, "serve", "s3", "--help"], capture_output=True, check=False)
    return program if b"--auth-key" in done.stdout else None


@pytest.fixture
def server(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Server]:
    program = _program()
    if program is None and os.environ.get("FUZZ_REQUIRE") != "all":
        # The program is optional, but with FUZZ_REQUIRE its absence is a failure.
        pytest.skip(MISSING)
    assert program, MISSING
    (tmp_path / "buckets" / "corpora").mkdir(parents=True)
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    log = tmp_path / "server.log"
    login = ",".join(LOGIN.values())
    serve = [program, "serve", "s3", "--addr", f"127.0.0.1:{port}", "--auth-key", login, "-vv"]
    with log.open("wb") as file:
        process = subprocess.Popen([*serve, str(tmp_path / "buckets")], stderr=file)
    try:
        end_s = time.monotonic() + PATIENCE_S
        while not _answers(port):
            assert process.poll() is None, log.read_text(encoding="utf-8")
            assert time.monotonic() < end_s
            pause(0.05)
        address = f"http://127.0.0.1:{port}"
        for name, value in {**LOGIN, "AWS_ENDPOINT_URL": address}.items():
            monkeypatch.setenv(name, value)
        monkeypatch.delenv("AWS_ENDPOINT_URL_S3", raising=False)
        yield Server(address, log)
    finally:
        process.kill()
        process.wait()


def _answers(port: int) -> bool:
    with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 1.0):
        return True
    return False


@pytest.fixture
def basic_server(server: Server, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """Put a proxy before the server that rejects bulk deletion, and the deletion of `gone`."""

    class Proxy(http.server.BaseHTTPRequestHandler):
        def forward(self) -> None:
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            if self.command == "POST" or self.path.endswith("/gone"):
                self.send_error(400 if self.command == "POST" else 404)
                return
            address = server.address.removeprefix("http://")
            with contextlib.closing(http.client.HTTPConnection(address)) as connection:
                connection.request(self.command, self.path, body, dict(self.headers))
                response = connection.getresponse()
                self.send_response_only(response.status)
                for name, value in response.getheaders():
                    if name != "Transfer-Encoding":
                        self.send_header(name, value)
                self.end_headers()
                self.wfile.write(response.read())

        do_GET = do_PUT = do_POST = do_DELETE = forward

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.01,), daemon=True).start()
        monkeypatch.setenv("AWS_ENDPOINT_URL", f"http://127.0.0.1:{proxy.server_port}")
        yield
        proxy.shutdown()


@pytest.mark.integration
@pytest.mark.core
def test_a_missing_object_does_not_stop_the_removal_of_others(basic_server: None) -> None:
    bucket = Bucket("s3://corpora")
    bucket.write("old", b"1")
    bucket.remove(["gone", "old"])
    assert bucket.sizes() == {}


@pytest.mark.nightly
def test_ten_thousand_inputs_take_few_requests(server: Server, tmp_path: pathlib.Path) -> None:
    """The server counts the requests of both push and pull. Every input is restored."""
    home, other = open_home(tmp_path / "home"), open_home(tmp_path / "other")
    stock(home, PARSE, some(INPUTS // 2, 1), redis="+")
    stock(home, TOTAL, some(INPUTS // 2, 2), reference="-")
    place = "s3://corpora/nightly/all"
    assert exit_status.run(fuzz, ["corpus", "push", place, "--home", str(home.root)]) == 0
    sent = server.requests()
    assert 3 <= len(sent) <= MOST_REQUESTS
    assert exit_status.run(fuzz, ["corpus", "pull", place, "--home", str(other.root)]) == 0
    assert 2 <= len(server.requests()) - len(sent) <= MOST_REQUESTS
    assert everything(other) == everything(home)


@pytest.mark.integration
@pytest.mark.core
def test_a_damaged_pack_is_set_aside_in_a_bucket(server: Server, tmp_path: pathlib.Path) -> None:
    first, night = open_home(tmp_path / "first"), open_home(tmp_path / "night")
    stock(first, PARSE, some(10, 1))

    def corpus(verb: str, home: pathlib.Path) -> int:
        return exit_status.run(fuzz, ["corpus", verb, "s3://corpora/x", "--home", str(home)])

    assert corpus("push", first.root) == 0
    bucket = Bucket("s3://corpora/x")
    (name,) = (name for name in bucket.sizes() if name.endswith(".pack"))
    bucket.write(name, cut := bucket.read(name)[:40])
    assert (corpus("pull", night.root), corpus("push", night.root)) == (4, 0)
    (kept,) = (other for other in bucket.sizes() if other.startswith(name))
    assert kept.endswith(".damaged")
    assert bucket.read(kept) == cut


def test_packs_are_merged_in_a_bucket(basic_server: None, tmp_path: pathlib.Path) -> None:
    """Replaced packs are deleted even without bulk deletion, and no input is lost."""
    home = open_home(tmp_path / "home")
    for number in range(8):
        stock(home, PARSE, some(2, number), redis="+")
        assert (
            exit_status.run(fuzz, ["corpus", "push", "s3://corpora", "--home", str(home.root)]) == 0
        )
    assert len(list((tmp_path / "buckets" / "corpora").glob("*.pack"))) < 8
    other = open_home(tmp_path / "other")
    assert exit_status.run(fuzz, ["corpus", "pull", "s3://corpora", "--home", str(other.root)]) == 0
    assert everything(other) == everything(home)


@pytest.mark.integration
@pytest.mark.core
def test_two_writers_lose_nothing_in_a_bucket(server: Server, tmp_path: pathlib.Path) -> None:
    """In a bucket, too, an object can vanish between being listed and being read."""
    race("s3://corpora/both", tmp_path, ROUNDS)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("place", "key", "expected"),
    [
        ("s3://nowhere/x", LOGIN["AWS_SECRET_ACCESS_KEY"], "there is no bucket nowhere"),
        ("s3://corpora/x", "wrong", "the credentials were rejected"),
    ],
)
def test_a_server_that_rejects_is_reported_in_one_line(
    server: Server, capsys: pytest.CaptureFixture[str], place: str, key: str, expected: str
) -> None:
    """A push exits with code 2. A pull exits with code 4, even the first one."""
    os.environ["AWS_SECRET_ACCESS_KEY"] = key  # the server's fixture restores it
    home = open_home(server.log.with_name("home"))
    stock(home, PARSE, some(1, 1))
    assert exit_status.run(fuzz, ["corpus", "push", place, "--home", str(home.root)]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert expected in line
    assert server.address in line
    assert (
        exit_status.run(fuzz, ["corpus", "pull", place, "--first", "--home", str(home.root)]) == 4
    )
    assert expected in capsys.readouterr().err.splitlines()[0]
