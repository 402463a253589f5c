"""The helper functions that the scripts for sqlparse may use. Each script gets only its own."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.toolkit.scripts import Setting

_DEFINITIONS: Final = (
    r'''def tokens(sql):
    quoted = r"""[xbne]?'(?:[^']|'')*'|"(?:[^"]|"")*"|--[^\n]*|/\*.*?\*/"""
    return re.findall(rf"(?si){quoted}|[\d.]+e[+-]\d+|\.?\d[\w.]*|\w+|\S", sql)''',
    """def code(sql):
    return [token for token in tokens(sql) if not token.startswith(("--", "/*"))]""",
    """def outline(sql):
    return [token.partition("'")[0] for token in code(sql)]""",
    """def comments(sql):
    return ["".join(token.split()) for token in tokens(sql) if token.startswith(("--", "/*"))]""",
    """def squeezed(sql):
    return "".join(sql.split())""",
    """def python_value(source):
    return "".join(ast.literal_eval(line.value) for line in ast.parse(source).body)""",
    r"""def php_value(source):
    strings = re.findall(r'(?s)= *"((?:[^"\\$]|\\.|\$(?![A-Za-z_{]))*)";', source)
    return re.sub(r'\\([\\"$])|\\[nrtvf]', r"\1", "".join(strings))""",
    """def groups(nodes):
    for node in nodes:
        if node.is_group:
            yield node
            yield from groups(node.tokens)""",
    """def find(statements, kind, text):
    found = (group for group in groups(statements) if type(group).__name__ == kind)
    return next(group for group in found if str(group).strip() == text)""",
)
SETTING: Final = Setting(
    ["import sqlparse"],
    definitions=_DEFINITIONS,
    rejecting="contextlib.suppress(sqlparse.exceptions.SQLParseError)",
)
ACCESSORS: Final = {
    "get_cases": "len(group.get_cases(skip_ws=True))",
    "get_identifiers": "len(list(group.get_identifiers()))",
    "get_parameters": "len(list(group.get_parameters()))",
    "get_window": "str(group.get_window())",
    "left": 'f"{group.left} {group.right}"',
}
"""The expressions for the accessors whose result is not compared as it is."""
