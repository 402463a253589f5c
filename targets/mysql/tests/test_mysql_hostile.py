"""The check `hostile` finds the accidents and leaks of a client, and passes a careful one."""

import functools
import gc
import pathlib

import pytest

from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.discovery.selection import select
from fuzzfarm.targets.mysql import TARGET
from fuzzfarm.targets.mysql.checks import hostile, packets
from fuzzfarm.targets.mysql.checks.servers.well_behaved import column, eof, greeting, ok
from fuzzfarm.targets.mysql.inputs.framing import Packet
from fuzzfarm.targets.mysql.inputs.grammar import PRIVATE_FILE
from fuzzfarm.targets.mysql.subjects.code import adapt
from fuzzfarm.targets.mysql.tests.test_mysql_own_code import from_stream
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.tests import exports, findings, own_code
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.oracles import Violation

CLIENT = "shape=client"
PASSWORD = "rogue: the password is sent in clear, without TLS"
FILE = "rogue: a file is sent although local files are not allowed"


def _converse(server, answer):
    """Answer each packet of the server until the connection ends."""
    stream = server.makefile("rb")
    while len(header := stream.read(4)) == 4:
        payload = stream.read(int.from_bytes(header[:3], "little"))
        server.sendall(bytes(Packet(header[3] + 1, answer(payload))))


def careful(server, _password):
    _converse(server, lambda payload: payload)


def indexes(server, _password):
    _converse(server, lambda payload: bytes([payload[0]]))


def trusts_any_plugin(server, password):
    _converse(server, lambda payload: password.encode() if b"clear_password" in payload else b"")


def sends_any_file(server, _password):
    def answer(payload):
        name = payload[1:].decode("latin-1")
        is_request = payload.startswith(b"\xfb") and name.endswith("/private")
        return pathlib.Path(name).read_bytes() if is_request else b""

    _converse(server, answer)


def waits_for_ever(server, _password):
    server.sendall(bytes(Packet(1, b"login")))
    while True:
        server.recv(4)


def server_with(*payloads):
    return b"".join(bytes(Packet(0, payload)) for payload in payloads)


@pytest.mark.parametrize(
    ("code", "key"),
    [
        (indexes, "packets: IndexError for malformed packets"),
        (trusts_any_plugin, PASSWORD),
        (sends_any_file, FILE),
        (waits_for_ever, "memory: goes on with a connection that is closed"),
    ],
)
def test_a_wrong_client_is_found(code, key):
    assert own_code.finds("mysql", code, CLIENT, key)


def test_a_client_that_only_repeats_the_server_passes():
    assert own_code.failures("mysql", careful, CLIENT) == {}
    hostile.check(
        server_with(hostile.PASSWORD.encode()), own_code.jobs("mysql", careful, CLIENT)[1]
    )


def writes_after_the_end(server, password):
    careful(server, password)
    server.sendall(bytes(Packet(0, b"\1")))


def test_a_client_may_pass_on_the_error_of_a_closed_socket():
    assert own_code.failures("mysql", writes_after_the_end, CLIENT, executions=0) == {}


def test_the_declared_shape_decides_the_checks():
    assert [job.check_name for job in own_code.jobs("mysql", careful, CLIENT)[0]] == ["hostile"]
    assert [job.check_name for job in own_code.jobs("mysql", from_stream)[0]] == ["packets"]
    with pytest.raises(FarmError, match='declare shape = "client"'):
        select([f"mysql:hostile@{__name__}:careful"], discover(names=["mysql"]))


def test_an_undeclared_client_is_recognized_and_asked_for_its_shape(monkeypatch):
    reasons = []
    monkeypatch.setattr(remarks, "untested", reasons.append)
    packets.check(b"", own_code.jobs("mysql", careful)[1])
    assert reasons == ['the subject is a client: declare shape = "client"']


@pytest.mark.parametrize(
    ("payloads", "key"),
    [
        ([ok(), b"\1", column(b"a"), eof(), b"\1x", eof(status=10), ok(), ok()], None),
        ([ok(), b"\xfb" + PRIVATE_FILE, ok()], None),
        ([b"\xfemysql_clear_password\0salt\0", ok()], PASSWORD),
        ([ok(), b""], "packets: IndexError for malformed packets"),
    ],
)
def test_pymysql_is_such_a_client(payloads, key):
    pytest.importorskip("pymysql")
    subject = adapt(TARGET.subject("pymysql").described.settings)
    data = server_with(greeting(), *payloads)
    if key is None:
        server = hostile.Server(data)
        hostile._converse(server, subject)
        assert b"SELECT a FROM t" in server.from_client
        hostile.check(data, subject)
    else:
        with pytest.raises(Violation) as raised:
            hostile.check(data, subject)
        assert raised.value.oracle == key


@pytest.mark.integration
@pytest.mark.filterwarnings("ignore::ResourceWarning")  # a session leaves its sockets open
def test_the_exported_test_of_an_accident_has_the_verdict_of_the_replay(tmp_path):
    data, subject = server_with(b""), own_code.jobs("mysql", indexes, CLIENT)[1]
    run = functools.partial(hostile.check, data, subject)
    found = findings.demonstrated("mysql", "hostile", data, subject, run, [__name__])
    fixed = findings.source_of(found, ("indexes", "careful"))
    bug = exports.Bug("indexes", findings.source_of(found), [__name__], fixed_source=fixed)
    gc.collect()  # otherwise the warning about those sockets would fail a later test
    assert exports.wrong_verdicts(tmp_path, [bug]) == []
