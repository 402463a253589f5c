"""Finds the tests that name a callable, directly or through their file's helpers and tables."""

from __future__ import annotations

import ast
import os
import pathlib
import re
from collections.abc import Iterable, Iterator

from fuzzfarm.targets.frontends.pyfunction.programs.program import Step
from fuzzfarm.targets.toolkit.harvest.files import text_in

_Function = ast.FunctionDef | ast.AsyncFunctionDef


def word_for(step: Step) -> str:
    """Return the name with which a test makes a call. For an operator, that is the class's."""
    _, _, qualname = step.name.partition(":")
    parts = qualname.rstrip("()").split(".")
    return next((part for part in reversed(parts) if not part.startswith("__")), parts[0])


def tests_in(files: Iterable[str], word: str) -> list[str]:
    """Return the functions that may use a name, as `FILE::FUNCTION`."""
    found = []
    for file in files:
        text = text_in(pathlib.Path(file))
        if word not in text:
            continue
        try:
            tree = ast.parse(text)
        except (SyntaxError, ValueError, RecursionError):  # such a file cannot run either
            continue
        path = os.path.realpath(file)
        found += [f"{path}::{name}" for name in _users_of(word, tree)]
    return found


def _users_of(word: str, tree: ast.Module) -> list[str]:
    functions = {name: _words_in(node) for name, node in _functions_in(tree, "")}
    definitions = [({name.split(".")[-1]}, words) for name, words in functions.items()]
    for scope in ast.walk(tree):
        for node in ast.iter_child_nodes(scope):
            if isinstance(node, ast.alias) and node.asname:
                definitions.append(({node.asname}, {node.name}))
            elif isinstance(node, ast.Assign | ast.AnnAssign) and node.value is not None:
                definitions.append((_targets_of(node, scope), _words_in(node.value)))
    known: set[str] = set()
    further = {word}
    while further:
        known |= further
        further = {name for names, words in definitions if words & known for name in names} - known
    return [name for name, words in functions.items() if words & known]


def _functions_in(scope: ast.AST, prefix: str) -> Iterator[tuple[str, _Function]]:
    for node in ast.iter_child_nodes(scope):
        if isinstance(node, _Function):
            yield f"{prefix}{node.name}", node
        elif isinstance(node, ast.ClassDef):
            yield from _functions_in(node, f"{prefix}{node.name}.")
        elif isinstance(node, ast.stmt):
            yield from _functions_in(node, prefix)


def _targets_of(node: ast.Assign | ast.AnnAssign, scope: ast.AST) -> set[str]:
    """Return the assigned names, except for local variables, which no other function sees."""
    targets = node.targets if isinstance(node, ast.Assign) else [node.target]
    names = {target.attr for target in targets if isinstance(target, ast.Attribute)}
    if isinstance(scope, ast.Module | ast.ClassDef):
        names.update(target.id for target in targets if isinstance(target, ast.Name))
    return names


def _words_in(node: ast.AST) -> set[str]:
    return set(re.findall(r"\w+", ast.unparse(node)))
