"""Resolves the names in a package to their definitions, from source code and stubs alone."""

from __future__ import annotations

import ast
import collections
import dataclasses
import pathlib
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.seeds.files import text_in
from fuzzfarm.targets.frontends.pyfunction.seeds.literals import last_name, parsed
from fuzzfarm.targets.support.source.imports import bound_by

MOST_BYTES: Final = 400_000
"""The size above which a module is assumed to hold tables rather than code."""
FEW_STARS: Final = 4
"""The number of `*` imports above which a module gets an index of the names that they provide."""
Function = ast.FunctionDef | ast.AsyncFunctionDef


@dataclasses.dataclass(eq=False, slots=True)
class Module:
    """A module of the package, with the statements that bind each of its names."""

    name: str
    file: pathlib.Path
    bindings: dict[str, list[ast.AST | str]] = dataclasses.field(default_factory=dict)
    """A string is the dotted name of something that is imported."""
    stars: list[str] = dataclasses.field(default_factory=list)
    """The modules from which it imports `*`."""
    exported: list[str] = dataclasses.field(default_factory=list)
    """The names in `__all__`."""


@dataclasses.dataclass(frozen=True, slots=True)
class Definition:
    """A function, method or class."""

    module: Module
    node: Function | ast.ClassDef
    owner: Definition | None = None
    """The class on which a method was looked up."""
    is_instance: bool = False
    """Whether this stands for an instance of the class, or for a method of an instance."""


Symbol = Module | Definition | str | None
"""The meaning of a name. A string is the dotted name of something without source in the package."""


class Package:
    """The modules of some top-level packages. Each is parsed when it is first needed."""

    def __init__(self, files: Iterable[tuple[str, pathlib.Path]]) -> None:
        # A stub is used only if there is no source, so it sorts first and is overwritten.
        self.files = dict(sorted(files, key=lambda pair: pair[1].suffix == ".py"))
        self._modules: dict[str, Module] = {}
        self._members: dict[Definition, dict[str, Definition]] = {}
        self._known: dict[tuple[Module, str], Symbol] = {}
        self._providers: dict[Module, dict[str, list[Module]]] = {}

    def module(self, name: str) -> Module | None:
        """Return a module by its dotted name."""
        if name in self.files and name not in self._modules:
            self._modules[name] = _read(name, self.files[name])
        return self._modules.get(name)

    def names(self, module: Module) -> list[str]:
        """Return the public names of a module, including those that it imports with `*`."""
        names = [*module.exported, *module.bindings]
        for other in self._starred(module, past_all=False):
            names += other.exported or other.bindings
        return [name for name in dict.fromkeys(names) if not name.startswith("_")]

    def _starred(self, module: Module, *, past_all: bool) -> Iterator[Module]:
        """Yield each module that a chain of `*` imports leads to once, depth first.

        Unless `past_all` is set, a chain ends at a module that has `__all__`.
        """
        seen, pending = {module}, module.stars[::-1]
        while pending:
            if (other := self.module(pending.pop())) and other not in seen:
                seen.add(other)
                yield other
                pending += other.stars[::-1] if past_all or not other.exported else ()

    def _providing(self, module: Module, name: str) -> Iterable[Module]:
        """Return those modules of a module's `*` imports that may provide a name."""
        stars = filter(None, map(self.module, module.stars))
        if len(module.stars) <= FEW_STARS:
            return stars
        if module not in self._providers:
            index = self._providers[module] = {}
            for star in stars:
                reached = (star, *self._starred(star, past_all=True))
                for bound in {bound for it in reached for bound in it.bindings}:
                    index.setdefault(bound, []).append(star)
        return self._providers[module].get(name, ())

    def lookup(self, module: Module, name: str) -> Symbol:
        """Return the meaning of a global name."""
        if (module, name) not in self._known:
            self._known[module, name] = None  # ends circular imports and assignments
            found = [self._bound(module, it) for it in module.bindings.get(name, ())]
            stars = () if found else self._providing(module, name)
            found += (self.lookup(other, name) for other in stars)
            # Of a compiled function and its fallback in Python, the one with source is preferred.
            found.sort(key=lambda it: isinstance(it, str) or _is_stub(it))
            self._known[module, name] = next((it for it in found if it), None)
        return self._known[module, name]

    def named(self, dotted: str) -> Symbol:
        """Return the meaning of a full dotted name, as in an import statement."""
        parent, _, name = dotted.rpartition(".")
        around = self.module(parent)
        found = (around and self.lookup(around, name)) or self.module(dotted)
        return found or (None if around and around.bindings else dotted)

    def resolve(self, module: Module, node: ast.AST | None) -> Symbol:
        """Return the meaning of an expression that consists of names, attributes and calls."""
        if isinstance(node, ast.Name):
            return self.lookup(module, node.id)
        if isinstance(node, ast.Attribute):
            return self.attribute(self.resolve(module, node.value), node.attr)
        if isinstance(node, ast.Call):
            return self.result(self.resolve(module, node.func))
        if isinstance(node, ast.Subscript):
            return self.resolve(module, node.value)
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            return self.lookup(module, node.value)
        return None

    def attribute(self, owner: Symbol, name: str) -> Symbol:
        """Return the meaning of `owner.name`."""
        if isinstance(owner, Module):
            inner = f"{owner.name}.{name}"
            return self.lookup(owner, name) or self.module(inner)
        if isinstance(owner, Definition):
            member = self.members(owner).get(name)
            return member and dataclasses.replace(member, is_instance=owner.is_instance)
        return owner and f"{owner}.{name}"

    def result(self, called: Symbol) -> Symbol:
        """Return the instance that a class or an annotated function returns."""
        if isinstance(called, Definition) and not isinstance(called.node, ast.ClassDef):
            called = self.resolve(called.module, called.node.returns)
        if isinstance(called, Definition) and isinstance(called.node, ast.ClassDef):
            return dataclasses.replace(called, is_instance=True)
        return None

    def members(self, owner: Definition) -> dict[str, Definition]:
        """Return the methods of a class, including those that it inherits within the package."""
        owner = dataclasses.replace(owner, is_instance=False)
        if owner not in self._members and isinstance(owner.node, ast.ClassDef):
            found = self._members[owner] = {}
            for base in reversed(self.bases(owner)):
                inherited = self.members(base) if isinstance(base, Definition) else {}
                found |= {k: Definition(it.module, it.node, owner) for k, it in inherited.items()}
            for node in _statements(owner.node.body):
                if isinstance(node, Function):
                    found[node.name] = Definition(owner.module, node, owner)
        return self._members.get(owner, {})

    def bases(self, owner: Definition) -> list[Symbol]:
        """Return the direct base classes of a class. A built-in one is given by its name."""
        nodes = owner.node.bases if isinstance(owner.node, ast.ClassDef) else []
        return [self.resolve(owner.module, node) or last_name(node) for node in nodes]

    def body_of(self, found: Symbol) -> Definition | None:
        """Return the function that runs when something is called."""
        if not isinstance(found, Definition):
            return None
        if not isinstance(found.node, ast.ClassDef):
            return found
        members = self.members(found)
        names = ("__call__",) if found.is_instance else ("__init__", "__new__")
        method = next((members[name] for name in names if name in members), None)
        return method and dataclasses.replace(method, is_instance=True)

    def _bound(self, module: Module, binding: ast.AST | str) -> Symbol:
        if isinstance(binding, Function | ast.ClassDef):
            return Definition(module, binding)
        return self.named(binding) if isinstance(binding, str) else self.resolve(module, binding)


def _is_stub(found: Symbol) -> bool:
    return isinstance(found, Definition) and found.module.file.suffix == ".pyi"


def _read(name: str, file: pathlib.Path) -> Module:
    module = Module(name, file, collections.defaultdict(list))
    stub = file.with_suffix(".pyi")  # it declares the names that the module provides lazily
    for source in dict.fromkeys((file, stub)):
        is_small = source.is_file() and source.stat().st_size <= MOST_BYTES
        tree = parsed(text_in(source)) if is_small else None
        earlier = set(module.bindings)
        for node in _statements(tree.body if tree else []):
            for bound, binding in _bindings(module, node):
                if bound not in earlier:
                    module.bindings[bound].insert(0, binding)  # the last definition counts
    return module


def _statements(body: list[ast.stmt]) -> Iterator[ast.stmt]:
    """Yield the statements of a block, including those under `if` and `try`."""
    for node in body:
        if isinstance(node, ast.If) and "__main__" not in ast.dump(node.test):
            yield from _statements([*node.body, *node.orelse])
        elif isinstance(node, ast.Try):
            handlers = (it for handler in node.handlers for it in handler.body)
            yield from _statements([*handlers, *node.body, *node.orelse])
        else:
            yield node


def imported(module: Module, node: ast.AST) -> Iterator[tuple[str, str]]:
    """Yield the names that an import statement binds, each with its full dotted name."""
    for name, it in bound_by(node, module.name, is_package=module.file.stem == "__init__"):
        yield name, it.dotted


def _bindings(module: Module, node: ast.stmt) -> Iterator[tuple[str, ast.AST | str]]:
    """Yield the names that a statement binds, and record `__all__` and `*` in the module."""
    for name, dotted in imported(module, node):
        if name == "*":
            module.stars.append(dotted.removesuffix(".*"))
        else:
            yield name, dotted
    if isinstance(node, Function | ast.ClassDef):
        yield node.name, node
    elif isinstance(node, ast.Assign | ast.AnnAssign | ast.AugAssign) and node.value:
        targets = node.targets if isinstance(node, ast.Assign) else [node.target]
        for name in (it.id for it in targets if isinstance(it, ast.Name)):
            if name == "__all__":
                texts = (it.value for it in ast.walk(node.value) if isinstance(it, ast.Constant))
                module.exported += (it for text in texts for it in str(text).split())
            else:
                yield name, node.value
