"""Decides whether one input fails alike on the base and in the working tree.

The source location is ignored, because a change may move or rewrite the failing statement.
"""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.harness.failures import fingerprint
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.unnamed import is_unnamed

_OF_LIMIT: Final = re.compile(r"(?i)hang|memory|recursion|stack.overflow")
"""The kinds and types of failures whose messages depend on where a limit was reached."""
_OF_NAMES: Final = ("NameError", "UnboundLocalError", "AttributeError", "TypeError")
"""The errors whose messages quote names from the code, which a change may rename."""
_OF_PROCESS: Final = re.compile(r"0x[0-9a-f]+|(?:/[\w.-]+){2,}|<[^<>]*>|[\w.<>]+\(\)")
_NAME: Final = re.compile(r"(?<![\w.])[^\W\d]\w*")


def is_alike(now: Failure, before: Failure, own: tuple[str, ...]) -> bool:
    """Return whether two failures of one input are the same error."""
    new, old = (fingerprint.parts(failure, own) for failure in (now, before))
    if (new.kind, new.type) != (old.kind, old.type) or is_unnamed(now):
        return False
    if _OF_LIMIT.search(f"{new.kind} {new.type}"):
        return True
    if now.kind == "oracle":
        return now.about == before.about
    if _message(now) == _message(before):
        return True
    statements = [_statement(failure, own) for failure in (now, before)]
    if now.tool or new.type in _OF_NAMES:
        statements = [_NAME.sub("_", statement) for statement in statements]
    return statements[0] == statements[1] != ""


def _message(failure: Failure) -> str:
    """Return the first line of the message, without addresses, paths and names of functions."""
    return _OF_PROCESS.sub("", failure.message.partition("\n")[0])


def _statement(failure: Failure, own: tuple[str, ...]) -> str:
    frame = failure.culprit or fingerprint.where(failure, own)
    return (frame.statement or frame.source) if frame else ""
