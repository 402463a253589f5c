"""Finds code that tests the name of a front end, an engine or an input format."""

import ast
import functools
import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[2]
LAYERS = ("harness", "triage", "reports", "targets/discovery", "targets/toolkit", "targets/support")
EXEMPT = {"tests", "engines", "bench"}
"""The folders that are skipped. Benchmarks compare engines with tools of the same names."""
_TARGETS = "pyfunction|pyharness|pytest|libfuzzer|gofuzz|wire|api|cluster"
_OTHERS = "atheris|choices|go|scenarios|schedules|strategy|bytes|messages"
NAME = re.compile(rf"(?:{_TARGETS})(?:[:@]\S*)?|{_OTHERS}")
"""A name, or the beginning of a selection."""


def counts():
    """Return the number of such tests in each shared module that has any."""
    paths = (path.relative_to(ROOT) for layer in LAYERS for path in (ROOT / layer).rglob("*.py"))
    shared = (path for path in paths if not EXEMPT.intersection(path.parts))
    found = {path.as_posix(): lines_in((ROOT / path).read_text("utf-8")) for path in shared}
    return {path: len(lines) for path, lines in found.items() if lines}


def lines_in(source):
    """Return the numbers of the lines that test a name, or whether an engine forks."""
    tree = ast.parse(source)
    known = _constants(tree) | _imported(tree)
    for node in ast.walk(tree):
        if isinstance(node, ast.For | ast.comprehension) and _has_name(node.iter, known):
            known |= {it.id for it in ast.walk(node.target) if isinstance(it, ast.Name)}
    return sorted({node.lineno for node in ast.walk(tree) if _is_test(node, known)})


def _is_test(node, known):
    match node:
        case (
            ast.Compare(ast.Attribute(attr="forking"))
            | ast.UnaryOp(ast.Not(), ast.Attribute(attr="forking"))
            | ast.If(ast.Attribute(attr="forking"))
        ):
            return True
        case ast.Compare(left, _, others):
            return any(_has_name(it, known) for it in (left, *others))
        case ast.MatchValue(value) | ast.Call(ast.Attribute(attr="startswith"), [value]):
            return _has_name(value, known)
    return False


def _has_name(node, known, enough=any):
    """Return whether an expression is a name, a constant in `known`, or a collection of names."""
    match node:
        case ast.Constant(str(text)):
            return bool(NAME.fullmatch(text))
        case ast.Name() | ast.Attribute():
            return ast.unparse(node) in known
        case ast.Tuple(items) | ast.List(items) | ast.Set(items) | ast.Dict(items):
            return bool(items) and enough(_has_name(it, known, enough) for it in items)
        case (
            ast.Call(ast.Name("frozenset" | "set" | "tuple"), [value])
            | ast.Call(ast.Attribute(value, "items" | "keys"))
            | ast.Starred(value)
        ):
            return _has_name(value, known, enough)
    return False


def _constants(tree):
    """Return the constants of a module that hold nothing but names.

    In a mixed collection, such a word has another meaning, such as a package or an option.
    """
    known = set()
    for node in tree.body:
        match node:
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, value):
                known |= {name} if _has_name(value, known, all) else set()
    return known


def _imported(tree):
    """Return the expressions with which a module can refer to such constants of other modules."""
    known = set()
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and node.module:
            for alias in node.names:
                own = alias.asname or alias.name
                known |= {own} if alias.name in _constants_of(node.module) else set()
                known |= {f"{own}.{it}" for it in _constants_of(f"{node.module}.{alias.name}")}
    return known


@functools.cache
def _constants_of(module):
    package, *parts = module.split(".")
    path = ROOT.joinpath(*parts)
    files = (path / "__init__.py", path.parent / f"{path.name}.py") if package == "fuzzfarm" else ()
    return {
        it for file in files if file.is_file() for it in _constants(ast.parse(file.read_bytes()))
    }
