"""Message sequences are minimized against a real server that two of thirty messages crash."""

from __future__ import annotations

import contextlib
import random
import socket
import socketserver
import threading
from collections.abc import Iterator

import pytest

from fuzzfarm.harness.tests.farm import LIMIT_S
from fuzzfarm.targets.toolkit.wire.dialogs import Dialog, Message, read, write
from fuzzfarm.triage.minimize.formats.dialogs import Dialogs
from fuzzfarm.triage.tests.reducing import reduce_by


class Handler(socketserver.StreamRequestHandler):
    """A handler of `login NAME` and `quota N`. A negative quota after a login triggers the bug."""

    def handle(self) -> None:
        """Answer every line; the bug closes the connection without an answer."""
        user = b""
        for line in self.rfile:
            words = line.split()
            if words[:1] == [b"login"] and len(words) > 1:
                user = words[1]
            if words[:1] == [b"quota"] and len(words) > 1 and user and words[1][:1] == b"-":
                return
            self.wfile.write(b"ok " + b" ".join(words[:1]) + b"\n")


class Server(socketserver.ThreadingTCPServer):
    """A server on a free loopback port."""

    allow_reuse_address = True
    daemon_threads = True


@pytest.fixture
def address() -> Iterator[tuple[str, int]]:
    """Yield the address of a running server."""
    with Server(("127.0.0.1", 0), Handler) as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        host, port = server.server_address[:2]
        yield str(host), int(port)
        server.shutdown()
        thread.join()


def breaks(dialog: Dialog, address: tuple[str, int]) -> bool:
    """Return whether the server disconnects before it has answered every line."""
    sent = b"".join(one.data for one in dialog if one.direction == "send")
    lines = sent.count(b"\n")
    with socket.create_connection(address, timeout=60) as connection:
        with contextlib.suppress(ConnectionError):
            connection.sendall(sent)
            connection.shutdown(socket.SHUT_WR)
        answers = bytearray()
        with contextlib.suppress(ConnectionError):
            while chunk := connection.recv(65536):
                answers += chunk
    return answers.count(b"\n") < lines


def thirty() -> list[Message]:
    """Return thirty messages with their replies. The 9th and the 24th cause the crash."""
    rng = random.Random(3)
    dialog = []
    for number in range(30):
        text = b"%s %d %s\n" % (
            rng.choice((b"get", b"put", b"list")),
            number,
            bytes(rng.choices(b"abcdef", k=rng.randrange(5, 40))),
        )
        text = {9: b"login somebody with-a-long-name\n", 24: b"quota -12345 gigabytes\n"}.get(
            number, text
        )
        dialog += [Message("send", text), Message("receive", b"ok\n")]
    return dialog


def minimized(dialog: list[Message], address: tuple[str, int]) -> tuple[Dialog, bool]:
    """Return the smallest sequence that crashes the server, and whether minimization finished."""
    form = Dialogs()
    data, complete = reduce_by(
        lambda case: breaks(read(case), address), write(dialog), form.passes(), LIMIT_S, form.order
    )
    return read(data), complete


@pytest.mark.integration
def test_two_messages_of_thirty_are_left(address: tuple[str, int]) -> None:
    """Messages are dropped, the two that matter shortened and merged into one."""
    dialog = thirty()
    assert breaks(tuple(dialog), address)
    result, complete = minimized(dialog, address)
    assert complete
    assert result == (Message("send", b"login 0\nquota -\n"),)


def test_a_dialog_that_breaks_nothing_is_rejected(address: tuple[str, int]) -> None:
    """Such a sequence must not silently be minimized to nothing."""
    with pytest.raises(ValueError, match="does not fail"):
        minimized([Message("send", b"get 1\n")], address)


def test_one_client_does_what_two_did() -> None:
    """Connections are merged if they do not matter, and kept if they do."""
    dialog = [Message("send", b"a", 5), Message("close", b"", 5), Message("send", b"b", 7)]
    form = Dialogs()

    def has_two(case: bytes) -> bool:
        return len({one.connection for one in read(case)}) == 2

    data, _ = reduce_by(has_two, write(dialog), form.passes(), LIMIT_S, form.order)
    assert [one.connection for one in read(data)] == [1, 2]
