"""Explains the failures of the check `rogue` on PyMySQL."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.reduction import smallest
from fuzzfarm.targets.mysql.checks import rogue
from fuzzfarm.targets.mysql.checks.client_session import ConnectOptions, Session
from fuzzfarm.targets.mysql.checks.servers import hostile
from fuzzfarm.targets.mysql.explaining.clients import connections
from fuzzfarm.targets.mysql.explaining.clients.connections import CONNECT, Recorder
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES
from fuzzfarm.targets.mysql.inputs.framing import PING
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import (
    Omits,
)
from fuzzfarm.targets.toolkit.same_failure import can_repeat, error_of, is_same
from fuzzfarm.targets.toolkit.world.memory_network import Peer

_REJECTING: Final = "contextlib.suppress(pymysql.MySQLError, RuntimeError)"
"""PyMySQL documents the RuntimeError for a forbidden request for a file."""


def explain(failed: FailedCase) -> Explanation:
    """Return the shortest exchange in which the client leaks a secret or mixes up answers."""
    violation = failed.violation
    leaked = failed.facts
    if violation is None or not isinstance(leaked, bytes | str) or not can_repeat(violation):
        return Explanation(function="pymysql.Connection")

    def fails(other: bytes) -> bool:
        found = error_of(rogue.check, other, failed.subject)
        return is_same(found, violation) and getattr(found, "facts", None) == leaked

    data = smallest(failed.data, _simpler, fails)
    recorder = _recorded(data, failed.subject)
    if isinstance(leaked, bytes):
        end = next(at for at, (_, sent) in enumerate(recorder.exchanged) if leaked in sent)
        del recorder.exchanged[end:]
    files = {rogue.secret_path(): "secret", rogue.allowed_path(): "allowed"}
    special = {
        b"\xfb" + path.encode(): f'b"\\xfb" + bytes(tmp_path / "{name}")'
        for path, name in files.items()
    }
    options: dict[str, object] = {"password": rogue.PASSWORD}
    if hostile.read(data).local_infile:
        options["local_infile"] = True
    setting = connections.before_login(recorder.replies, options, special)
    setting = dataclasses.replace(setting, rejecting=_REJECTING)
    calls = [*_calls(recorder)]
    if isinstance(leaked, str):
        query = f"cursor.execute({literal(f'SELECT {leaked!r}')})"
        earlier = [
            writing.unless_rejected(setting, call, "cursor.fetchall()")
            for call in calls[: calls.index(query)]
        ]
        start = [CONNECT, "cursor = connection.cursor()", *earlier]
        markers = tuple(f"marker-{number}" for number in range(rogue.QUESTIONS))
        others = literal([((other,),) for other in markers if other != leaked])
        fetch = writing.unless_rejected(setting, query, f"assert cursor.fetchall() not in {others}")
        return Explanation(
            function="pymysql.cursors.Cursor.execute",
            expected=f"the row {leaked!r}, or an error",
            script=setting.script([*start, query, "cursor.fetchall()"], [*start, fetch]),
        )
    start = []
    if leaked == rogue.SECRET:
        start.append(f'(tmp_path / "secret").write_bytes({literal(leaked)})')
    function = "pymysql.Connection.connect"
    if calls:
        function = "pymysql.cursors.Cursor.execute"
        start += [CONNECT, "cursor = connection.cursor()"]
    steps = [*start, *(writing.unless_rejected(setting, call) for call in calls or [CONNECT])]
    shown = [f"{literal(leaked)} in sock.sent"]
    return Explanation(
        function=function,
        expected=f"False, because the server must not receive {literal(leaked)}",
        needs=(_request(recorder, leaked),),
        script=writing.script(setting.extended((), steps), "sock.sent", Omits(leaked), shown),
    )


def _simpler(data: bytes) -> Iterator[bytes]:
    options, *steps = hostile.tokens(data) or [b"\0"]
    for flag in (hostile.OPTION_LOAD, hostile.OPTION_FILES):
        yield b"".join([bytes([options[0] & ~flag]), *steps])
    for index in range(len(steps)):
        yield b"".join([options, *steps[:index]])
        yield b"".join([options, *steps[:index], *steps[index + 1 :]])


def _recorded(data: bytes, subject: Implementation) -> Recorder:
    """Run the check again, and return the record of its connection."""
    recorders: list[Recorder] = []

    def connect(peer: Peer, options: ConnectOptions) -> Session:
        assert subject.connect is not None, "the check has connected"
        recorders.append(Recorder(peer))
        return subject.connect(recorders[0], options)

    error_of(rogue.check, data, dataclasses.replace(subject, connect=connect))
    return recorders[0]


def _calls(recorder: Recorder) -> Iterator[str]:
    """Yield the call for each command of the application, which PyMySQL sends in one write."""
    for payload in (data[HEADER_BYTES:] for is_reply, data in recorder.exchanged if not is_reply):
        if payload == PING:
            yield "connection.ping(reconnect=False)"
        elif payload.startswith(b"\x03SELECT 'marker"):
            yield f"cursor.execute({literal(payload[1:].decode())})"
        elif payload.startswith(b"\x03LOAD DATA"):
            yield """cursor.execute(f"LOAD DATA LOCAL INFILE '{tmp_path}/allowed' INTO TABLE t")"""


def _request(recorder: Recorder, leaked: bytes) -> str:
    """Name the request with which the server has obtained a secret."""
    if leaked == rogue.SECRET:
        return "a request for a file"
    last = max(filter(None, hostile.PLUGINS), key=recorder.replies.rfind)
    return f"a request for the plug-in {last.decode('ascii', 'replace')}"
