"""Message sequences as text, and those that boofuzz generates from a graph."""

from __future__ import annotations

import itertools
import os
import pathlib
import signal
import subprocess
import sys
import threading

import pytest

from fuzzfarm.targets.support.errors import FarmError, MissingError
from fuzzfarm.targets.toolkit import notes, remarks
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.wire.dialogs import Message, read, write
from fuzzfarm.targets.toolkit.wire.server import Server, loss
from fuzzfarm.targets.toolkit.wire.source import Source
from fuzzfarm.targets.toolkit.world.hang_detection import HANGS, LOOK_S, SLEEPS, Patience

GRAPHS = """
import boofuzz
from boofuzz import Block, Request, Size, String, Static, s_get, s_initialize, s_static, s_string

def lines(session):
    print("noise on stdout")
    s_initialize("hello")
    s_static("hello ")
    s_string("you", max_len=100)
    s_static("\\n")
    s_initialize("bye")
    s_static("bye\\n")
    session.connect(s_get("hello"))
    session.connect(s_get("hello"), s_get("bye"), lambda *_, **__: None)

def circle(session):
    one = Request("one", Block("all", children=(Size("size", "text"), String("text", "a"))))
    session.connect(one)
    session.connect(one, one)

def raises(session):
    raise ValueError("no graph")

def empty(session):
    pass

def fixed(session):
    session.connect(Request("one", Static("text", "x")))

class Odd(boofuzz.Fuzzable):
    def mutations(self, default_value):
        yield b"1"
    def encode(self, value, mutation_context):
        raise OSError("no bytes")

def odd(session):
    session.connect(Request("one", Odd("text")))
"""


LISTENS = """
import socketserver, sys
address = ("127.0.0.1", int(sys.argv[1]))
socketserver.TCPServer(address, socketserver.BaseRequestHandler).serve_forever()
"""


SHOUTS = """
import socketserver, sys
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(self.rfile.read().upper())
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


@pytest.fixture
def graphs(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    pytest.importorskip("boofuzz")
    (tmp_path / "graphs_of_tests.py").write_text(GRAPHS, encoding="utf-8")
    monkeypatch.syspath_prepend(str(tmp_path))
    monkeypatch.chdir(tmp_path)


def first(name: str, seed: int = 1, count: int = 200) -> list[bytes]:
    source = Source(f"graphs_of_tests:{name}", seed, 1000)
    try:
        return list(itertools.islice(source, count))
    finally:
        source.close()


@pytest.mark.integration
def test_a_graph_becomes_dialogs(graphs: None, tmp_path: pathlib.Path) -> None:
    """The sequences depend only on the seed, and hold boofuzz's data whole or in pieces."""
    dialogs = [read(data) for data in first("lines")]
    assert [read(data) for data in first("lines")] == dialogs
    assert [read(data) for data in first("lines", seed=2)] != dialogs
    sent = [b"".join(one.data for one in dialog) for dialog in dialogs]
    assert len(set(sent)) > 100
    assert max(map(len, sent)) <= 8 * 1000
    assert any(one.connection == 2 for dialog in dialogs for one in dialog)
    assert any(one.direction == "close" for dialog in dialogs for one in dialog)
    assert any(dialog[-1].data == b"bye\n" for dialog in dialogs)
    assert "graph callbacks ignored" in remarks.describe()
    assert [path.name for path in tmp_path.iterdir() if path.suffix != ".py"] in (
        [],
        ["__pycache__"],
    )


@pytest.mark.integration
def test_a_cycle_ends(graphs: None) -> None:
    assert len(first("circle")) == 200


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("raises", "raises ValueError: no graph"),
        ("empty", "has no request at its root"),
        ("fixed", "has no fuzzable value"),
        ("odd", "cannot be turned into bytes: OSError: no bytes"),
        ("gone", "has no 'gone'"),
    ],
)
def test_a_graph_that_cannot_be_used_is_reported(graphs: None, name: str, expected: str) -> None:
    with pytest.raises(FarmError, match=expected):
        first(name)


@pytest.mark.integration
def test_the_end_of_boofuzz_is_reported(graphs: None) -> None:
    source = Source("graphs_of_tests:lines", 1, 1000)
    dialogs = iter(source)
    next(dialogs)
    os.kill(source.pid, signal.SIGKILL)
    with pytest.raises(FarmError, match="exited with code -9"):
        list(dialogs)


def test_a_dialog_goes_through_its_text() -> None:
    dialog = (
        Message("send", bytes(range(256))),
        Message("receive", b"", 2),
        Message("close", b"", 16),
    )
    assert read(write(dialog)) == dialog
    assert (
        write(dialog[1:]) == b'{"receive": "", "connection": 2}\n{"close": "", "connection": 16}\n'
    )


@pytest.mark.parametrize(
    "line",
    [
        b"{",
        b"[]",
        b'{"send": 1}',
        b'{"send": "\\u0100"}',
        b'{"say": ""}',
        b"{}",
        b"[" * 5000,
        b"\xff",
        b'{"send": "", "connection": 0}',
        b'{"send": "", "receive": ""}',
        b'{"send": "", "connection": true}',
        b'{"send": "", "connection": 17}',
    ],
)
def test_a_line_that_is_no_message_is_named(line: bytes) -> None:
    with pytest.raises(ValueError, match="line 2 is not a message"):
        read(b'{"send": ""}\n' + line + b"\n")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("code", "expected"), [("while True: pass", "hangs"), ("input()", "sleeps over a request")]
)
def test_a_process_that_does_not_answer_is_distinguished_from_a_slow_one(
    code: str, expected: str
) -> None:
    """The process's activity decides, not the elapsed time."""
    with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE) as process:
        patience = Patience(process.pid)
        looks = [""]
        while not looks[-1]:
            threading.Event().wait(LOOK_S)
            looks.append(patience.look())
        process.kill()
    assert looks[-1] == expected
    assert len(looks) > 4


def test_a_server_that_does_not_start_is_reported() -> None:
    """Only the first start is an error.

    Later the machine may be busy, so the next input retries.
    """
    codes = [LISTENS]
    server = Server(lambda port: [sys.executable, "-c", codes[-1], str(port)])
    (client,) = server.play(b'{"send": ""}')
    assert client.received == b""
    server.stop()
    codes.append("raise SystemExit('no room')")
    assert server.play(b'{"send": ""}') == []
    assert "server restarts that failed or timed out" in remarks.describe()
    with pytest.raises(MissingError, match=r"the server did not start \(no room\)"):
        Server(lambda port: [sys.executable, "-c", codes[-1], str(port)]).play(b"")


def test_a_replay_notes_what_each_client_sent_and_received() -> None:
    server = Server(lambda port: [sys.executable, "-c", SHOUTS, str(port)])
    lines: list[str] = []
    notes.record_with(lines.append)
    try:
        server.play(b'{"send": "a"}\n{"send": "c", "connection": 2}\n{"send": "b"}\n')
    finally:
        notes.record_with(None)
        server.stop()
    assert lines == [
        "client 1 sent: b'ab'",
        "client 1 received: b'AB'",
        "client 2 sent: b'c'",
        "client 2 received: b'C'",
    ]


@pytest.mark.parametrize(
    ("state", "code", "key", "wording"),
    [
        ("", None, "hangs up on a client without a reason", "drops or rejects a connection"),
        (SLEEPS, None, "sleeps over a request", "goes idle without replying"),
        (HANGS, None, "hangs", "hangs"),
        ("", 3, "died with exit code 3", "died with exit code 3"),
    ],
)
def test_the_key_of_a_lost_server_is_independent_of_its_wording(
    state: str, code: int | None, key: str, wording: str
) -> None:
    violation = loss(state, code, "")
    assert isinstance(violation, Violation)
    assert violation.oracle == f"wire: the server {key}"
    assert violation.summary.startswith(f"wire: the server {wording}")
