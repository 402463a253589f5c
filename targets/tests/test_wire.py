"""Dialogs as text, and those that boofuzz makes of a graph."""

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
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.wire.dialogs import Message, read, write
from fuzzfarm.targets.toolkit.wire.server import Server
from fuzzfarm.targets.toolkit.wire.source import Source
from fuzzfarm.targets.toolkit.world.hang_detection import LOOK_S, Patience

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


def test_a_graph_becomes_dialogs(graphs: None, tmp_path: pathlib.Path) -> None:
    """Dialogs depend on the seed alone, and hold what boofuzz sends, whole or in pieces."""
    dialogs = [read(data) for data in first("lines")]
    assert [read(data) for data in first("lines")] == dialogs
    assert [read(data) for data in first("lines", seed=2)] != dialogs
    sent = [b"".join(one.data for one in dialog) for dialog in dialogs]
    assert len(set(sent)) > 100
    assert max(map(len, sent)) <= 8 * 1000
    assert any(one.connection == 2 for dialog in dialogs for one in dialog)
    assert any(one.direction == "close" for dialog in dialogs for one in dialog)
    assert any(dialog[-1].data == b"bye\n" for dialog in dialogs)
    assert "callbacks of the graph left out" in remarks.told()
    assert [path.name for path in tmp_path.iterdir() if path.suffix != ".py"] in (
        [],
        ["__pycache__"],
    )


def test_a_circle_ends(graphs: None) -> None:
    assert len(first("circle")) == 200


@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("raises", "raises ValueError: no graph"),
        ("empty", "has no request at its root"),
        ("fixed", "has no value that may change"),
        ("odd", "cannot be written down: OSError: no bytes"),
        ("gone", "has no 'gone'"),
    ],
)
def test_a_graph_that_cannot_be_used_is_told(graphs: None, name: str, said: str) -> None:
    with pytest.raises(FarmError, match=said):
        first(name)


def test_the_end_of_boofuzz_is_told(graphs: None) -> None:
    source = Source("graphs_of_tests:lines", 1, 1000)
    dialogs = iter(source)
    next(dialogs)
    os.kill(source.pid, signal.SIGKILL)
    with pytest.raises(FarmError, match="ended with exit code -9"):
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
        *(b"{", b"[]", b'{"send": 1}', b'{"send": "\\u0100"}', b'{"say": ""}', b"{}"),
        *(b"[" * 5000, b"\xff", b'{"send": "", "connection": 0}', b'{"send": "", "receive": ""}'),
        *(b'{"send": "", "connection": true}', b'{"send": "", "connection": 17}'),
    ],
)
def test_a_line_that_is_no_message_is_named(line: bytes) -> None:
    with pytest.raises(ValueError, match="line 2 is no message"):
        read(b'{"send": ""}\n' + line + b"\n")


@pytest.mark.parametrize(
    ("code", "said"), [("while True: pass", "hangs"), ("input()", "sleeps over a request")]
)
def test_a_process_that_does_not_answer_is_told_from_a_slow_one(code: str, said: str) -> None:
    """By what it does, not by the time that it takes."""
    with subprocess.Popen([sys.executable, "-c", code], stdin=subprocess.PIPE) as process:
        patience = Patience(process.pid)
        looks = [""]
        while not looks[-1]:
            threading.Event().wait(LOOK_S)
            looks.append(patience.look())
        process.kill()
    assert looks[-1] == said
    assert len(looks) > 4


def test_a_server_that_does_not_start_is_told() -> None:
    """The first time; later the machine may only be busy, and the next dialog tries again."""
    codes = [LISTENS]
    server = Server(lambda port: [sys.executable, "-c", codes[-1], str(port)])
    (client,) = server.play(b'{"send": ""}')
    assert client.received == b""
    server.stop()
    codes.append("raise SystemExit('no room')")
    assert server.play(b'{"send": ""}') == []
    assert "servers did not start again in time" in remarks.told()
    with pytest.raises(MissingError, match="the server does not start: no room"):
        Server(lambda port: [sys.executable, "-c", codes[-1], str(port)]).play(b"")
