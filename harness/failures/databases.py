"""Names a Python error that surfaces inside a database driver by the code that sent the query."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from fuzzfarm.harness.failures.failure import Failure, Frame
from fuzzfarm.harness.failures.statement import raises, shape

MAX_WORDS: Final = 4
"""The number of words of an SQL statement that identify it."""

_DRIVER: Final = re.compile(
    r"(?:sqlalchemy|sqlmodel|sqlite3|aiosqlite|psycopg2?|asyncpg|pg8000|pymysql|MySQLdb|aiomysql"
    r"|asyncmy|mysql\.connector|pyodbc|duckdb|databases|peewee|tortoise|pymongo|bson|django\.db)\b"
)
_ERROR: Final = re.compile(
    r"(?:Database|Integrity|Operational|Programming|Data|Interface|Internal|NotSupported)Error"
)
"""The exception classes of the DB-API."""
_SYNTAX: Final = re.compile(r"(?i)syntax|unrecognized token|unterminated|no such column")
_CONVERSION: Final = ("OverflowError", "UnicodeEncodeError", "ValueError")
"""The errors with which a compiled driver rejects a parameter."""
_SENDING: Final = re.compile(r"\.(?:execute\w*|commit)\(")
_SQL: Final = re.compile(
    r"""["']\s*((?i:select|insert|update|delete|replace|create|alter|drop|with)\s[^"'%{?]*)"""
)
_HELPER: Final = re.compile(
    r"_*(?:(?:db|sql|run|safe)_)?(?:exec(?:ute)?|query|fetch|commit|sql|transaction|session|get_db"
    r"|a?exit)(?:_?(?:one|all|many|db|sql|query|scope))?_*"
)
"""The names of the functions through which an application sends all its queries."""
_CONSTRAINT: Final = re.compile(
    r"""constraint failed: ([\w.]+(?:, [\w.]+)*)|constraint "(\w+)"|for key '([\w.]+)'"""
)


def is_driver(frame: Frame) -> bool:
    """Return whether a call is in a database driver or an object-relational mapper."""
    return not frame.project and _DRIVER.match(frame.module) is not None


def is_malformed_query(error: Failure) -> bool:
    """Return whether a database could not parse a query, which suggests an injection."""
    is_of_database = _ERROR.search(error.type) or _DRIVER.match(error.type)
    return bool(is_of_database and _SYNTAX.search(error.message))


def sender(error: Failure, own: Sequence[Frame]) -> Frame | None:
    """Return the frame among `own` that sent the failing query, or None for any other error."""
    if not own or is_driver(own[-1]) or raises(own[-1].statement):
        return None
    is_last = error.frames[-1] == own[-1]
    is_rejected = is_last and error.type in _CONVERSION and _SENDING.search(own[-1].statement)
    is_raised = _DRIVER.match(error.type) or (is_last and _ERROR.fullmatch(error.type))
    if not (is_rejected or is_raised or is_driver(error.frames[-1])):
        return None
    at = len(own) - 1
    while at and not _SQL.search(own[at].source):
        is_helper = _HELPER.fullmatch(own[at].function.rpartition(".")[2])
        if not is_helper and not _SQL.search(own[at - 1].source):
            break
        at -= 1
    return own[at]


def detail(error: Failure, frame: Frame) -> str:
    """Return the start of the query, or else the statement, and the constraint that it violates."""
    query = _SQL.search(frame.source)
    constraint = _CONSTRAINT.search(error.message)
    text = " ".join(query[1].lower().split()[:MAX_WORDS]) if query else shape(frame.statement).text
    return f"{text} violates {constraint[constraint.lastindex or 0]}" if constraint else text
