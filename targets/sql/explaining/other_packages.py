"""Writes the exceptions and slow calls of sqlglot and sql-metadata as calls."""

from __future__ import annotations

import traceback
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.spelling import rejecting
from fuzzfarm.targets.sql.checks.expectations import Attempt
from fuzzfarm.targets.sql.inputs.dialects import DIALECTS
from fuzzfarm.targets.sql.interface import Choices, Implementation
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Answers, Quick
from fuzzfarm.targets.toolkit.scripts import Setting

FUNCTIONS: Final = {
    "sqlglot-parse": "sqlglot.transpile",
    "sqlglot-jsonpath": "sqlglot.jsonpath.parse",
    "sqlglot-optimize": "sqlglot.optimizer.optimize",
    "sql-metadata": "sql_metadata.Parser",
}
_SQLGLOT: Final = Setting(
    ("import sqlglot", "from sqlglot import jsonpath"),
    rejecting="contextlib.suppress(sqlglot.errors.SqlglotError)",
)
# Its older releases reject a query with a plain ValueError.
_METADATA: Final = rejecting(["sql_metadata"]).extended(["from sql_metadata import Parser"])


def explain(failed: FailedCase, subject: Implementation) -> Explanation:
    """Return the call that has raised. The farm drops it if the failure needs further calls."""
    function = FUNCTIONS[subject.name]
    attempt = failed.attempt
    violation = failed.violation
    # The summary of a wrong answer already names the construct and the dialect that it needs.
    needs = (violation.summary,) if violation else ()
    script = None
    if isinstance(attempt, Attempt) and (call := _call(subject.name, attempt, failed.error)):
        setting = _METADATA if subject.name == "sql-metadata" else _SQLGLOT
        if violation is None:
            script = writing.script(setting, call, Answers(failed.error, may_reject=True))
        elif isinstance(failed.owed, Quick):
            script = writing.script(setting, call, failed.owed)
    expected = "" if violation else "a result or the documented error"
    return Explanation(function=function, expected=expected, needs=needs, script=script)


def _call(name: str, attempt: Attempt, error: BaseException) -> str | None:
    """Return the call for an attempt, or None if no single call stands for it."""
    text = literal(attempt.text)
    if name == "sqlglot-jsonpath":
        return f"jsonpath.parse({text})"
    if name == "sqlglot-parse":
        choices = Choices(attempt.options)
        read = choices.choice(DIALECTS)
        write = read
        if attempt.operation == "transpile":
            write = choices.choice(DIALECTS)
        return f'sqlglot.transpile({text}, read="{read}", write="{write}")'
    if name == "sql-metadata":
        frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
        own = (frame for frame in frames if frame.f_globals["__name__"].startswith("sql_metadata"))
        if attribute := next((frame.f_code.co_name for frame in own), ""):
            return f"Parser({text}).{attribute}".removesuffix(".__init__")
    return None
