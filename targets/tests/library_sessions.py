"""Checks that the finding of a shipped library starts with the failing call."""

import ast

from fuzzfarm.targets.tests import findings

MOST_LINES = 4
MOST_WIDTH = 100


def require_short_start(found):
    """Assert that few short lines precede the first call with data, and that no test imports us."""
    codes = [step.code for step in found.session]
    start = next(index for index, code in enumerate(codes) if _has_data(code))
    lines = "\n".join(codes[:start]).splitlines()
    assert len(lines) <= MOST_LINES, codes
    assert all(len(line) <= MOST_WIDTH for line in lines), codes
    assert not any("Mock" in code for code in codes), codes
    assert "fuzzfarm" not in findings.source_of(found)


def _has_data(code):
    calls = (node for node in ast.walk(ast.parse(code)) if isinstance(node, ast.Call))
    constants = (
        node for call in calls for node in ast.walk(call) if isinstance(node, ast.Constant)
    )
    return any(isinstance(constant.value, bytes | str) for constant in constants)
