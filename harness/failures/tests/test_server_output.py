"""How a server crash is identified when only its log is left."""

import socket
import subprocess
import sys

import pytest

from fuzzfarm.harness.failures import server_output
from fuzzfarm.harness.failures.fingerprint import fingerprint
from fuzzfarm.harness.tests.farm import PATIENCE_S


@pytest.mark.parametrize(
    ("expected", "log"),
    [
        (
            "panic: runtime error: index out of range [_] with length _",
            "listening on :8080\npanic: runtime error: index out of range [5] with length 3\n\n"
            "goroutine 1 [running]:\nmain.main()\n\t/src/main.go:12 +0x1b\nexit status 2\n",
        ),
        (
            "cannot open _: No such file",
            "2026-11-22T04:00:00Z ERROR cannot open '/var/x/y.db': No such file\n",
        ),
        ("thread _ panicked at _:_", "thread 'main' panicked at src/main.rs:4:5:\nout of bounds\n"),
        (
            "server.c:_: parse: Assertion _ failed.",
            "server.c:77: parse: Assertion `n > 0' failed.\n",
        ),
        ("bye", "error: of long ago\n" + "request\n" * 10 + "[12] [INFO] bye\n"),
        ("", "\n \n"),
    ],
)
def test_the_significant_line_is_found(expected: str, log: str) -> None:
    """The last fatal message wins, then a final error, then the last line. Values are removed."""
    assert server_output.of(log) == expected


SERVER = """
import os, socket, sys, time
listener = socket.create_server(("127.0.0.1", 0))
print(listener.getsockname()[1], flush=True)
connection, _ = listener.accept()
data = connection.recv(100)
print(f"{time.time():.3f} [{os.getpid()}] INFO got {len(data)} bytes", file=sys.stderr, flush=True)
if data[:1] == b"A":
    print(f"{time.time():.3f} [{os.getpid()}] FATAL: table full at 0x{id(data):x}: {data!r}",
          file=sys.stderr, flush=True)
os._exit(3)
"""


def died(request: bytes) -> str:
    """Return the fingerprint of a real server that this request crashes."""
    with subprocess.Popen(
        [sys.executable, "-c", SERVER], stdout=subprocess.PIPE, stderr=subprocess.PIPE
    ) as server:
        assert server.stdout is not None
        port = int(server.stdout.readline())
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S) as connection:
            connection.sendall(request)
        _, log = server.communicate(timeout=PATIENCE_S)
    cause = f"exit {server.returncode}"
    return fingerprint(server_output.death(cause, log.decode()), ())


@pytest.mark.integration
def test_the_same_death_has_one_name() -> None:
    """Times, process IDs, addresses and the request differ, but the cause is the same."""
    assert died(b"A1") == died(b"A-longer") == "v2|death|exit 3|-|table full at _: b_"
    assert died(b"B") != died(b"A1")


def test_a_huge_log_is_read_from_its_end() -> None:
    """Time and memory stay bounded."""
    log = "x" * 10_000_000 + "\n" + "line\n" * 1_000_000 + "fatal: the end\n"
    assert server_output.of(log) == "the end"
