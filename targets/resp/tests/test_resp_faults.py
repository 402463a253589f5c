"""Each injected bug of the RESP reference is detected on a small input that otherwise passes."""

from __future__ import annotations

import re
from collections.abc import Callable

import pytest

from fuzzfarm.targets.resp import TARGET
from fuzzfarm.targets.resp.checks import chunks, parse, roundtrip, serve
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.resp.subjects import baselines
from fuzzfarm.targets.resp.tests import adapters as subjects
from fuzzfarm.targets.toolkit import faults, resource
from fuzzfarm.targets.toolkit.oracles import Violation

Check = Callable[[bytes, Implementation], None]

SHOWN: dict[str, tuple[Check, bytes]] = {
    "claimed-capacity": (parse.check, b"*1000000\r\n"),
    "deeper": (parse.check, b"*1\r\n" * 33 + b"+OK\r\n"),
    "recopy": (parse.check, b"*2\r\n+\r\n+\r\n"),
    "torn-line-end": (chunks.check, b"$3\r\nabc\r\n"),
    "one-null": (parse.check, b"$-5\r\n"),
    "echo": (parse.check, b":\n\r\n"),
    "one-more": (parse.check, b"*1048577\r\n"),
    "strict-trailer": (parse.check, b"$3\r\nabcXX"),
    "wide-integers": (parse.check, b":9223372036854775808\r\n"),
    "strict-text": (parse.check, b"+\xff\r\n"),
    "late-frame": (chunks.check, b"+\r\n"),
    "lost-sign": (baselines.check, b":-5\r\n"),
}
AFTER_ERROR = b"\x00a b28"
"""An input whose message sequence continues after an error reply."""


@pytest.fixture(autouse=True)
def _measure_always(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(resource, "every", 1)


def test_every_injected_bug_has_a_test_input() -> None:
    assert SHOWN.keys() == TARGET.faults.keys()


@pytest.mark.integration
@pytest.mark.parametrize("name", SHOWN)
def test_an_input_fails_only_with_its_injected_bug(name: str) -> None:
    check, data = SHOWN[name]
    check(data, subjects.reference())
    with faults.planted(name), pytest.raises((Violation, UnicodeDecodeError)):
        check(data, subjects.reference())


@pytest.mark.parametrize("serving", [subjects.reference, subjects.fakeredis])
@pytest.mark.parametrize(
    "data",
    [b"", b"*1\r\n$4\r\nPING\r\n", b"!\r\n", b"\x05k \r\n\t v ", b"*0\r\n", b"*1\r\n" * 10_000],
)
def test_servers_answer_each_command_once(
    data: bytes, serving: Callable[[], Implementation]
) -> None:
    """This covers whitespace, line endings, and a server that closes before reading everything."""
    serve.check(data, serving())


def test_an_error_does_not_close_the_connection() -> None:
    serve.check(AFTER_ERROR, subjects.reference())


@pytest.mark.parametrize(
    ("replies", "message"),
    [
        (lambda out: out[:-1], "cut short"),
        (lambda out: out.replace(b"+PONG\r\n", b""), "fewer replies to proper commands"),
        (lambda out: out if b"+OK" in out else out.replace(b"+PONG\r\n", b""), "after an error"),
        (lambda out: out + b"+OK\r\n", "more replies"),
        (lambda out: out.replace(b"a b", b"a  b"), "malformed"),
        (lambda out: out.replace(b"a b", b"ab."), "ECHO is wrong"),
        (lambda out: out.replace(b"$-1", b"+"), "GET is wrong"),
    ],
)
def test_a_server_with_wrong_replies_is_detected(
    replies: Callable[[bytes], bytes], message: str
) -> None:
    """The replies are truncated, missing, surplus, malformed or have the wrong value."""
    good = subjects.reference()
    assert good.serve is not None
    honest = good.serve
    bad = Implementation("bad", good.read, serve=lambda data: replies(honest(data)))
    with pytest.raises(Violation) as caught:
        serve.check(AFTER_ERROR, bad)
    assert re.search(message, caught.value.oracle)


@pytest.mark.parametrize("name", [b"a\n", b"\xff\r"])
def test_the_name_of_an_unknown_command_is_not_in_the_crash_key(name: bytes) -> None:
    good = subjects.reference()

    def serve_anything(data: bytes) -> bytes:
        assert good.serve is not None
        replies = good.serve(data)
        return b"+OK\r\n" if replies.startswith(b"-") else replies

    with pytest.raises(Violation) as caught:
        serve.check(b"\x00" + name, Implementation("bad", good.read, serve=serve_anything))
    assert caught.value.oracle == "serve: the reply to an unknown command is wrong"


def test_an_error_that_echoes_a_line_ending_is_detected() -> None:
    """A command name that contains a reply must not inject that reply."""
    good = subjects.reference()

    def serve_raw(data: bytes) -> bytes:
        assert good.serve is not None
        return good.serve(data).replace(rb"\x0d\x0a", b"\r\n")

    data = b"\x00a\r\n+OK\r\n"
    serve.check(data, good)
    with pytest.raises(Violation, match="a reply to an unknown command is malformed"):
        serve.check(data, Implementation("bad", good.read, serve=serve_raw))


def test_an_injected_bug_is_removed_after_its_context() -> None:
    with faults.planted("lost-sign"):
        pass
    roundtrip.check(b"4", subjects.reference())
