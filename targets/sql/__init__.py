"""SQL normalizers, which remove the literals from a statement."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.sql.reference.faults import FAULTS
from fuzzfarm.targets.toolkit.kinds import CODE, Fuzz, Suite, Target, code_subject, shipped_subject

GRAMMAR: Final = "fuzzfarm.targets.sql.inputs.grammar:GRAMMAR"
BRIEF: Final = "fuzzfarm.targets.sql.inputs.grammar:BRIEF"
YOURS: Final = code_subject(
    "sql",
    "your normalizer: normalize(str)",
    ("idempotent", "linear", "throughput"),
    has_examples=True,
)
PROMISES: Final = (
    "ignores=comments,whitespace,list-length,outer-space,line-comments,added-comments"
    "&hides=types,hexadecimal,double-quotes,backslash-escapes,dollar-quotes"
    "&hides-in=limits,dates,mysql-statements,postgresql-statements,after-apostrophes"
    "&hides-in=unclosed-strings"
    "&placeholders=qmark,dollar"
    "&folds=spaced-lists,lower-case-lists,mixed-lists,rows,row-values"
    "&keeps=columns,column-lists,qualifiers,digits-in-names,names-after-comments"
    "&distinguishes=comparisons,arithmetic,logic,clauses,joins,subqueries"
    "&idempotent&linear&growth=1&never-grows&any-text"
)
"""The declarations of fuzzfarm's two normalizers."""
THROUGHPUT: Final = {
    "rate": "100,000 usual statements reach `min-rate`, if that is set",
    "growth": "a byte takes at most 5 times as long in a statement 16 times as long",
}

TARGET = Target(
    subjects={
        "reference": shipped_subject(
            YOURS,
            f"fuzzfarm.targets.sql.reference.normalizer:digest?{PROMISES}",
            "fuzzfarm's normalizer, built on sqlparse's lexer",
            # The lexer is not instrumented. It takes the same branches for every rule, and its
            # overhead would hide superlinear growth.
            instrument=("fuzzfarm.targets.sql.reference.normalizer",),
            requires=("sqlparse>=0.4.4",),
        ),
        "proxy": shipped_subject(
            YOURS,
            f"fuzzfarm.targets.sql.reference.proxy_normalizer:digest?{PROMISES}",
            "the normalizer of the reference MySQL proxy, which is one regular expression",
            instrument=("fuzzfarm.targets.sql.reference.proxy_normalizer",),
        ),
        "sqlparse": shipped_subject(
            YOURS,
            "fuzzfarm.targets.sql.libraries.sqlparse:normalize?ignores=comments,whitespace",
            "a normalizer on sqlparse's parser",
            package="sqlparse",
            instrument=("sqlparse",),
            requires=("sqlparse>=0.2",),
        ),
        "sqlglot": shipped_subject(
            YOURS,
            "fuzzfarm.targets.sql.libraries.sqlglot:normalize",
            "a normalizer on sqlglot's parser for PostgreSQL",
            package="sqlglot",
            instrument=("sqlglot",),
            requires=("sqlglot>=10",),
        ),
        CODE: YOURS,
    },
    checks={
        "total": Fuzz(
            check="fuzzfarm.targets.sql.checks.total:check",
            summary="any text gets a correct, non-empty result or the documented error",
            grammar=GRAMMAR,
            max_size_bytes=16 * 1024,
            timeout_s=10.0,
            weight=4.0,
        ),
        "bounds": Fuzz(
            check="fuzzfarm.targets.sql.checks.bounds:check",
            summary="a digest exceeds the length of its text by at most a constant",
            grammar=GRAMMAR,
            weight=0.5,
        ),
        "literals": Fuzz(
            check="fuzzfarm.targets.sql.checks.literals:check",
            summary="a digest ignores literals, comments and whitespace, and leaks no literal",
            grammar="fuzzfarm.targets.sql.inputs.pair_grammar:GRAMMAR",
            # Most bugs of real normalizers show here, and so do their exceptions on valid SQL.
            weight=10.0,
        ),
        "idempotent": Fuzz(
            check="fuzzfarm.targets.sql.checks.idempotent:check",
            summary="normalizing a digest does not change it",
            grammar=GRAMMAR,
            weight=0.5,
        ),
        "linear": Fuzz(
            check="fuzzfarm.targets.sql.checks.linear:check",
            summary="time grows at most linearly when a part of the text is repeated",
            grammar=BRIEF,
            seeds="growing",
            harvests=False,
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
        ),
    },
    faults=FAULTS,
    explainer="fuzzfarm.targets.sql.explaining.explainer:EXPLAINER",
    defaults=("reference", "sqlparse"),
)
