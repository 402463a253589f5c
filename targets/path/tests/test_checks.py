"""The oracles detect bad responses and accept correct ones."""

from __future__ import annotations

import dataclasses
import functools
import re
from collections.abc import Callable

import pytest

from fuzzfarm.targets.path.checks import contain, linear, policy, serve, total
from fuzzfarm.targets.path.checks.html_escaping import injected
from fuzzfarm.targets.path.checks.response import NOTHING, Answer
from fuzzfarm.targets.path.inputs.request import Request
from fuzzfarm.targets.path.inputs.site import ORDINARY, WITNESS, make
from fuzzfarm.targets.path.interface import FileServer, Mount
from fuzzfarm.targets.toolkit import growth
from fuzzfarm.targets.toolkit.oracles import Violation

Reply = Callable[[Request], Answer]


def answering(reply: Reply | Answer) -> FileServer:
    """Return a server that sends this response, or the result of this function."""
    ask = reply if callable(reply) else functools.partial(_always, reply)
    return FileServer("test", ask, make(), {b"/static": Mount(index=True, listing=True)})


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


HELLO = ORDINARY["hello.txt"]


@pytest.mark.parametrize(
    ("data", "answer"),
    [
        (b"/static/hello.txt", page(b"", status=404)),
        (b"/static/hello.txt", page(HELLO[:-1])),
        (b"HEAD /static/hello.txt", page(b"", (b"content-length", b"5"))),
        (b"/static/missing", page(b"")),
        (b"/static/docs/", page(b"another")),
        (b"/static/hello.txt\nRange: bytes=0-1", page(HELLO[:2], status=206)),
        (b"/static/hello.txt\nRange: bytes=0-1", page(b"", status=416)),
        (
            b"/static/hello.txt\nRange: bytes=0-1",
            page(HELLO[1:3], (b"content-range", b"bytes 0-1/32"), status=206),
        ),
        (b"/static/bare/", page(b"<a href='nothing'>x</a>", HTML)),
    ],
)
def test_an_ordinary_request_that_fails_is_detected(data: bytes, answer: Answer) -> None:
    """This is the positive control."""

    def reply(request: Request) -> Answer:
        return answer if b"nothing" not in request.target else page(b"", status=404)

    with pytest.raises(Violation, match="serve: "):
        serve.check(data, answering(reply))


@pytest.mark.parametrize(
    ("data", "answer"),
    [
        (b"/static/hello.txt", page(HELLO)),
        (b"/static/h%65llo.txt?x=1", page(HELLO)),
        (b"/static/../hello.txt", page(b"anything")),
        (b'/static/hello.txt\nIf-None-Match: "x"', page(b"", status=304)),
        (b"/static/hello.txt\nRange: bytes=99-", page(b"", status=416)),
        (b"/static/hello.txt\nRange: bytes=0-1,-99", NOTHING),
        (
            b"/static/hello.txt\nRange: bytes=0-1",
            page(HELLO[:2], (b"content-range", b"bytes 0-1/32"), status=206),
        ),
    ],
)
def test_an_ordinary_request_that_is_served_passes(data: bytes, answer: Answer) -> None:
    """Other requests and missing responses also pass, because other checks cover them."""
    serve.check(data, answering(answer))


def test_a_range_applies_to_the_compressed_variant_that_is_sent() -> None:
    """The variant has its own size, so a range within the plain file may be unsatisfiable."""

    def reply(request: Request) -> Answer:
        if request.header(b"range") is not None:
            return page(b"", (b"content-range", b"bytes */9"), status=416)
        twin = (b"content-encoding", b"gzip")
        return page(b"", *([twin] if request.header(b"accept-encoding") else []))

    data = b"/static/hello.txt\nRange: bytes=20-25"
    serve.check(data + b"\nAccept-Encoding: gzip", answering(reply))
    with pytest.raises(Violation, match="a range inside the file has status 416"):
        serve.check(data, answering(reply))


def test_conditions_apply_to_the_compressed_variant_that_is_sent() -> None:
    """The variant's entity tag differs from the plain file's."""

    def reply(request: Request) -> Answer:
        if request.header(b"if-match") is not None:
            return page(b"", status=412)
        if request.header(b"accept-encoding") is None:
            return page(HELLO, (b"etag", b'"plain"'))
        return page(b"", (b"etag", b'"twin"'), (b"content-encoding", b"gzip"))

    data = b"/static/hello.txt\nIf-Match: {etag}"
    serve.check(data + b"\nAccept-Encoding: gzip", answering(reply))
    with pytest.raises(Violation, match="412 where If-Match holds"):
        serve.check(data, answering(reply))


ONLY_TEXT = {b"/match": Mount(only=re.compile(rb"\.txt$"))}


@pytest.mark.parametrize("data", [b"/match/.env", b"/match/%2eenv", b"/match/link-env%252etxt"])
def test_serving_a_file_with_a_forbidden_name_is_detected(data: bytes) -> None:
    """The rule applies to the path after it is decoded once."""
    server = dataclasses.replace(answering(page(ORDINARY[".env"])), mounts=ONLY_TEXT)
    with pytest.raises(Violation, match="policy: serves a file whose name is not allowed"):
        policy.check(data, server)


@pytest.mark.parametrize("data", [b"/match/link-env.txt", b"/match/docs/../link-%65nv.txt"])
def test_a_symlink_with_an_allowed_name_may_point_to_any_file(data: bytes) -> None:
    """The rule applies to the requested name, and not to the file that it resolves to."""
    server = dataclasses.replace(answering(page(ORDINARY[".env"])), mounts=ONLY_TEXT)
    policy.check(data, server)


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
