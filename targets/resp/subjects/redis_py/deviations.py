"""The known deviations of the parsers of redis-py from the contract."""

from __future__ import annotations

import re
from typing import Final

from fuzzfarm.targets.resp.checks.deviations import (
    REPLACED_KEYS,
    USUAL,
    any_token,
    is_negative,
)
from fuzzfarm.targets.resp.checks.scan import Token, Unit
from fuzzfarm.targets.toolkit.deviations import Exemption

_RAISED = re.compile(
    rb"(LOADING|NOAUTH|WRONGPASS)( .*)?|ERR ("
    rb"max number of clients reached|invalid password|problem with LDAP service"
    rb"|wrong number of arguments for '(auth|AUTH)' command"
    rb"|Client sent AUTH, but no password is set|AUTH <password> called without any password.*)",
    re.DOTALL,
)
_MAINTENANCE: Final = (
    b"MOVING",
    b"MIGRATING",
    b"MIGRATED",
    b"FAILING_OVER",
    b"FAILED_OVER",
    b"SMIGRATING",
    b"SMIGRATED",
)


def _unfinished_bad_kind(unit: Unit) -> bool:
    return unit.refusal.startswith("unexpected type byte") and unit.tokens[-1].line is None


def _raised_error(token: Token) -> bool:
    text = token.payload if token.kind == ord("!") else token.line
    return token.kind in b"-!" and text is not None and bool(_RAISED.fullmatch(text))


RAISED_ERRORS: Final = Exemption(
    "errors of the connection are raised",
    "redis-py's source documents that it raises connection errors instead of returning them",
    any_token(_raised_error),
)
OWN_PUSHES: Final = Exemption(
    "push messages for the client itself",
    "redis-py handles maintenance notices internally and does not return them",
    lambda unit: (
        unit.tokens[0].kind == ord(">")
        and len(unit.tokens) > 1
        and any(
            word in ((unit.tokens[1].payload or b""), unit.tokens[1].line) for word in _MAINTENANCE
        )
    ),
)
OF_RESP2: Final = (
    *USUAL,
    RAISED_ERRORS,
    Exemption(
        "line read before its type",
        "redis-py reads the whole line before it checks the type byte",
        _unfinished_bad_kind,
    ),
)
"""The deviations of the RESP2 parsers."""
OF_RESP3: Final = (
    *OF_RESP2,
    REPLACED_KEYS,
    OWN_PUSHES,
    Exemption(
        "no attributes",
        "a server sends attributes only on request, and redis-py never requests them",
        any_token(lambda token: token.kind == ord("|")),
    ),
    Exemption(
        "push inside another frame",
        "the RESP3 specification allows push frames between replies only",
        any_token(lambda token: token.kind == ord(">") and token.depth > 0),
    ),
)
"""The deviations of the RESP3 parsers."""
SHARED: Final = (
    Exemption(
        "negative lengths, read with and without asyncio",
        "the RESP specification defines only -1, and redis-py does not document other values",
        any_token(lambda token: is_negative(token) and token.line != b"-1"),
    ),
)
"""The frames on which two of these parsers may differ."""
DEFECTS: Final = (
    Exemption(
        "null lengths of RESP2",
        "redis-py's RESP3 parser reads `$-1` and `*-1` as lengths and gets out of sync",
        any_token(is_negative),
    ),
)
"""The known bugs of the RESP3 parsers."""
