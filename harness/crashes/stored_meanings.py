"""Finds the meaning of a stored test case, and keeps foreign code out of it."""

from __future__ import annotations

import ast
import dataclasses
import re
from typing import Final

from fuzzfarm.harness.failures.case_report import CaseReport, choices_digest
from fuzzfarm.harness.failures.failure import Failure
from fuzzfarm.harness.failures.meaning import Meaning, Step, Value, attached
from fuzzfarm.targets.support.secrets.masking import MASK

_MODULES: Final = frozenset(("collections", "datetime", "decimal", "fractions", "uuid"))
_DATA_NAME: Final = re.compile(
    r"float|complex|set|frozenset|bytearray|range|slice|decimal\.Decimal|fractions\.Fraction"
    r"|uuid\.UUID|collections\.(deque|OrderedDict|Counter)"
    r"|datetime\.(date|time|datetime|timedelta|timezone|timezone\.utc)"
)
_VARIABLE: Final = re.compile(r"\w+_\d+")
_DATA_NODES: Final = (
    ast.Constant,
    ast.List,
    ast.Tuple,
    ast.Set,
    ast.Dict,
    ast.Call,
    ast.keyword,
    ast.UnaryOp,
    ast.USub,
    ast.Load,
)
_EXAMPLE: Final = re.compile(r"^@(example\(.*\))$", re.MULTILINE)


def input_of(data: bytes, failure: Failure | None) -> bytes:
    """Return a stored input with the meaning that its failure has recorded, if any."""
    if failure is None:
        return data
    case = failure.case or failure.call
    if case is None:
        return attached(data, _from_text(data, failure.text))
    is_own = case.meaning is not None and case.meaning.choices == choices_digest(case.test, data)
    return attached(data, case.meaning if is_own else None)


def without_code(failure: Failure) -> Failure:
    """Return a failure from elsewhere without the values whose rebuilding could run any code."""
    return dataclasses.replace(failure, case=_screened(failure.case), call=_screened(failure.call))


def _screened(report: CaseReport | None) -> CaseReport | None:
    if report is None or report.meaning is None:
        return report
    return dataclasses.replace(report, meaning=report.meaning.with_sources(is_data))


def is_rebuilt(failure: Failure) -> bool:
    """Return whether an input has failed with its stored meaning, which derived inputs lack."""
    report = failure.case or failure.call
    return report is not None and report.is_rebuilt


def completeness(failure: Failure) -> int:
    """Return how much of its input's meaning a failure has. An import or an old record has less."""
    report = failure.case or failure.call
    if report is None or report.meaning is None:
        return 0
    sources = sum(bool(value.source) for value in report.meaning.values())
    return 1 + bool(report.meaning.owner) + bool(report.meaning.calls) + sources


def is_data(value: Value) -> bool:
    """Return whether a value consists of literals, standard data types and results of rules."""
    node = _parsed(value.source)
    return node is not None and _MODULES.issuperset(value.modules) and _is_data(node)


def _is_data(root: ast.AST) -> bool:
    nodes = [root]
    for node in nodes:
        if isinstance(node, ast.Name | ast.Attribute):
            if not (_DATA_NAME.fullmatch(_dotted(node)) or _VARIABLE.fullmatch(_dotted(node))):
                return False
        elif not isinstance(node, _DATA_NODES) or (
            isinstance(node, ast.Call) and not _DATA_NAME.fullmatch(_dotted(node.func))
        ):
            return False
        else:
            nodes += ast.iter_child_nodes(node)
    return True


def _dotted(node: ast.AST) -> str:
    suffix = ""
    while isinstance(node, ast.Attribute):
        suffix = f".{node.attr}{suffix}"
        node = node.value
    return node.id + suffix if isinstance(node, ast.Name) else ""


def _parsed(source: str) -> ast.expr | None:
    try:
        return ast.parse(source, mode="eval").body
    except (SyntaxError, ValueError, RecursionError, MemoryError):
        return None


def _from_text(data: bytes, text: str) -> Meaning | None:
    """Return the arguments in the `@example` line of a crash that an older version has stored."""
    if not data.startswith(text.partition("\n")[0].encode(errors="replace")):
        return None
    found = _EXAMPLE.search(text.partition("\n\n")[0])
    if found is None or MASK in found[1] or "..." in found[1]:
        return None
    call = _parsed(found[1])
    if not isinstance(call, ast.Call) or not all(map(_is_data, call.keywords)):
        return None
    values = []
    for keyword in call.keywords:
        modules = _MODULES.intersection(map(_dotted, ast.walk(keyword)))
        source = ast.get_source_segment(found[1], keyword.value) or ""
        values.append(Value(keyword.arg or "", source, tuple(sorted(modules))))
    return Meaning((Step(arguments=tuple(values)),))
