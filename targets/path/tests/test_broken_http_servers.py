"""No check of `path` or `functions` passes on a server that dies, hangs or rejects everything."""

from __future__ import annotations

import pytest

from fuzzfarm.harness.tests.farm import Farm
from fuzzfarm.targets.functions import deploy, remote
from fuzzfarm.targets.path.checks import contain, linear, total, untested_server
from fuzzfarm.targets.path.subjects import tcp
from fuzzfarm.targets.path.subjects.attached import server_at
from fuzzfarm.targets.support.errors import FarmError, ServerGoneError
from fuzzfarm.targets.tests.broken_servers import starter
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation

CHECKS = pytest.mark.parametrize("check", [contain.check, linear.check])


@pytest.fixture
def start(monkeypatch):
    with starter(monkeypatch) as start:
        yield start


def status(code: int) -> bytes:
    return b"HTTP/1.1 %d Text\r\nContent-Length: 0\r\nConnection: close\r\n\r\n" % code


def http(*, deadly: bytes = b"/fatal", afterwards: bytes | None = None, usual: bytes = status(404)):
    """Return a handler that dies at a request containing `deadly`, or from then on sends
    `afterwards`.
    """
    broken = []

    def serve(server, connection) -> None:
        if deadly in connection.recv(1 << 20):
            broken.append(True)
        if broken and afterwards is None:
            server.die()
        elif broken and afterwards == b"silence":
            connection.recv(1)
        else:
            connection.sendall(afterwards if broken else usual)

    return serve


@CHECKS
@pytest.mark.parametrize("afterwards", [None, b"", status(502)], ids=["dies", "closes", "502"])
def test_the_input_that_kills_the_server_is_named(start, check, afterwards) -> None:
    server = start(http(afterwards=afterwards))
    subject = server_at(server.address)
    check(b"/fine", subject)
    assert remarks.untested_counts() == {}
    with pytest.raises(ServerGoneError, match=rf"{server.address} .*start it.*GET /fatal\\nA: b"):
        check(b"/fatal\nA: b", subject)


def test_total_reports_the_fatal_input_as_a_crash_and_then_ends(start) -> None:
    subject = server_at(start(http()).address)
    with pytest.raises(Violation, match="total: the connection is closed without an answer"):
        total.check(b"/fatal", subject)
    with pytest.raises(ServerGoneError, match="GET /fatal"):
        total.check(b"/innocent", subject)


def test_a_process_crash_between_two_requests_is_not_a_crash(start) -> None:
    server = start(http())
    subject = server_at(server.address)
    server.die()
    with pytest.raises(ServerGoneError, match="refused"):
        total.check(b"/innocent", subject)


def test_a_server_that_falls_silent_is_gone(start, monkeypatch) -> None:
    server = start(http(afterwards=b"silence"))
    subject = server_at(server.address)
    monkeypatch.setattr(tcp, "TIMEOUT_S", 0.1)
    monkeypatch.setattr(tcp, "PROBE_S", 0.1)
    contain.check(b"/fatal", subject)
    assert remarks.untested_counts() == {untested_server.SILENT: 1}
    with pytest.raises(ServerGoneError, match="GET /fatal"):
        contain.check(b"/innocent", subject)
    with pytest.raises(ServerGoneError, match="accepts a connection and does not respond"):
        server_at(server.address)


def test_a_short_outage_is_reported_with_its_input(start) -> None:
    replies = iter(())
    server = start(lambda _, it: (it.recv(1 << 20), it.sendall(next(replies, status(404)))))
    subject = server_at(server.address)
    replies = iter([b"", b""])
    contain.check(b"/fatal", subject)
    assert remarks.describe() == "1 outage of the server after the input b'GET /fatal'"


@CHECKS
@pytest.mark.parametrize(
    ("reply", "reason", "count"),
    [
        (b"", untested_server.HANGS_UP, 30),
        (b"-ERR unknown command\r\n", untested_server.NOT_HTTP, 30),
        (status(401), untested_server.LOGIN, 30),
        (status(429), untested_server.THROTTLED, 30),
        (status(502), untested_server.FAILS, 30),
        (status(500), untested_server.FAILS, 31 - untested_server.STREAK),
        (status(400), untested_server.REJECTS, 31 - untested_server.STREAK),
    ],
    ids=["closes", "not HTTP", "401", "429", "502", "500", "400"],
)
def test_a_useless_response_gives_no_verdict(
    start, monkeypatch, check, reply, reason, count
) -> None:
    monkeypatch.setattr(linear.growth, "require_linear", lambda *_, **__: None)  # saves seconds
    subject = server_at(start(http(usual=reply)).address)
    for _ in range(30):
        check(b"/../secret.txt", subject)
    assert remarks.untested_counts() == {reason: count}


@pytest.mark.integration
def test_a_run_that_kills_its_server_exits_with_3(start, tmp_path) -> None:
    server, farm = start(http(deadly=b"%00")), Farm(tmp_path / "home", tmp_path)
    process = farm.start("run", f"path:contain@tcp://{server.address}", "--executions", "9000")
    printed = process.communicate(timeout=300)[0]
    assert (process.returncode, farm.crashes) == (3, {})
    assert "%00" in printed.partition("the last input that this job sent")[2]


def test_a_module_that_kills_the_runtime_is_a_crash(start, monkeypatch) -> None:
    monkeypatch.setenv("FUNCTIONS_KEY", "key" * 11)
    server = start(http(deadly=b"POST"))
    runtime = remote.at_address(server.address)
    with pytest.raises(Violation, match="closes the connection without a response"):
        deploy.check(b"module", runtime)
    with pytest.raises(ServerGoneError, match="POST /functions/v1/deploy"):
        deploy.check(b"another", runtime)
    for address, cause in (
        (server.address, "refused"),
        (start(http(usual=b"")).address, "no HTTP"),
    ):
        with pytest.raises(FarmError, match=cause) as raised:
            remote.at_address(address)
        assert raised.value.exit_code == 2
