"""Writes the script with which PyMySQL plays a dialog."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.mysql.checks import rules, scan
from fuzzfarm.targets.mysql.checks.answers import ANYTHING, MALFORMED, Part
from fuzzfarm.targets.mysql.checks.roundtrip import WrongAnswer
from fuzzfarm.targets.mysql.checks.servers.replaying import ReplayingServer
from fuzzfarm.targets.mysql.explaining import sources
from fuzzfarm.targets.mysql.explaining.clients import connections
from fuzzfarm.targets.mysql.explaining.clients.connections import CONNECT, OWN_ERRORS, Recorder
from fuzzfarm.targets.mysql.inputs.dialog import Dialog, Options
from fuzzfarm.targets.mysql.inputs.framing import PING, QUERY, Packet
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.mysql.subjects.clients import known
from fuzzfarm.targets.mysql.subjects.pymysql import connection_options
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import (
    Answers,
    Returns,
    SmallPeak,
    Source,
)
from fuzzfarm.targets.toolkit.same_failure import can_repeat, error_of
from fuzzfarm.targets.toolkit.scripts import Script, Setting, block
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket

_CURSORS: Final = {"stream": "SSCursor", "early": "SSCursor", "dictionary": "DictCursor"}
_PARTS: Final = {
    Part.NAMES: "tuple(column[0] for column in cursor.description)",
    Part.TYPES: "tuple(column[1] for column in cursor.description)",
    Part.AFFECTED: "cursor.rowcount",
    Part.INSERT_ID: "cursor.lastrowid",
    Part.WARNINGS: "cursor.warning_count",
}
"""The expression for each part of an answer, except for its rows."""


class _Turn(NamedTuple):
    """The statements that obtain one result."""

    statements: Sequence[str]
    is_error: bool = False
    """Whether the server reports an error instead."""


def written(
    dialog: Dialog, subject: Implementation, error: BaseException
) -> tuple[str, Script | None]:
    """Return the right outcome in words, and the script, unless the failure has no short form."""
    violation = error if isinstance(error, Violation) else None
    if dialog.options.debug or (
        violation is not None and violation.rule in (rules.COMMANDS.name, "")
    ):
        return "", None
    setting, turns = _prepared(dialog, reconnects=can_repeat(error))
    if violation is not None and isinstance(violation.facts, WrongAnswer):
        return _for_answer(setting, turns, violation.facts, dialog.options)
    calls = [*_tolerating_errors(setting, turns)]
    joined = "\n".join(calls)
    if violation is not None and isinstance(owed := violation.owed, SmallPeak):
        return f"at most {owed.most_bytes:,} bytes of memory", writing.script(setting, joined, owed)
    if not can_repeat(error):
        answers = Answers(error, may_reject=True)
        return "an answer or an error", writing.script(setting, joined, answers)
    calls = _until_error(setting, calls)
    expected = subject.expect(dialog) if subject.expect is not None else None
    if not calls:
        return "", None
    is_valid = expected is not None and expected.settled
    script = writing.script(setting, "\n".join(calls), Answers(may_reject=not is_valid), calls)
    if is_valid:
        return "no exception, because the packets are valid", script
    return f"an answer, or a {OWN_ERRORS}", script


def _prepared(dialog: Dialog, *, reconnects: bool) -> tuple[Setting, list[_Turn]]:
    """Return the setting with the server's bytes, and the turns that read them."""
    options = dialog.options
    usual = connection_options(Options())
    given = {
        key: value for key, value in connection_options(options).items() if usual.get(key) != value
    }
    server = ReplayingServer(dialog)
    recorder = Recorder(server)
    has_login = options.own_start or options.numbered or not dialog.packets
    if has_login:
        is_connected = reconnects and _logs_in(recorder, options)
    else:
        server.wanted()
        server.received(bytes(Packet(1, PING)))  # any packet counts as the login
        server.wanted()
        is_connected = True
    server.begin()
    replies = server.replies if is_connected else ()
    for _ in replies:
        recorder.received(bytes(Packet(0, bytes([QUERY]))))
        recorder.wanted()
    turns = [turn for reply in replies for turn in _turns(reply, options)]
    if has_login:
        setting = connections.before_login(
            recorder.replies, {"password": usual["password"], **given}
        )
        first, *later = turns or [_Turn([])]
        turns = [_Turn([CONNECT, *first.statements], first.is_error), *later]
    else:
        setting = connections.after_login(recorder.replies, given)
    if replies and options.command != "ping":
        kind = ""
        if options.command in _CURSORS:
            kind = f"pymysql.cursors.{_CURSORS[options.command]}"
        setting = setting.extended((), [f"cursor = connection.cursor({kind})"])
    return setting, turns


def _logs_in(recorder: Recorder, options: Options) -> bool:
    from pymysql.connections import Connection

    with contextlib.suppress(Exception):  # that is the failure to explain
        connection = Connection(**known(Connection.__init__, connection_options(options)))
        connection.connect(MemorySocket(recorder))
        return True
    return False


def _turns(reply: scan.Reply, options: Options) -> Iterator[_Turn]:
    if options.command == "ping":
        is_error = any(isinstance(result, scan.Failed) for result in reply.results)
        yield _Turn(["connection.ping(reconnect=False)"], is_error)
        return
    fetch = _rows(options)
    start = 'cursor.execute("SELECT a FROM t")'
    if not reply.complete:
        yield _Turn([start, fetch, f"while cursor.nextset():\n    {fetch}"])
    results = reply.results
    if options.command == "early":  # the application abandons the first result
        results = results[:1]
    for result in results:
        is_table = isinstance(result, scan.Table)
        failed = result.failed if isinstance(result, scan.Table) else result
        yield _Turn([start, fetch] if is_table else [start], isinstance(failed, scan.Failed))
        start = "cursor.nextset()"


def _rows(options: Options) -> str:
    """Return the expression that fetches the rows of a result as a list of tuples."""
    return {
        "early": "list(cursor.fetchmany(1))",
        "dictionary": "[tuple(row.values()) for row in cursor.fetchall()]",
        "fetch-some": "[*filter(None, [cursor.fetchone()]), *cursor.fetchmany(2), *cursor]",
    }.get(options.command, "list(cursor.fetchall())")


def _tolerating_errors(setting: Setting, turns: Sequence[_Turn]) -> Iterator[str]:
    for turn in turns:
        if turn.is_error:
            yield writing.unless_rejected(setting, *turn.statements)
        else:
            yield from turn.statements


def _until_error(setting: Setting, calls: list[str]) -> list[str]:
    """Return the calls up to the one that raises an exception, or none if all succeed."""
    namespace: dict[str, object] = {"contextlib": contextlib}
    exec("\n".join([*setting.imports, *setting.statements]), namespace)
    for index, call in enumerate(calls):
        if error_of(exec, call, namespace):
            return calls[: index + 1]
    return []


def _for_answer(
    setting: Setting, turns: Sequence[_Turn], wrong: WrongAnswer, options: Options
) -> tuple[str, Script]:
    setting = setting.extended((), _tolerating_errors(setting, turns[: wrong.position]))
    last = turns[wrong.position].statements
    wanted = wrong.wanted
    if wanted.code is not None:
        is_text = wrong.part is Part.TEXT
        source = _source(wanted.text if is_text else wanted.code)
        test = [block("try:", *last), f"except {OWN_ERRORS} as error:"]
        test += [f"    assert error.args[{1 if is_text else 0}] == {source}", "else:"]
        test += ['    pytest.fail("no error is raised")']
        shown = _until_error(setting, [*last]) or last
        part = "text" if is_text else "code"
        return f"the server's error with the {part} {source}", setting.script(shown, test)
    call = _PARTS.get(wrong.part, _rows(options))
    value: Any = wrong.part.of(wanted)
    if wrong.part not in _PARTS:
        last = [statement for statement in last if statement != call]
        value = [*(value or ())]
    source = _source(value)
    return source, writing.script(setting.extended((), last), call, Returns((Source(source),)))


def _source(value: object) -> str:
    """Return the expression for an expected value, of which parts may be open."""
    if value is ANYTHING or value is MALFORMED:
        return "mock.ANY"
    if isinstance(value, list):
        return f"[{', '.join(map(_source, value))}]"
    if isinstance(value, tuple):
        return sources.of_tuple([*map(_source, value)])
    if isinstance(value, bytes):
        return sources.of_bytes(value)
    return literal(value)
