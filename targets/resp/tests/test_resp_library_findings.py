"""A finding of a shipped library is a few calls, with the value that the specification gives."""

import asyncio
import sys
import types

import pytest

from fuzzfarm.targets.resp import TARGET
from fuzzfarm.targets.resp.checks import rules
from fuzzfarm.targets.resp.explaining.explainer import EXPLAINER
from fuzzfarm.targets.resp.subjects.redis_py import replies
from fuzzfarm.targets.resp.subjects.redis_py.clients import Clients, Way
from fuzzfarm.targets.resp.tests import own_resp3
from fuzzfarm.targets.tests import findings, library_sessions
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.explanations import FailedCase, InputClass
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.references import load
from fuzzfarm.targets.toolkit.rules import Severity

redis = pytest.importorskip("redis")
pytest.importorskip("hiredis")
pytestmark = pytest.mark.integration
REPEATED_KEY = b"+OK\r\n*2\r\n:1\r\n%3\r\n+a\r\n$2\r\nxy\r\n+b\r\n:7\r\n+a\r\n:7\r\n"


@pytest.fixture(autouse=True)
def _measure_nothing(monkeypatch):
    monkeypatch.setattr(resource, "every", resource.NEVER)


def finding(selection, data):
    name, _, subject_name = selection.partition("@")
    check, subject = load(TARGET.checks[name].check), load(TARGET.subjects[subject_name].adapter)()
    found = findings.demonstrated("resp", name, data, subject, lambda: check(data, subject), [])
    assert found.test is None or len(findings.source_of(found).splitlines()) <= 31
    if found.session:
        library_sessions.require_short_start(found)
    return found


class CorrectReader:
    """A stand-in for `hiredis.Reader` that reads all of RESP3."""

    def __init__(self, **options):
        self._data, self._nothing = b"", options.get("notEnoughData", False)

    def feed(self, chunk):
        self._data += chunk

    def gets(self):
        try:
            value, used = own_resp3.native(self._data)
        except own_resp3.Incomplete:
            return self._nothing
        self._data = self._data[used:]
        return value


@pytest.mark.parametrize(
    ("selection", "data", "need"),
    [
        ("differential@hiredis", REPEATED_KEY, "a repeated key"),
        ("differential@hiredis", b"|0\r\n", "an attribute"),
        ("differential@hiredis", b"|1\r\n+a\r\n:1\r\n:2\r\n", "an attribute"),
        ("differential@hiredis", b"*2\r\n|1\r\n+a\r\n:2\r\n:3\r\n", "an attribute"),
        ("differential@hiredis", b"!", "a bulk error"),
        ("roundtrip@hiredis", b"_", "a bulk error"),
        ("differential@hiredis", b"(+1\r\n", "a big number with a plus sign"),
    ],
)
def test_each_bug_of_hiredis_is_one_group(selection, data, need, monkeypatch, request):
    found = finding(selection, data)

    assert (found.rule, found.needs, found.input_class) == ("values", (need,), InputClass.VALID)
    assert found.is_convincing == (data == REPEATED_KEY)
    monkeypatch.setitem(sys.modules, "hiredis", types.SimpleNamespace(Reader=CorrectReader))
    assert findings.passes(findings.source_of(found), request)


def test_a_corrupted_map_is_three_lines():
    found = finding("differential@hiredis", REPEATED_KEY)

    assert found.test.body.splitlines() == [
        "reader = hiredis.Reader()",
        r'reader.feed(b"%3\r\n+a\r\n:1\r\n+b\r\n:2\r\n+a\r\n:3\r\n")',
        'assert reader.gets() == {b"a": 3, b"b": 2}',
    ]
    assert found.session[-1].outcome == "{b'a': None, b'b': 3}"


@pytest.mark.parametrize(
    ("selection", "data", "need", "outcome"),
    [
        ("differential@redis-py-resp3", b"*1\r\n$-1\r\n", "a null", "[]"),
        ("differential@redis-py-resp3", b"*2\r\n:1\r\n*-1\r\n", "a null", "[[]]"),
        ("chunks@redis-py-async", b"%1\r\n%0\r\n:1\r\n", "an aggregate as a key", "TypeError"),
        ("parse@redis-py-hiredis", b"%1\r\n~0\r\n#f\r\n", "an aggregate as a key", "TypeError"),
        ("parse@redis-py", b"*1\r\n" * 2000, "deep nesting", "RecursionError"),
        ("parse@redis-py", b"-ASK\r\n", "a redirect without its slot and address", "ValueError"),
        ("parse@fakeredis", b"*x\r\n", "a malformed number", "ValueError"),
        ("parse@fakeredis", b"*2\rx\n", "a stray line break", "SimpleError"),
    ],
    ids=lambda value: value[:20] if isinstance(value, bytes) else None,
)
def test_a_session_repeats_the_failure(selection, data, need, outcome):
    found = finding(selection, data)

    assert found.needs == (need,)
    assert found.session[-1].outcome.startswith(outcome)


@pytest.mark.parametrize(
    ("selection", "data"),
    [
        ("differential@redis-py", b"$-5\r\n"),
        ("differential@redis-py-resp3", b"!-1\r\nabc\r\n"),
        ("differential@redis-py", b": 5\r\n"),
        ("chunks@redis-py", b"+a\n\r\n"),
        ("differential@hiredis", b"#\0\r\n"),
    ],
)
def test_a_tolerated_flaw_is_leniency(selection, data):
    found = finding(selection, data)

    assert (found.severity, found.input_class) == (Severity.LENIENCY, InputClass.MALFORMED)
    assert found.expected == "a protocol error"
    assert found.test is not None


@pytest.mark.parametrize("subject", ["redis-py", "redis-py-async"])
def test_the_documented_error_passes_the_test(subject, monkeypatch, request):
    found = finding(f"parse@{subject}", b"-ASK\r\n")

    def reject(*_arguments):
        raise redis.InvalidResponse

    monkeypatch.setattr(redis._parsers.BaseParser, "parse_error", reject)
    assert findings.passes(findings.source_of(found), request)


@pytest.mark.parametrize("subject", ["hiredis", "redis-py-hiredis"])
def test_reserved_memory_is_extreme_input(subject, monkeypatch):
    monkeypatch.setattr(resource, "every", 1)
    found = finding(f"parse@{subject}", b">1000000\r\n")

    assert (found.rule, found.input_class) == (rules.COSTS.name, InputClass.EXTREME)
    assert int(found.session[-1].outcome) > 8_000_000


def test_the_reference_is_only_assessed():
    subject = load(TARGET.subjects["reference"].adapter)()
    failed = FailedCase("parse", b":x\r\n", subject, ValueError())

    assert EXPLAINER.assess(failed).input_class is InputClass.MALFORMED
    assert EXPLAINER.explain(failed) is None


@pytest.mark.parametrize(
    ("way", "is_convincing"),
    [
        ({}, True),
        ({"hiredis": True}, False),
        ({"asynchronous": True}, False),
        ({"pipelined": True}, False),
        ({"decode": True}, False),
    ],
)
def test_each_client_mode_has_calls_that_give_its_value(way, is_convincing, monkeypatch, request):
    ask = Clients.ask

    def damaging(clients, used, call, answers):
        value = ask(clients, used, call, answers)
        return [] if all(getattr(used, name) for name in way) else value

    monkeypatch.setattr(Clients, "ask", damaging)
    monkeypatch.setattr(replies, "CHANGES", (tuple(way),))
    data, clients = b"HKEYS\n\0\0\0\0\2\0\0\0\1", Clients()
    with pytest.raises(Violation) as raised:
        replies.check(data, clients)
    failed = FailedCase("replies", data, clients, raised.value)
    script = EXPLAINER.explain(failed).script
    sources = findings.stages.sources
    test = types.SimpleNamespace(test=sources.test_of(script), session=sources.session_of(script))

    assert EXPLAINER.assess(failed).is_convincing == is_convincing
    assert len(findings.source_of(test).splitlines()) <= 30
    library_sessions.require_short_start(test)
    assert findings.passes(findings.source_of(test), request), "the real client has no such bug"


def test_a_stuck_subscriber_is_shown_until_it_disconnects(monkeypatch, request):
    read_response = redis.Connection.read_response

    def keeping(connection, *arguments, **options):
        return read_response(connection, *arguments, **options | {"disconnect_on_error": False})

    def disconnecting(connection, *arguments, **options):
        return read_response(connection, *arguments, **options | {"disconnect_on_error": True})

    monkeypatch.setattr(redis.Connection, "read_response", keeping)
    try:
        found = finding("pubsub@redis-py", b"?\r\n")
    except AssertionError:
        pytest.skip("this release of redis-py disconnects anyway")

    assert found.session[-1] == found.session[-2]
    monkeypatch.setattr(redis.Connection, "read_response", disconnecting)
    assert findings.passes(findings.source_of(found), request)


@pytest.mark.parametrize("pipelined", [0, 4])
def test_a_stale_reply_is_a_security_bug(pipelined, monkeypatch, request):
    connection = pytest.importorskip("redis.asyncio").Connection

    async def nothing(*_arguments, **_options):
        await asyncio.sleep(0)

    async def keeping(self, *_arguments, **_options):
        return await self._parser.read_response()

    with monkeypatch.context() as patch:
        patch.setattr(connection, "read_response", keeping)
        patch.setattr(connection, "can_read", nothing, raising=False)
        patch.setattr(connection, "can_read_destructive", nothing, raising=False)
        found = finding("cancel@redis-py-asyncio", bytes([0, 1, 0, 0, 3 * pipelined]))

    assert found.severity is Severity.SECURITY
    assert "old" in found.session[-1].outcome
    assert findings.passes(findings.source_of(found), request)


def test_a_server_finding_is_its_request(monkeypatch, request):
    pytest.importorskip("fakeredis")
    from fuzzfarm.targets.resp.subjects.fakeredis import tcp_module

    with monkeypatch.context() as patch:
        patch.setattr(
            tcp_module().TCPFakeRequestHandler, "handle", lambda self: self.request.recv(4096)
        )
        found = finding("serve@fakeredis", b"\1ab")

    assert (found.rule, found.session[-1].outcome) == (rules.ONE_REPLY.name, "b''")
    assert findings.passes(findings.source_of(found), request)


def test_a_hiredis_that_redis_py_cannot_import_is_left_out(monkeypatch):
    assert Clients().can(Way(2, hiredis=True))
    monkeypatch.setattr("redis.utils.HIREDIS_AVAILABLE", False)
    assert not Clients().can(Way(2, hiredis=True))
