"""Keeps a finding from blaming an application's line for what its adapter may have caused.

Neither the line that has returned an answer nor a rare branch shows that the application got the
right arguments, or that its answer was passed on. Only an adapter that just forwards calls does.
"""

from __future__ import annotations

import ast
import builtins
import dataclasses
import pathlib
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from fuzzfarm.harness.failures.demonstration import Demonstration
from fuzzfarm.targets.frontends.pyfunction.settings import FunctionSettings
from fuzzfarm.targets.kit.story_scripts import raising_line
from fuzzfarm.targets.support.source.scopes import Function
from fuzzfarm.targets.toolkit.kinds import Subject
from fuzzfarm.targets.toolkit.source_lines import Part, SourceLine

_GUESSES: Final = (Part.RETURNED, Part.SUSPECTED)
_LOGIC: Final = (
    *(ast.If, ast.IfExp, ast.Match, ast.Try, ast.For, ast.AsyncFor, ast.While, ast.comprehension),
    *(ast.BinOp, ast.BoolOp, ast.UnaryOp, ast.AugAssign, ast.JoinedStr, ast.Slice),
)
_CONVERSIONS: Final = frozenset(
    {"str", "bytes", "list", "bool", "encode", "decode", "BytesIO", "Path", "partial", "super"}
)
"""The calls that change the type of a value, but not its meaning."""


def with_fair_lines(found: Demonstration, error: BaseException, subject: Subject) -> Demonstration:
    """Return a demonstration that names the adapter in place of the application's guessed lines.

    A line that has raised stays, because it is a fact. Code that needs no adapter is not affected.
    """
    if not subject.of_target:
        return found
    settings = FunctionSettings.of_subject(subject)

    def is_behind(line: SourceLine | None) -> bool:
        return line is not None and _is_application(line.module, settings.module)

    def kept(line: SourceLine | None) -> SourceLine | None:
        return None if line and line.part in _GUESSES and is_behind(line) else line

    line = found.line or raising_line(error, settings.own)
    if line is not None and line.part in (Part.SWITCH, Part.WAITS):
        return found
    if not (is_behind(line) or is_behind(found.suspect)):
        return found
    module = sys.modules[settings.module]
    if not (module.__file__ or "").endswith(".py"):
        return found
    tree = ast.parse(pathlib.Path(str(module.__file__)).read_bytes())
    if not has_logic(tree, settings.qualname.partition(".")[0], vars(module)):
        return found
    return dataclasses.replace(
        found, line=kept(found.line), suspect=kept(found.suspect), adapter=settings.module
    )


def _is_application(module: str, subject: str) -> bool:
    """Return whether a module is behind the subject's. Only an adapter has other packages."""
    if subject.endswith("adapter"):
        return module != subject
    return module.partition(".")[0] != subject.partition(".")[0]


def has_logic(module: ast.Module, name: str, namespace: Mapping[str, object]) -> bool:
    """Return whether a definition, or one that it uses, does more than forward its arguments."""
    definitions = {defined: node for node in module.body for defined in _names_defined_by(node)}
    waiting = [name]
    while waiting:
        definition = definitions.pop(waiting.pop(), None)
        for node in ast.walk(definition) if definition else ():
            if isinstance(node, Function | ast.Lambda) and _computes(node, namespace):
                return True
            if isinstance(node, ast.Name):
                waiting.append(node.id)
    return False


def _names_defined_by(statement: ast.stmt) -> Sequence[str]:
    if isinstance(statement, Function | ast.ClassDef):
        return [statement.name]
    return [*map(ast.unparse, statement.targets)] if isinstance(statement, ast.Assign) else []


def _computes(function: Function | ast.Lambda, namespace: Mapping[str, object]) -> bool:
    """Return whether a function changes a value, decides something, or drops an argument."""
    body = function.body if isinstance(function.body, list) else [function.body]
    nodes = [node for statement in body for node in ast.walk(statement)]
    parameters = {node.arg for node in ast.walk(function.args) if isinstance(node, ast.arg)}
    parameters -= {"self", "cls"}
    if parameters - {node.id for node in nodes if isinstance(node, ast.Name)}:
        return True
    calls = (node for node in nodes if isinstance(node, ast.Call))
    called = (namespace.get(next(_path_of(call.func))) for call in calls)
    packages = {_package_of(thing) for thing in called if thing is not None}
    if len(packages - sys.stdlib_module_names - {namespace.get("__name__")}) > 1:
        return True  # one of them converts a value for the other
    return any(_is_logic(node, parameters, namespace) for node in nodes)


def _is_logic(node: ast.AST, parameters: set[str], namespace: Mapping[str, object]) -> bool:
    match node:
        case ast.Subscript(slice=index):  # `store[key]` only forwards
            return not isinstance(index, ast.Name)
        case ast.Compare(ops=[operator, *_]):
            return not isinstance(operator, ast.In)
        case ast.Assign(value=value) | ast.AnnAssign(value=value):  # it may keep records of its own
            return isinstance(value, ast.List | ast.Dict | ast.Set)
        case ast.Tuple(ctx=ast.Store()):
            return True
        case ast.Call(func=function):
            root, *attributes = _path_of(function)
            if (root, *attributes)[-1] in _CONVERSIONS:
                return False
            is_text_method = bool(attributes) and hasattr(str, attributes[-1])
            if root in namespace:
                return _is_standard(namespace[root])
            is_on_text = is_text_method and root != "self"
            return is_on_text or root in parameters or hasattr(builtins, root)
    return isinstance(node, _LOGIC)


def _path_of(node: ast.expr) -> Iterator[str]:
    """Yield the parts of a dotted name. The first is empty for the attribute of a result."""
    if isinstance(node, ast.Attribute):
        yield from _path_of(node.value)
    yield str(getattr(node, "attr", getattr(node, "id", "")))


def _is_standard(thing: object) -> bool:
    return _package_of(thing) in sys.stdlib_module_names


def _package_of(thing: object) -> str:
    """Return the top-level package of a module, a function or an object."""
    module = getattr(thing, "__module__", None) or getattr(thing, "__name__", "builtins")
    return str(module).partition(".")[0]
