"""SQL normalizers, parsers and formatters in many dialects."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.kinds import Fault, Fuzz, Inputs, Subject, Target

GRAMMAR: Final = "fuzzfarm.targets.sql.grammar:GRAMMAR"
BRIEF: Final = "fuzzfarm.targets.sql.grammar:BRIEF"
DIGESTS: Final = ("reference", "proxy")
"""The subjects that compute digests, which are statements with their literals removed."""
DIALECTS: Final = Inputs(
    name="dialects",
    grammar="fuzzfarm.targets.sql.sqlglot_inputs:GRAMMAR",
    seeds="dialects",
    dictionary=None,
)
STATEMENTS: Final = Inputs(
    name="statements",
    grammar="fuzzfarm.targets.sql.metadata_inputs:GRAMMAR",
    seeds="dialects",
    dictionary=None,
)
ROWS: Final = Inputs(
    name="rows",
    grammar="fuzzfarm.targets.sql.rows:GRAMMAR",
    seeds="rows",
    dictionary=None,
)
JSONPATHS: Final = Inputs(
    name="jsonpaths",
    grammar="fuzzfarm.targets.sql.jsonpaths:GRAMMAR",
    seeds="jsonpaths",
    dictionary=None,
)

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.sql.subjects:reference",
            summary="the farm's own normalizer, on sqlparse's lexer",
            # The lexer is not instrumented. It takes the same branches for every rule, and its
            # overhead would hide superlinear growth.
            instrument=("fuzzfarm.targets.sql.reference",),
            requires=("sqlparse>=0.4.4",),
        ),
        "proxy": Subject(
            adapter="fuzzfarm.targets.sql.subjects:proxy",
            summary="the normalizer of the farm's MySQL proxy: one compiled expression",
            instrument=("fuzzfarm.targets.sql.digests",),
        ),
        "sqlparse": Subject(
            adapter="fuzzfarm.targets.sql.subjects:sqlparse",
            summary="sqlparse: lexer, splitter, parser, token tree, formatter",
            package="sqlparse",
            instrument=("sqlparse",),
            requires=("sqlparse>=0.2",),
        ),
        "sqlglot-parse": Subject(
            adapter="fuzzfarm.targets.sql.sqlglot_parse:sqlglot_parse",
            summary="sqlglot: every dialect parsed, written and parsed again, and into another",
            package="sqlglot",
            # Nothing is instrumented. The grammars guide generation better than coverage does, and
            # dozens of modules are slow to instrument and then slow to run.
            requires=("sqlglot>=10",),
            inputs=DIALECTS,
        ),
        "sqlglot-jsonpath": Subject(
            adapter="fuzzfarm.targets.sql.sqlglot_jsonpath:sqlglot_jsonpath",
            summary="sqlglot: JSONPath parsed, written, and in the SQL of every dialect",
            package="sqlglot",
            instrument=("sqlglot.jsonpath",),
            requires=("sqlglot>=22",),
            inputs=JSONPATHS,
        ),
        "sqlglot-optimize": Subject(
            adapter="fuzzfarm.targets.sql.sqlglot_optimize:sqlglot_optimize",
            summary="sqlglot: a query optimized, as a whole or by one rule, has the same rows",
            package="sqlglot",
            instrument=("sqlglot.optimizer.simplify", "sqlglot.optimizer.unnest_subqueries"),
            requires=("sqlglot>=10",),
            inputs=ROWS,
        ),
        "sql-metadata": Subject(
            adapter="fuzzfarm.targets.sql.sql_metadata:sql_metadata",
            summary="sql-metadata: every attribute, and the same for the same statement",
            package="sql-metadata",
            instrument=("sql_metadata",),
            requires=("sql-metadata>=2",),
            inputs=STATEMENTS,
        ),
    },
    checks={
        "total": Fuzz(
            check="fuzzfarm.targets.sql.total:check",
            summary="any text gets an answer or the documented error; no statement an empty one",
            grammar=GRAMMAR,
            subjects=(
                *DIGESTS,
                "sqlparse",
                "sqlglot-jsonpath",
                "sqlglot-optimize",
                "sql-metadata",
            ),
            max_size_bytes=16 * 1024,
            timeout_s=10.0,
            weight=4.0,
        ),
        "documented": Fuzz(
            check="fuzzfarm.targets.sql.total:check",
            summary="what a vendor documents is read, written, and read again as the same",
            grammar=DIALECTS.grammar,
            subjects=("sqlglot-parse",),
            seeds=DIALECTS.seeds,
            dictionary=None,
            max_size_bytes=16 * 1024,
            timeout_s=10.0,
            # This exceeds the other sqlglot subjects together. Those discover features, so they get
            # three times as much time for their weight.
            weight=36.0,
        ),
        "bounds": Fuzz(
            check="fuzzfarm.targets.sql.bounds:check",
            summary="a digest is no longer than its text, but for a constant",
            grammar=GRAMMAR,
            subjects=DIGESTS,
            weight=0.5,
        ),
        "literals": Fuzz(
            check="fuzzfarm.targets.sql.literals:check",
            summary="other literals, comments, blanks give the same digest; no literal shows in it",
            grammar=GRAMMAR,
            subjects=DIGESTS,
        ),
        "idempotent": Fuzz(
            check="fuzzfarm.targets.sql.idempotent:check",
            summary="the digest of a digest is the same",
            grammar=GRAMMAR,
            subjects=DIGESTS,
            weight=0.5,
        ),
        "agree": Fuzz(
            check="fuzzfarm.targets.sql.agree:check",
            summary="a parser sees the kind and the tables that are in a statement",
            grammar="fuzzfarm.targets.sql.sqlglot_inputs:GRAMMAR",
            subjects=("sql-metadata",),
            seeds="dialects",
            dictionary=None,
            weight=0.5,
        ),
        "linear": Fuzz(
            check="fuzzfarm.targets.sql.linear:check",
            summary="time grows no faster than a text of which parts are repeated",
            grammar=BRIEF,
            seeds="growing",
            subjects=(*DIGESTS, "sqlparse", "sql-metadata"),
            max_size_bytes=1024,
            timeout_s=10.0,
            weight=2.5,
        ),
        "sources": Fuzz(
            check="fuzzfarm.targets.sql.sqlparse_sources:check",
            summary="bytes, streams and the command line give the same; no file is destroyed",
            grammar=BRIEF,
            subjects=("sqlparse",),
            seeds="sources",
            max_size_bytes=256,
            timeout_s=10.0,
            weight=0.3,
        ),
    },
    faults={
        "lists-reread": Fault("each list behind IN costs another look at all before", ("linear",)),
        "open-comment-rescans": Fault("a comment never closed is looked for again", ("linear",)),
        "open-comment-leaks": Fault("its last letter shows in the digest", ("literals",)),
        "list-marker-grows": Fault("a folded list is marked with dots", ("bounds",)),
        "tight-list-stays": Fault("a list without blanks is not folded", ("literals",)),
        "label-cuts-letters": Fault("a label ends inside a letter of several bytes", ("total",)),
        "quoted-names-vanish": Fault("a statement of a quoted name only becomes empty", ("total",)),
        "nesting-recurses": Fault("brackets are closed by recursion", ("total", "linear")),
        "escape-ends-text": Fault("an escaped quote ends a text", ("literals",)),
        "exponent-leaks": Fault("the sign of an exponent shows in the digest", ("literals",)),
        "hexadecimal-leaks": Fault("hexadecimal digits show in the digest", ("literals",)),
    },
)
