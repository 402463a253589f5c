"""Explains the failures of a client."""

from __future__ import annotations

import dataclasses

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.mysql.checks import rules
from fuzzfarm.targets.mysql.checks.hostile import PASSWORD, Server
from fuzzfarm.targets.mysql.subjects.shapes import Client
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Answers, Source
from fuzzfarm.targets.toolkit.scripts import block


def assess(failed: FailedCase) -> Assessment:
    """Classify the input. The protocol allows a server to ask for a password or a file."""
    is_leak = failed.violation is not None and failed.violation.rule == rules.SECRETS.name
    return Assessment(InputClass.VALID if is_leak else InputClass.MALFORMED)


def explain(failed: FailedCase, shape: Client) -> Explanation:
    """Return the call for an exception or a hang, on a socket that has the server's bytes."""
    writer = CallWriter(shape.code, failed.calls)
    function = writer.spelling.function
    owed = failed.owed if failed.violation else Answers(failed.error, may_reject=True)
    if owed is None or not isinstance(failed.attempt, Server):
        return Explanation(function=function)
    connecting = "client, server = socket.socketpair()"
    sending = (
        f"server.sendall({literal(bytes(failed.attempt.sent))})",
        "server.shutdown(socket.SHUT_WR)",
    )
    setting = writer.spelling.setting(statements=(connecting, *sending))
    call = writer.of_code(Source("client"), PASSWORD)
    # A project may count the warning about an unclosed socket as a failure of the test.
    test = [
        connecting,
        block("with client, server:", *sending, *writing.check(setting, call, owed)),
    ]
    script = dataclasses.replace(writing.script(setting, call, owed), test=test)
    return Explanation(function=function, expected=owed.words, script=script)
