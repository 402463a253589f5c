"""A finding of `resp` shows the bytes that the subject received, and both values."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from fuzzfarm.targets.resp.checks import chunks, roundtrip
from fuzzfarm.targets.resp.interface import Implementation, incremental
from fuzzfarm.targets.resp.subjects.redis_py import replies
from fuzzfarm.targets.resp.subjects.redis_py.clients import Clients, Way
from fuzzfarm.targets.resp.tests import faulty_resp
from fuzzfarm.targets.toolkit import notes
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.fixture
def noted() -> Iterator[list[str]]:
    lines: list[str] = []
    notes.record_with(lines.append)
    yield lines
    notes.record_with(None)


def with_callback(broken: Way, callback: Any) -> Clients:
    """Return clients in which the configuration `broken` uses `callback` for GET responses."""
    pytest.importorskip("redis", minversion="5")

    class Altered(Clients):
        def _client(self, way: Way) -> Any:
            client = super()._client(way)
            if way == broken:
                client.set_response_callback("GET", callback)
            return client

    return Altered()


def test_replies_shows_the_call_both_replies_and_both_values(noted: list[str]) -> None:
    with pytest.raises(Violation) as caught:
        replies.check(b"GET\n", with_callback(Way(None), lambda reply, **_: reply.decode()))
    assert noted == [
        "command: client.get('k')",
        r"reply received by Redis(protocol=2): b'$0\r\n\r\n'",
        r"reply received by Redis(): b'$0\r\n\r\n'",
    ]
    assert str(caught.value).splitlines() == [
        "replies: GET: the default client returns a different value than protocol=2: "
        "value is '', not b''",
        "  expected: b''",
        "  actual:   ''",
    ]
    assert caught.value.oracle == "replies: GET: the default has another value than RESP2"


def test_replies_shows_the_reply_on_which_a_client_raises(noted: list[str]) -> None:
    with pytest.raises(ValueError, match="invalid literal"):
        replies.check(b"GET\n", with_callback(Way(3), lambda reply, **_: int(reply)))
    assert noted[1:] == [r"reply received by Redis(protocol=3): b'$0\r\n\r\n'"]


def test_chunks_shows_the_chunks(noted: list[str]) -> None:
    with pytest.raises(Violation, match="splitting a valid stream changes the parsed frames"):
        chunks.check(b"*1\r\n+\r\n", Implementation("bad", incremental(faulty_resp.Forgetting)))
    assert noted == [
        r"sent to bad, split after every byte: [b'*', b'1', b'\r', b'\n', b'+', b'\r', b'\n']"
    ]


def test_roundtrip_shows_the_generated_stream(noted: list[str]) -> None:
    with pytest.raises(Violation, match=r"expected: .*-1\)\]\n  actual: .* 1\)\]"):
        roundtrip.check(b"\x04\x7f", Implementation("bad", incremental(faulty_resp.Unsigned)))
    assert noted == [r"sent to bad: b':-1\r\n'"]
