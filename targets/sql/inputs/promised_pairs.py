"""The pairs of statements that define each word of the list features.

A word demands these pairs and no others, and its trial runs them all. A saved word therefore holds.
The statements are simple, so that a bug in one area does not cost the words of another.

Give a new word at least three pairs, and list it in `interface.py`. A further pair for an existing
word tightens the promises that users have saved.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.sql.inputs.owed_pairs import NUMBER, STRING, hiding
from fuzzfarm.targets.sql.inputs.pairs import WORD_MARKER, Claim, Pair

Texts = list[tuple[str, str]]
_WHERE: Final = "SELECT a FROM t WHERE "
_VALUE: Final = _WHERE + f"b = {{}} AND c = '{WORD_MARKER}'"
_LIST: Final = _WHERE + "b IN ({}) AND c = 1"
_GAP: Final = "SELECT a{0}FROM t{0}WHERE b = 1"
_TAIL: Final = "SELECT a FROM t{}"
_TABLE: Final = "SELECT a FROM {} WHERE b = 1"
_COLUMNS: Final = "SELECT {} FROM t"
_VERBS: Final = (
    "SELECT a FROM t WHERE b = 1 AND c = 2 OR d = 3",
    "INSERT INTO t VALUES (1)",
    "UPDATE t SET a = 1 WHERE b = 2",
    "DELETE FROM t WHERE b = 1",
)
_DEFINITIONS: Final = (
    "CREATE TABLE v AS SELECT a FROM t WHERE b = {}",
    "CREATE TABLE v (a TEXT DEFAULT {} CHECK (a <> {}))",
    "CREATE VIEW v AS SELECT a FROM t WHERE b = {}",
    "ALTER TABLE t ADD COLUMN d TEXT DEFAULT {}",
)
"""The data definitions, whose values MySQL's digests hide and PostgreSQL's normalizer keeps."""
DEFINITIONS_PROMISE: Final = "hides-in:mysql-statements"
_WITHOUT_VALUES: Final = (
    "SELECT * FROM orders",
    "SELECT t.a FROM t WHERE b = c AND d <= e ORDER BY a DESC",
    "DELETE FROM order_items WHERE b - c > d / e",
)


def _against(frame: str, first: str, *others: str) -> Texts:
    """Pair a frame that holds the first text with the same frame that holds each other text."""
    return [(frame.format(first), frame.format(other)) for other in others]


def _within(first: str, second: str, *frames: str) -> Texts:
    """Pair two texts in each frame."""
    return [(frame.format(first), frame.format(second)) for frame in frames]


def _values(kind: str, *frames: str) -> Texts:
    pairs = (hiding(frame, kind) for frame in frames)
    return [(pair.first, pair.second) for pair in pairs]


def _conditions(first: str, second: str, *conditions: str) -> Texts:
    return _within(first, second, *(_WHERE + condition for condition in conditions))


_LITERALS: Final = {
    "booleans": _against(_VALUE, "TRUE", "FALSE", "true", "false"),
    "null": _conditions("1", "NULL", "b = {}", "b <> {} AND c = 1", "b = COALESCE(a, {})"),
    "signs": _against(_VALUE, "1", "-1", "-250") + _against(_VALUE, "1.5", "-2.5"),
    "types": _against(_VALUE, "'x'", "1", "0", "250"),
    "trailing-points": _against(_VALUE, "1.5", "1.", "0.", "250."),
    "hexadecimal": _against(_VALUE, "0x1F", "0x00", "0xabcdef", "0x0123456789ABCDEF"),
    "bit-numbers": _against(_VALUE, "0b1", "0b0", "0b10", "0b01101"),
    "prefixed-strings": _conditions("'01'", "'1100'", "b = X{}", "b = b{}", "b = N{}", "b = E{}"),
    "double-quotes": _against(_VALUE, '"x"', f'"a {WORD_MARKER}"', '""', '"12"'),
    "doubled-double-quotes": _against(_VALUE, '"x"', '"a""b"', '""""', '"a"""'),
    "backslash-escapes": _against(
        _VALUE, "'x'", rf"'a\'{WORD_MARKER}'", r"'a\\'", r"'\\\''", r"'a\nb'"
    ),
    "plain-backslashes": _against(_VALUE, "'x'", r"'a\'", r"'\'", r"'a\''b'"),
    "dollar-quotes": _against(_VALUE, "$$x$$", f"$$a {WORD_MARKER}$$", "$$$$", "$tag$a$b$tag$"),
}
_PLACES: Final = {
    "limits": _against(_TAIL, " LIMIT 1", " LIMIT 2", " LIMIT 250")
    + _values(NUMBER, "SELECT a FROM t LIMIT {} OFFSET {}"),
    "dates": _conditions("'2001-02-03'", "'1999-12-31'", "b = DATE {}", "b = TIMESTAMP {}")
    + _conditions("'1'", "'25'", "b = INTERVAL {} DAY"),
    "mysql-statements": _values(
        STRING,
        "REPLACE INTO t VALUES ({})",
        "INSERT INTO t SET a = {} ON DUPLICATE KEY UPDATE a = {}",
        "SET @v = {}",
        "SHOW TABLES LIKE {}",
        "CREATE USER u IDENTIFIED BY {}",
        *_DEFINITIONS,
    )
    + _values(NUMBER, *_DEFINITIONS),
    "postgresql-statements": _values(
        STRING,
        "INSERT INTO t VALUES ({}) ON CONFLICT (a) DO UPDATE SET a = {} RETURNING a",
        "SELECT {}::text FROM t WHERE b = ANY (ARRAY[{}])",
        "EXECUTE p({})",
        "ALTER ROLE u PASSWORD {}",
    ),
    "after-apostrophes": _conditions(
        "'x'", f"'{WORD_MARKER}'", "/* it's */ b = {}", "-- it's\nb = {}", '"it\'s" = {}'
    ),
    "unclosed-strings": _against(_WHERE + "b = '{}", "x", f"a {WORD_MARKER}", "a''b", "12"),
}
_PLACEHOLDERS: Final = {
    word: _conditions("1", mark, "b = {}", "b > {} AND c = d", "a = 2 OR b = {}")
    for word, mark in (
        ("qmark", "?"),
        ("format", "%s"),
        ("pyformat", "%(user_id)s"),
        ("named", ":user_id"),
        ("numeric", ":12"),
        ("dollar", "$12"),
        ("at", "@p1"),
    )
}
_WHITESPACE: Final = {
    "space-runs": _against(_GAP, " ", "  ", "   ") + _conditions(" ", "  ", "b{0}={0}1"),
    "line-breaks": _against(_GAP, " ", "\n", "\t", "\r\n", " \n\t"),
    "outer-space": _against("{}", _VERBS[0], f" {_VERBS[0]}", f"{_VERBS[0]} ", f"\n{_VERBS[0]}\n"),
    "operator-space": _conditions(" ", "", "b{}= 1", "b ={}1", "b{0}<{0}c"),
    "comma-space": _against("SELECT a FROM t ORDER BY a{}b", ", ", ",", " , ", " ,"),
    "bracket-space": _conditions("", " ", "({}b = 1)", "(b = 1{})", "({0}{0}b = c{0}{0})"),
}
_COMMENTS: Final = {
    "block-comments": _against(
        _GAP, " /* x */ ", " /* other words */ ", " /* a\nb */ ", " /* a * b **/ ", " /**/ "
    ),
    "line-comments": _against(_GAP, " -- x\n", " -- other words\n", " --\n")
    + _against(_TAIL, " -- x", " -- other"),
    "hash-comments": _against(_GAP, " # x\n", " # other words\n", " #\n")
    + _against(_TAIL, " # x", " # other"),
    "added-comments": _within("", "/* x */ ", "{}SELECT a FROM t", "SELECT a {}FROM t")
    + _against(_TAIL, "", " /* x */"),
    "tight-comments": _within(" ", "/* x */", "SELECT{}a FROM t", "SELECT a FROM{}t", _GAP),
}
_KEYWORD_CASE: Final = {"keyword-case": [(text, text.lower()) for text in _VERBS]}
_SEMICOLON: Final = {"semicolon": [(text, f"{text};") for text in _VERBS]}
_NAME_CASE: Final = {"name-case": _within("abc", "Abc", _TABLE, _COLUMNS, _WHERE + "{} = 1")}
_LISTS: Final = {
    "lists": _against(_LIST, "1, 2", "1, 2, 3", ", ".join("1" * 40))
    + _against(_LIST, "'x', 'y'", "'x', 'y', 'z'"),
    "single-values": _against(_LIST, "1", "1, 2", "1, 2, 3") + _against(_LIST, "'x'", "'x', 'y'"),
    "tight-lists": _conditions("1,2", "1,2,3", "b IN ({})", "b IN({})", "b NOT IN({})"),
    "spaced-lists": _conditions("1 , 2", "1 , 2 ,\n3", "b IN ({})", "b IN ( {} )", "b IN  ({})"),
    "lower-case-lists": _conditions("1, 2", "1, 2, 3", "b in ({})", "b In ({})", "b not in ({})"),
    "qmark-lists": _against(_LIST, "?, ?", *("?" + ", ?" * more for more in (2, 3, 9))),
    "format-lists": _against(_LIST, "%s, %s", *("%s" + ", %s" * more for more in (2, 3, 9))),
    "mixed-lists": _against(_LIST, "1, 2", "1, 'x', 2", "1, NULL, 2", "-1, 2, -3"),
    "rows": _against("INSERT INTO t VALUES (1, 2){}", "", ", (3, 4)", ",(3, 4)", ", (5, 6)" * 3),
    "row-values": _against("INSERT INTO t VALUES (1, 2{})", "", ", 3", ", 3, 4", ", 'x'"),
}
_COLUMN_LISTS: Final = {"column-lists": _against(_COLUMNS, "a, b", "a, c", "c, b", "a, b, c")}
_ASSIGNMENTS: Final = {
    "assignments": _against(
        "UPDATE t SET {} WHERE b = 1", "a = 1", "c = 1", "a = c", "a = 1, c = 2"
    )
}
_DIGITS: Final = {
    "digits-in-names": _within("1", "27", *map(_TABLE.format, ("t{}", "t_{}", "t{}x")))
}
_SAVEPOINTS: Final = {
    "savepoints": _within(
        "sa_x1", "sb_x2", "SAVEPOINT {}", "RELEASE SAVEPOINT {}", "ROLLBACK TO SAVEPOINT {}"
    )
}
_NAMES: Final = {
    "columns": _within("d", "e", _COLUMNS, "UPDATE t SET a = 1 WHERE {} = 2")
    + _conditions("d", "e", "{} = 1", "a = 'x' AND {} = 'y'", "a IN (1) AND {} IN (2)"),
    "inserted-columns": _against(
        "INSERT INTO t ({}) VALUES (1, 2)", "a, b", "a, c", "c, b", "d, e"
    ),
    "qualifiers": _within("d", "e", *map(_TABLE.format, ("{}.t", "s.{}")), _WHERE + "{}.b = 1"),
    "aliases": _within("d", "e", "SELECT a AS {} FROM t", *map(_TABLE.format, ("t {}", "t AS {}"))),
    "double-quoted-names": _against(_TABLE, '"ab"', '"cb"', '"ac"', '"a b"'),
    "backtick-names": _against(_TABLE, "`ab`", "`cb`", "`ac`", "`a b`"),
    "unusual-names": _conditions("true", "null", "is_{} = 1", "{}able = 1")
    + _conditions("\xe4", "\xf6", "b{} = 1"),
    "names-after-comments": _conditions(
        "d", "e", "/* x */ {} = 1 /* y */", "/* x */{} = 1", "-- x\n{} = 1"
    ),
}
_OPERATORS: Final = {
    "comparisons": _against(_WHERE + "b {} 1", "<", "=", ">", "<=", "<>"),
    "arithmetic": _against(_WHERE + "b = a {} c", "+", "-", "*")
    + _conditions("c", "d", "b = a - {}", "b = a / {}"),
    "logic": _conditions("", "NOT ", "{}b = 1", "b IS {}NULL", "b {}IN (1)")
    + _conditions("AND", "OR", "a = 1 {} b = 2"),
    "functions": _against(_COLUMNS, "MIN(a)", "MAX(a)", "MIN(b)", "a"),
    "casts": _conditions("date", "text", "b::{} = c", "b = 'x'::{}", "CAST(b AS {}) = c"),
}
_LATER: Final = {
    "later-statements": _against(_TAIL, "; SELECT c FROM u", ";", "; SELECT c FROM v", "; COMMIT")
}
_CLAUSES: Final = {
    "clauses": _against(_TAIL, "", " WHERE b = 1", " GROUP BY a", " LIMIT 1", " FOR UPDATE")
    + _against("{} FROM t", "SELECT a", "SELECT DISTINCT a", "DELETE"),
    "joins": _against(
        _TAIL, " JOIN u ON a = c", " LEFT JOIN u ON a = c", " JOIN v ON a = c", " JOIN u ON a = d"
    ),
    "sort-keys": _against("SELECT a FROM t ORDER BY {}", "a, b", "a, c", "a, b DESC")
    + _within("b", "c", "select a from t order by a, {}", "SELECT a FROM t GROUP BY a, {}"),
    "subqueries": _against(_LIST, "SELECT c FROM u", "SELECT c FROM v", "SELECT d FROM u", "1"),
    "hints": _against("SELECT {}a FROM t", "/*+ FULL(t) */ ", "", "/*+ CACHE(t) */ ", "/* x */ "),
}
_TOKENS: Final = {"tokens": [(text, text) for text in _WITHOUT_VALUES]}
_GROUPS: Final = (
    ("hides", Claim.HIDDEN, "a declared kind of literal", _LITERALS),
    ("hides-in", Claim.HIDDEN, "a literal in a declared place", _PLACES),
    ("placeholders", Claim.SAME, "a placeholder", _PLACEHOLDERS),
    ("ignores", Claim.SAME, "whitespace", _WHITESPACE),
    ("ignores", Claim.SAME, "a comment", _COMMENTS),
    ("ignores", Claim.SAME, "the case of a keyword", _KEYWORD_CASE),
    ("ignores", Claim.SAME, "a final semicolon", _SEMICOLON),
    ("ignores", Claim.SAME, "a name", _NAME_CASE),
    ("ignores", Claim.SAME, "a later statement", _LATER),
    ("folds", Claim.SAME, "the length of a list", _LISTS),
    ("folds", Claim.SAME, "a name", _COLUMN_LISTS | _ASSIGNMENTS | _DIGITS | _SAVEPOINTS),
    ("keeps", Claim.DIFFERENT, "a name", _NAMES | _COLUMN_LISTS | _ASSIGNMENTS),
    ("keeps", Claim.DIFFERENT, "a name", _DIGITS | _NAME_CASE),
    ("distinguishes", Claim.DIFFERENT, "an operator", _OPERATORS),
    ("distinguishes", Claim.DIFFERENT, "a clause", _CLAUSES | _LATER),
    ("keeps", Claim.SPELLED, "the text", _TOKENS),
)
MALFORMED: Final = "hides-in:unclosed-strings"
"""The only promise whose statements are valid in no dialect."""


def _pairs() -> Iterator[tuple[str, list[Pair]]]:
    for key, claim, difference, words in _GROUPS:
        for word, texts in words.items():
            promise = f"{key}:{word}"
            yield promise, [Pair(*both, claim, difference, promise) for both in texts]


PAIRS: Final = dict(_pairs())
"""The pairs of each promise, which is named `KEY:WORD`."""


def example(key: str, word: str) -> str:
    """Return the first pair of a word, for `fuzz list`."""
    pair = PAIRS[f"{key}:{word}"][0]
    if pair.claim is Claim.SPELLED:
        return "A statement without values keeps its text, apart from case and whitespace."
    return f"`{pair.first}` and `{pair.second}`".replace("\n", r"\n").replace(WORD_MARKER, "secret")
