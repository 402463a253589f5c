"""Reads a package's source code and stubs, and infers the one object that an expression denotes."""

from __future__ import annotations

import ast
import dataclasses
import pathlib
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support.source.scopes import Function, Scope
from fuzzfarm.targets.support.source.symbols import Symbols, Value
from fuzzfarm.targets.support.source.trees import last_name, parsed
from fuzzfarm.targets.toolkit.harvest.files import text_in

MOST_BYTES: Final = 400_000
"""The size above which a module is assumed to hold tables rather than code."""
_BUILT_IN: Final = frozenset(("open", "input", "raw_input"))
"""The built-in functions that have side effects."""


class Definition(NamedTuple):
    """A module, function, method or class."""

    scope: Scope
    owner: Scope | None = None
    """The class on which a method was looked up."""
    is_instance: bool = False
    """Whether this stands for an instance of the class, or for a method of an instance."""


Symbol = Definition | str | None
"""The meaning of a name. A string is the dotted name of something without source in the package."""


class Package(Symbols[Scope]):
    """The modules of some top-level packages. Each is parsed when it is first needed."""

    def __init__(self, files: Iterable[tuple[str, pathlib.Path]]) -> None:
        super().__init__()
        # A stub is used only if there is no source, so it sorts first and is overwritten.
        self.files = dict(sorted(files, key=lambda pair: pair[1].suffix == ".py"))
        self._modules: dict[str, Scope] = {}
        self._methods: dict[Scope, dict[str, Definition]] = {}
        self._known: dict[tuple[Scope, str, Scope | None], Symbol] = {}

    def module(
        self,
        name: str,
        near: Scope | None = None,  # noqa: ARG002 - the base class passes it; names are unique here
    ) -> Scope | None:
        """Return a module by its dotted name."""
        if name in self.files and name not in self._modules:
            self._modules[name] = _read(name, self.files[name])
        return self._modules.get(name)

    def lookup(self, scope: Scope, name: str, owner: Scope | None = None) -> Symbol:
        """Return the likeliest meaning of a name in a scope. `owner` is the class of `self`."""
        if (key := (scope, name, owner if scope.parent else None)) not in self._known:
            self._known[key] = None  # ends circular assignments
            meanings = self.member(scope, name)
            is_variable = scope.is_function and all(isinstance(it, Value) for it in meanings)
            # The last definition counts, but the first value of a variable shows its type.
            found = [self._inferred(it, owner) for it in meanings[:: 1 if is_variable else -1]]
            # Of a compiled function and its fallback in Python, the one with source is preferred.
            usable: list[Definition | str] = [it for it in found if it]
            self._known[key] = min(usable, key=_is_compiled) if usable else None
        return self._known[key]

    def infer(self, node: ast.AST | None, scope: Scope, owner: Scope | None = None) -> Symbol:
        """Return the meaning of an expression that consists of names, attributes and calls."""
        match node:
            case ast.Name(id="self" | "cls"):
                return Definition(owner) if owner else None
            case ast.Name(id=name):
                binder = scope.binder(name)
                is_built_in = name in _BUILT_IN and binder.parent is None
                return self.lookup(binder, name, owner) or (name if is_built_in else None)
            case ast.Attribute(value=value, attr=name):
                return self.attribute(self.infer(value, scope, owner), name)
            case ast.Call(func=ast.Name(id="super")) if owner:
                return next(iter(self.bases(owner)), None)
            case ast.Call(func=callee):
                return self.result(self.infer(callee, scope, owner))
            case ast.Subscript(value=value) if not scope.is_function:
                return self.infer(value, scope)
        return None

    def attribute(self, owner: Symbol, name: str) -> Symbol:
        """Return the meaning of `owner.name`."""
        if not isinstance(owner, Definition):
            return owner and f"{owner}.{name}"
        if owner.scope.parent is None:
            return self.lookup(owner.scope, name)
        method = self.methods(owner.scope).get(name)
        return method and method._replace(is_instance=owner.is_instance)

    def result(self, called: Symbol) -> Symbol:
        """Return the instance that a class or an annotated function returns."""
        if isinstance(called, Definition) and isinstance(called.scope.node, Function):
            hint = called.scope.node.returns
            hint = ast.Name(str(hint.value)) if isinstance(hint, ast.Constant) else hint
            called = self.infer(hint, called.scope.module)
        if isinstance(called, Definition) and called.scope.is_class:
            return called._replace(is_instance=True)
        return None

    def methods(self, owner: Scope) -> dict[str, Definition]:
        """Return the methods of a class, including those that it inherits within the package."""
        if owner not in self._methods and owner.is_class:
            inner = (pair for it in reversed(self.lineage(owner)) for pair in it.bindings)
            self._methods[owner] = {
                name: Definition(it, owner)
                for name, it in inner
                if isinstance(it, Scope) and it.is_function
            }
        return self._methods.get(owner, {})

    def bases(self, owner: Scope) -> list[Symbol]:
        """Return the direct base classes of a class. A built-in one is given by its name."""
        nodes = owner.node.bases if isinstance(owner.node, ast.ClassDef) else []
        return [self.infer(node, owner.module) or last_name(node) for node in nodes]

    def body_of(self, found: Symbol) -> Definition | None:
        """Return the function that runs when something is called."""
        if not isinstance(found, Definition):
            return None
        if found.scope.is_function:
            return found
        methods = self.methods(found.scope)
        names = ("__call__",) if found.is_instance else ("__init__", "__new__")
        method = next((methods[name] for name in names if name in methods), None)
        return method and method._replace(is_instance=True)

    def _inferred(self, found: Scope | Value[Scope] | str, owner: Scope | None) -> Symbol:
        if isinstance(found, Value):
            return self.infer(found.node, found.scope, owner)
        if isinstance(found, str):
            return found
        return Definition(found, found.parent if found.is_method else None)


def _is_compiled(found: Definition | str) -> bool:
    return isinstance(found, str) or found.scope.file.suffix == ".pyi"


def _read(name: str, file: pathlib.Path) -> Scope:
    """Return a module, completed from its stub, which declares names that it provides lazily."""
    module = Scope(name, file, ast.Module(_body(file), []), None)
    if (stub := file.with_suffix(".pyi")) == file or not stub.is_file():
        return module
    own, body = module.names.keys() - {"__all__"}, [*module.node.body]
    for node in _body(stub):
        declared = dataclasses.replace(module, node=ast.Module([node], [])).names
        body += [] if declared and own.issuperset(declared) else [node]
    return dataclasses.replace(module, node=ast.Module(body, []))


def _body(file: pathlib.Path) -> list[ast.stmt]:
    is_small = file.is_file() and file.stat().st_size <= MOST_BYTES
    tree = parsed(text_in(file)) if is_small else None
    return list(_on_import(tree.body if tree else []))


def _on_import(body: list[ast.stmt]) -> Iterator[ast.stmt]:
    """Yield the statements that an import runs, with each fallback before what it replaces."""
    for node in body:
        if isinstance(node, ast.If):
            is_script = "__main__" in ast.dump(node.test)
            yield from () if is_script else _on_import([*node.body, *node.orelse])
        elif isinstance(node, ast.Try):
            handlers = (it for handler in node.handlers for it in handler.body)
            yield from _on_import([*handlers, *node.body, *node.orelse])
        else:
            yield node
