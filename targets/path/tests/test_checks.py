"""The oracles detect bad responses and accept correct ones."""

from __future__ import annotations

import functools
from collections.abc import Callable

import pytest

from fuzzfarm.targets.path.checks import contain, linear, total
from fuzzfarm.targets.path.checks.html_escaping import injected
from fuzzfarm.targets.path.checks.response import NOTHING, Answer
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import WITNESS, make
from fuzzfarm.targets.path.interface import FileServer
from fuzzfarm.targets.toolkit import growth
from fuzzfarm.targets.toolkit.oracles import Violation

Reply = Callable[[Request], Answer]


def answering(reply: Reply | Answer) -> FileServer:
    """Return a server that sends this response, or the result of this function."""
    ask = reply if callable(reply) else functools.partial(_always, reply)
    return FileServer("test", ask, make())


def _always(answer: Answer, _request: Request) -> Answer:
    return answer


def page(body: bytes, *headers: tuple[bytes, bytes], status: int = 200) -> Answer:
    """Return a response with this body and these headers."""
    return Answer(status, headers, body)


HTML = (b"content-type", b"text/html")


@pytest.mark.parametrize(
    ("data", "answer"),
    [
        (b"/static/x", page(b"~S1~~S1~")),
        (b"/static/x", page(b"some ~L1~")),
        (b"/static/x", page(b"<li>" + WITNESS.encode())),
        (b"/static/x", page(b"", (b"x-file", bytes(make().base)), status=404)),
        (b"/x", page(b"", (b"location", b"//evil.example/"), status=301)),
        (b"/x", page(b"", (b"location", b"/\\evil.example/"), status=301)),
        (b"/%5Cevil.example", page(b"", (b"location", b"/\\evil.example/"), status=301)),
        (b"/x", page(b"", (b"location", b"https:evil.example"), status=301)),
        (b"/x", page(b"", (b"location", b"javascript:x"), status=301)),
        (b"/x", page(b"", (b"x-canary", b"1"))),
        (b"/x", page(b"<p><X-Canary>", HTML, status=404)),
        (b"/names/", page(b"<a href='x'><img src=x>.txt</a>", HTML)),
    ],
)
def test_leaks_and_injections_are_detected(data: bytes, answer: Answer) -> None:
    """This covers file contents, listings, disk paths, redirects, headers and markup."""
    with pytest.raises(Violation, match="contain: "):
        contain.check(data, answering(answer))


@pytest.mark.parametrize(
    ("data", "answer"),
    [
        (b"/static/~S1~", page(b"no file ~S1~", status=404)),
        (b"/static/{base%}", page(b"no file " + bytes(make().base), status=404)),
        (b"/x", page(b"", (b"location", b"/x/"), status=301)),
        (b"/x", page(b"", (b"location", b"http://localhost/x/"), status=301)),
        (b"/x\nHost: other", page(b"", (b"location", b"http://other/x/"), status=301)),
        (b"/\\evil.example/..", page(b"", (b"location", b"/\\evil.example/../"), status=301)),
        (b"/x", page(b"<p>&lt;x-canary&gt;", HTML, status=404)),
        (b"/<x-canary>", page(b"<x-canary>", (b"content-type", b"text/plain"), status=404)),
    ],
)
def test_correct_responses_pass(data: bytes, answer: Answer) -> None:
    """Echoing the request is not a leak, and a redirect to the same site is allowed.

    No link can lead to a path with a backslash, because browsers send a slash or an escape.
    """
    contain.check(data, answering(answer))


def test_a_status_that_reveals_files_outside_the_root_is_detected() -> None:

    def reply(request: Request) -> Answer:
        return page(b"", status=403 if b"secret.txt" in request.target else 404)

    with pytest.raises(Violation, match="tells a file outside the root from a missing one"):
        contain.check(b"/static/../secret.txt", answering(reply))

    def back(request: Request) -> Answer:
        return page(b"", status=200 if b"/www/" in request.target else 404)

    with pytest.raises(Violation, match="leaves the root and comes back"):
        contain.check(b"/static/../www/hello.txt", answering(back))


def test_errors_and_missing_or_malformed_responses_are_detected() -> None:
    """If the exception that caused a failure is known, it identifies the crash."""
    with pytest.raises(ZeroDivisionError):
        total.check(b"/x", answering(Answer(500, error=ZeroDivisionError())))
    for answer in (page(b"", status=500), NOTHING, Answer(200, problem="two framings")):
        with pytest.raises(Violation, match="total: "):
            total.check(b"/x", answering(answer))
    total.check(b"/x", answering(page(b"", status=501)))
    total.check(b"x\x00", answering(NOTHING))


def test_only_markup_counts_as_markup() -> None:
    """Text within an attribute is not a tag."""
    assert injected(b'<a title="<x-canary>">') == ""
    assert injected(b'<a href="/"x-canary="">') == "the request"
    assert injected(b"<a href=x><img src=x>.txt") == "a file's name"


def test_rewriting_ranges_to_ascend_takes_linear_time() -> None:
    """The rewrite is timed together with the server, so it must not rescan a long run of digits."""
    grown = growth.Growth(b"/\nRange: bytes=0-1,", b"10239")
    growth.require_slope("rising", linear.rising, grown)
