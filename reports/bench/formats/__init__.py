"""Checks whose speed is measured by `fuzz bench overhead`."""

from fuzzfarm.targets.toolkit.kinds import Fuzz, Subject, Target

TARGET = Target(
    subjects={
        "sqlparse": Subject(
            adapter="fuzzfarm.reports.bench.formats.subjects:sqlparse_format",
            summary="sqlparse.format",
            package="sqlparse",
            instrument=("sqlparse",),
            requires=("sqlparse>=0.5",),
        ),
        "sqlglot": Subject(
            adapter="fuzzfarm.reports.bench.formats.subjects:sqlglot_parse",
            summary="sqlglot.parse",
            package="sqlglot",
            instrument=("sqlglot",),
            requires=("sqlglot>=30",),
        ),
        "none": Subject(
            adapter="fuzzfarm.reports.bench.formats.subjects:nothing", summary="no parser"
        ),
    },
    checks={
        "format": Fuzz(
            check="fuzzfarm.reports.bench.formats.subjects:check",
            summary="any text formats",
            subjects=("sqlparse",),
            max_size_bytes=256,
        ),
        "parse": Fuzz(
            check="fuzzfarm.reports.bench.formats.subjects:check",
            summary="any text is read or refused",
            subjects=("sqlglot",),
            max_size_bytes=256,
        ),
        "nothing": Fuzz(
            check="fuzzfarm.reports.bench.formats.subjects:check",
            summary="nothing is done",
            subjects=("none",),
            max_size_bytes=256,
        ),
    },
)
