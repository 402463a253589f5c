"""Writes the exceptions and slow calls of sqlglot and sql-metadata as calls."""

from __future__ import annotations

import traceback
from collections.abc import Callable
from typing import Final

from fuzzfarm.targets.sql.checks.expectations import Attempt, Demand
from fuzzfarm.targets.sql.explaining import costs
from fuzzfarm.targets.sql.inputs.dialects import DIALECTS
from fuzzfarm.targets.sql.interface import Choices, Implementation
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.explanations import Explanation, FailedCase
from fuzzfarm.targets.toolkit.literals import literal

FUNCTIONS: Final = {
    "sqlglot-parse": "sqlglot.transpile",
    "sqlglot-jsonpath": "sqlglot.jsonpath.parse",
    "sqlglot-optimize": "sqlglot.optimizer.optimize",
    "sql-metadata": "sql_metadata.Parser",
}
_SETTING: Final = scripts.Setting(
    ("import sqlglot", "from sqlglot import jsonpath", "from sql_metadata import Parser")
)


def explain(failed: FailedCase, subject: Implementation) -> Explanation:
    """Return the call that has raised. The farm drops it if the failure needs further calls."""
    function = FUNCTIONS[subject.name]
    attempt = failed.attempt
    violation = failed.violation
    # The summary of a wrong answer already names the construct and the dialect that it needs.
    needs = (violation.summary,) if violation else ()
    script = None
    if isinstance(attempt, Attempt) and (call := _caller(subject.name, attempt, failed.error)):
        if violation is None:
            text = literal(attempt.text)
            script = scripts.raising(_SETTING, call(text), failed.error, may_reject=True)
        elif failed.facts is Demand.QUICK:
            script = costs.slow(_SETTING, call(literal(attempt.text)))
    expected = "" if violation else "a result or the documented error"
    return Explanation(function=function, expected=expected, needs=needs, script=script)


def _caller(name: str, attempt: Attempt, error: BaseException) -> Callable[[str], str] | None:
    """Return the writer of the call for an expression, or None if no single call stands for it."""
    if name == "sqlglot-jsonpath":
        return lambda text: f"jsonpath.parse({text})"
    if name == "sqlglot-parse":
        choices = Choices(attempt.options)
        read = choices.choice(DIALECTS)
        write = read
        if attempt.operation == "transpile":
            write = choices.choice(DIALECTS)
        return lambda text: f'sqlglot.transpile({text}, read="{read}", write="{write}")'
    if name == "sql-metadata":
        frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
        own = (frame for frame in frames if frame.f_globals["__name__"].startswith("sql_metadata"))
        if attribute := next((frame.f_code.co_name for frame in own), ""):
            return lambda text: f"Parser({text}).{attribute}".removesuffix(".__init__")
    return None
