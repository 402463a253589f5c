"""SQL normalizers, parsers and formatters in many dialects."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.sql.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import CODE, Fuzz, Inputs, Subject, Suite, Target, code_subject

GRAMMAR: Final = "fuzzfarm.targets.sql.inputs.grammar:GRAMMAR"
BRIEF: Final = "fuzzfarm.targets.sql.inputs.grammar:BRIEF"
DIGESTS: Final = ("reference", "proxy", CODE)
"""The subjects that compute digests, which are statements with their literals removed."""
DIALECTS: Final = Inputs(
    name="dialects",
    grammar="fuzzfarm.targets.sql.subjects.sqlglot_inputs:GRAMMAR",
    seeds="dialects",
    dictionary=None,
)
STATEMENTS: Final = Inputs(
    name="statements",
    grammar="fuzzfarm.targets.sql.subjects.sql_metadata_inputs:GRAMMAR",
    seeds="dialects",
    dictionary=None,
)
ROWS: Final = Inputs(
    name="rows",
    grammar="fuzzfarm.targets.sql.subjects.sqlite_queries:GRAMMAR",
    seeds="rows",
    dictionary=None,
)
JSONPATHS: Final = Inputs(
    name="jsonpaths",
    grammar="fuzzfarm.targets.sql.subjects.sqlglot_jsonpath_inputs:GRAMMAR",
    seeds="jsonpaths",
    dictionary=None,
)
THROUGHPUT: Final = {
    "rate": "100,000 usual statements reach `min-rate`, if that is set",
    "growth": "a byte takes at most 5 times as long in a statement 16 times as long",
}

TARGET = Target(
    subjects={
        "reference": Subject(
            adapter="fuzzfarm.targets.sql.subjects.reference:reference",
            summary="fuzzfarm's normalizer, built on sqlparse's lexer",
            # The lexer is not instrumented. It takes the same branches for every rule, and its
            # overhead would hide superlinear growth.
            instrument=("fuzzfarm.targets.sql.reference.normalizer",),
            requires=("sqlparse>=0.4.4",),
        ),
        "proxy": Subject(
            adapter="fuzzfarm.targets.sql.subjects.reference:proxy",
            summary="the normalizer of the reference MySQL proxy, which is one regular expression",
            instrument=("fuzzfarm.targets.sql.reference.proxy_normalizer",),
        ),
        "sqlparse": Subject(
            adapter="fuzzfarm.targets.sql.subjects.sqlparse:sqlparse",
            summary="sqlparse's lexer, splitter, parser, token tree and formatter",
            package="sqlparse",
            instrument=("sqlparse",),
            requires=("sqlparse>=0.2",),
        ),
        "sqlglot-parse": Subject(
            adapter="fuzzfarm.targets.sql.subjects.sqlglot_parse:sqlglot_parse",
            summary="sqlglot's round trips in every dialect, and transpilation between dialects",
            package="sqlglot",
            # Nothing is instrumented. The grammars guide generation better than coverage does, and
            # dozens of modules are slow to instrument and then slow to run.
            measured=("sqlglot",),
            requires=("sqlglot>=10",),
            inputs=DIALECTS,
        ),
        "sqlglot-jsonpath": Subject(
            adapter="fuzzfarm.targets.sql.subjects.sqlglot_jsonpath:sqlglot_jsonpath",
            summary="sqlglot's JSONPath parser and its JSON extraction in every dialect",
            package="sqlglot",
            instrument=("sqlglot.jsonpath",),
            requires=("sqlglot>=22",),
            inputs=JSONPATHS,
        ),
        "sqlglot-optimize": Subject(
            adapter="fuzzfarm.targets.sql.subjects.sqlglot_optimize:sqlglot_optimize",
            summary="sqlglot's optimizer, whole and rule by rule, which must preserve the rows",
            package="sqlglot",
            instrument=("sqlglot.optimizer.simplify", "sqlglot.optimizer.unnest_subqueries"),
            requires=("sqlglot>=10",),
            inputs=ROWS,
        ),
        "sql-metadata": Subject(
            adapter="fuzzfarm.targets.sql.subjects.sql_metadata:sql_metadata",
            summary="every attribute of sql-metadata's parser",
            package="sql-metadata",
            instrument=("sql_metadata",),
            requires=("sql-metadata>=2",),
            inputs=STATEMENTS,
        ),
        CODE: code_subject(
            "sql",
            "your normalizer: normalize(str)",
            ("idempotent", "linear", "throughput"),
            has_examples=True,
        ),
    },
    checks={
        "total": Fuzz(
            check="fuzzfarm.targets.sql.checks.total:check",
            summary="any text gets a correct, non-empty result or the documented error",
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
            check="fuzzfarm.targets.sql.checks.total:check",
            summary="syntax that a vendor documents is accepted and survives a round trip",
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
            check="fuzzfarm.targets.sql.checks.bounds:check",
            summary="a digest exceeds the length of its text by at most a constant",
            grammar=GRAMMAR,
            subjects=DIGESTS,
            weight=0.5,
        ),
        "literals": Fuzz(
            check="fuzzfarm.targets.sql.checks.literals:check",
            summary="a digest ignores literals, comments and whitespace, and leaks no literal",
            grammar="fuzzfarm.targets.sql.inputs.pair_grammar:GRAMMAR",
            subjects=DIGESTS,
            # Most bugs of real normalizers show here, and so do their exceptions on valid SQL.
            weight=10.0,
        ),
        "idempotent": Fuzz(
            check="fuzzfarm.targets.sql.checks.idempotent:check",
            summary="normalizing a digest does not change it",
            grammar=GRAMMAR,
            subjects=DIGESTS,
            weight=0.5,
        ),
        "agree": Fuzz(
            check="fuzzfarm.targets.sql.checks.agree:check",
            summary="a parser finds the right statement type and tables",
            grammar="fuzzfarm.targets.sql.subjects.sqlglot_inputs:GRAMMAR",
            subjects=("sql-metadata",),
            seeds="dialects",
            dictionary=None,
            weight=0.5,
        ),
        "linear": Fuzz(
            check="fuzzfarm.targets.sql.checks.linear:check",
            summary="time grows at most linearly when a part of the text is repeated",
            grammar=BRIEF,
            seeds="growing",
            subjects=(*DIGESTS, "sqlparse", "sql-metadata"),
            max_size_bytes=1024,
            growth_share=0.2,
            timeout_s=10.0,
            weight=2.5,
        ),
        "throughput": Suite(
            check="fuzzfarm.targets.sql.checks.throughput:check",
            scenarios=tuple(THROUGHPUT),
            summary="your normalizer reaches `min-rate`, and takes linear time on long statements",
            thresholds=THROUGHPUT,
            subjects=(CODE,),
        ),
        "sources": Fuzz(
            check="fuzzfarm.targets.sql.subjects.sqlparse_sources:check",
            summary="bytes, streams and the command line agree, and no file is destroyed",
            grammar=BRIEF,
            subjects=("sqlparse",),
            seeds="sources",
            max_size_bytes=256,
            timeout_s=10.0,
            weight=0.3,
        ),
    },
    faults=FAULTS,
    explainer="fuzzfarm.targets.sql.explaining.explainer:EXPLAINER",
)
