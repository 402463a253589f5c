"""A finding of `path` shows what was sent and received, and keeps its crash key."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from fuzzfarm.targets.path.checks import contain
from fuzzfarm.targets.path.checks.response import Answer
from fuzzfarm.targets.path.inputs.site import MARKERS, make
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.toolkit import notes
from fuzzfarm.targets.toolkit.oracles import Violation


@pytest.fixture
def noted() -> Iterator[list[str]]:
    """Record notes as a replay does."""
    lines: list[str] = []
    notes.record_with(lines.append)
    yield lines
    notes.record_with(None)


def test_contain_shows_the_request_and_the_response(noted: list[str]) -> None:
    """The request appears as it is on the wire."""
    leak = Answer(200, ((b"content-length", b"160"),), MARKERS["secret.txt"] * 40)
    with pytest.raises(Violation) as raised:
        contain.check(b"/../secret.txt", FileServer("leaky", lambda _: leak, make()))
    assert noted == [
        r"sent: b'GET /../secret.txt HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n'",
        "response: 'status 200; content-length: 160; 160 bytes of body'",
    ]
    assert raised.value.oracle == "contain: shows a file beside the root, by its path"
    assert raised.value.summary == "contain: leaks a file beside the root, by its path"


def test_an_outline_has_no_cookie_and_no_body() -> None:
    """A crash report must not repeat secrets from a user's server."""
    answer = Answer(200, ((b"set-cookie", b"session=1"), (b"etag", b'"a"')), b"private")
    assert answer.outline() == 'status 200; etag: "a"; 7 bytes of body'
