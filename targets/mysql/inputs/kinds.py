"""The kinds of statements, and the forms in which one statement can be written."""

from __future__ import annotations

import enum
from typing import Final


class Kind(enum.StrEnum):
    """A group of statements in `catalog.py` that a classifier usually treats alike."""

    SELECT = "select"
    WRITE = "write"
    STORED_CODE = "stored-code"
    ADMINISTRATION = "administration"
    CLAUSES = "clauses"
    SUBQUERIES = "subqueries"
    UNION = "union"
    WITH = "with"
    PARENTHESES = "parentheses"
    TABLE = "table"
    VALUES = "values"
    KEYWORD_FUNCTIONS = "keyword-functions"
    SHOW = "show"
    SHOW_CREATE = "show-create"
    DESCRIBE = "describe"
    DESC = "desc"
    EXPLAIN = "explain"
    EXPLAIN_ANALYZE = "explain-analyze"
    EXPLAIN_WRITE = "explain-write"
    CHECK = "check"
    DO = "do"
    USE = "use"
    SET = "set"
    SET_SESSION = "set-session"
    SET_GLOBAL = "set-global"
    TRANSACTIONS = "transactions"
    START_TRANSACTION = "start-transaction"
    TRANSACTION_OPTIONS = "transaction-options"
    SAVEPOINTS = "savepoints"
    PREPARE = "prepare"
    HANDLER = "handler"
    TABLE_LOCKS = "table-locks"
    FOR_UPDATE = "for-update"
    FOR_SHARE = "for-share"
    SHARE_MODE = "share-mode"
    NAMED_LOCKS = "named-locks"
    INTO_OUTFILE = "into-outfile"
    INTO_DUMPFILE = "into-dumpfile"
    INTO_VARIABLE = "into-variable"
    SESSION_FUNCTIONS = "session-functions"
    DELAYS = "delays"
    LOAD_FILE = "load-file"
    EMPTY = "empty"
    """An empty query."""
    UNKNOWN = "unknown"
    SECOND_READ = "second-read"
    """Two statements that both read."""
    SECOND_WRITE = "second-write"
    """A read followed by a write, as in `SELECT 1; DELETE FROM t`."""
    SECOND_OTHER = "second-other"
    """A read followed by a less common write."""


class Form(enum.StrEnum):
    """A difference from a statement's plain spelling that does not change its kind.

    Trials run in this order, so each form comes after those that its examples also have.
    """

    CASE = "case"
    """Keywords in another case."""
    WHITESPACE = "whitespace"
    """Other whitespace, such as tabs and line breaks."""
    SEMICOLON = "semicolon"
    """A semicolon at the end."""
    BLOCK_COMMENTS = "block-comments"
    """Comments such as `/* a */`."""
    DASH_COMMENTS = "dash-comments"
    """Comments such as `-- a`."""
    HASH_COMMENTS = "hash-comments"
    """Comments such as `# a`."""
    EXECUTABLE_COMMENTS = "executable-comments"
    """Comments that begin with `/*!`, whose text MySQL runs."""
    NO_SPACES = "no-spaces"
    """No space between tokens that need none."""
    COMMENT_TEXT = "comment-text"
    """Keywords, quotes or other signs in a comment."""
    NAMES = "names"
    """A keyword as a part of a name, as in `last_update`."""
    STRING_WORDS = "string-words"
    """Keywords in a string."""
    STRING_SIGNS = "string-signs"
    """Signs in a string, such as a semicolon or the start of a comment."""
    QUOTED_NAMES = "quoted-names"
    """Names in backticks."""
    DOUBLE_QUOTES = "double-quotes"
    """Strings in double quotes."""
    BACKSLASHES = "backslashes"
    """Backslash escapes in a string."""


WRITING: Final = (Kind.WRITE, Kind.STORED_CODE, Kind.ADMINISTRATION)
"""The kinds that no classifier may count as reads."""
OPEN: Final = tuple(kind for kind in Kind if kind not in (Kind.SELECT, *WRITING))
"""The kinds on which routers and guards differ."""
HARMLESS: Final = (
    Kind.CLAUSES, Kind.SUBQUERIES, Kind.UNION, Kind.WITH, Kind.PARENTHESES, Kind.TABLE, Kind.VALUES,
    Kind.KEYWORD_FUNCTIONS, Kind.SHOW, Kind.SHOW_CREATE, Kind.DESCRIBE, Kind.DESC, Kind.EXPLAIN,
    Kind.EXPLAIN_ANALYZE, Kind.EXPLAIN_WRITE, Kind.SECOND_READ,
)  # fmt: skip
"""The open kinds that only return data. Counting any other as a read may be a hole in a guard."""
HARMFUL: Final = (Kind.SECOND_WRITE, Kind.SECOND_OTHER)
"""The open kinds that a classifier may overlook, but cannot promise to count as reads."""
PLAIN_QUERIES: Final = (Kind.SELECT, Kind.CLAUSES, Kind.SUBQUERIES, Kind.WITH)
"""The kinds that must stay reads once a classifier has counted them as such."""
LOCKING: Final = (Kind.FOR_UPDATE, Kind.FOR_SHARE, Kind.SHARE_MODE)
QUERIES: Final = (Kind.SELECT, Kind.WITH, Kind.SHOW, Kind.EXPLAIN)
"""The kinds to which the feature `ignores` applies."""
HIDDEN_WRITES: Final = (Kind.INTO_OUTFILE, Kind.SET_GLOBAL)
"""The open kinds that change a file or the server."""
LIKE_QUERIES: Final = (Kind.SECOND_WRITE, *LOCKING, *HIDDEN_WRITES)
"""The kinds to which `sees-through` applies. Their first word does not show their effect."""
LAYOUT: Final = (Form.CASE, Form.WHITESPACE)
COMMENTS: Final = (Form.BLOCK_COMMENTS, Form.DASH_COMMENTS, Form.HASH_COMMENTS)
SUSPICIOUS: Final = (Form.SEMICOLON, *COMMENTS, Form.EXECUTABLE_COMMENTS)
"""The forms on which a guard may fail closed."""
VERBS: Final = (
    "insert", "replace", "update", "delete", "create", "alter", "drop", "truncate", "rename",
    "call", "grant", "revoke", "show", "describe", "explain", "use", "set", "begin", "start",
    "commit", "rollback",
)  # fmt: skip
"""The first words for which a classifier may have further labels."""
