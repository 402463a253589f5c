"""Looks at how the tests and doctests call a function that has no hints, without running them."""

from __future__ import annotations

import ast
import contextlib
import doctest
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.definitions import Sources
from fuzzfarm.targets.support.source.locating import Module
from fuzzfarm.targets.support.source.trees import parsed
from fuzzfarm.targets.toolkit.harvest import files

MOST_FILES: Final = 12
_CONTAINERS: Final = (ast.Dict, ast.List, ast.Tuple, ast.Set, ast.ListComp, ast.DictComp)


def pass_values(module: Module, qualname: str, folders: Sequence[str]) -> bool:
    """Return whether the first argument is more often a number or a container than a text."""
    found = Sources(folders).lookup(module, qualname)
    if found is None or not isinstance(found.node, ast.FunctionDef):
        return False
    first = [*found.node.args.posonlyargs, *found.node.args.args][:1]
    if not first or first[0].annotation is not None:
        return False
    votes = [it for code in _code(found.node, module, folders) for it in _votes(code, qualname)]
    return 2 * sum(votes) > len(votes)


def _code(function: ast.FunctionDef, module: Module, folders: Sequence[str]) -> Iterator[str]:
    with contextlib.suppress(ValueError):  # its indentation is inconsistent
        examples = doctest.DocTestParser().get_examples(ast.get_docstring(function) or "")
        yield "".join(it.source for it in examples)
    location = files.locate(module.name.partition(".")[0], folders)
    tests = files.of_packages([location]).tests if location and files.checkout_of(location) else []
    texts = (it for it in map(files.text_in, tests) if re.search(rf"\b{function.name}\(", it))
    yield from (text for text, _ in zip(texts, range(MOST_FILES), strict=False))


def _votes(code: str, name: str) -> Iterator[bool]:
    """Yield, for each call whose first argument is known, whether that is no text."""
    assigned: dict[str, ast.expr] = {}
    nodes = [*ast.walk(parsed(code) or ast.Module([], []))]
    for node in sorted(nodes, key=lambda it: getattr(it, "lineno", 0)):
        match node:
            case ast.Assign(targets=[ast.Name(id=variable)], value=value):
                assigned[variable] = value
            case ast.Call(func=ast.Name(id=called) | ast.Attribute(attr=called), args=[given, *_]):
                value = assigned.get(given.id, given) if isinstance(given, ast.Name) else given
                if called == name and isinstance(value, ast.Constant):
                    yield not isinstance(value.value, str | bytes)
                elif called == name and isinstance(value, _CONTAINERS):
                    yield True
