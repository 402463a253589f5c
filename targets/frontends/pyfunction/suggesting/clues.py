"""The facts in the source of one function, method or class that hint at a built-in target."""

from __future__ import annotations

import ast
import functools
import re
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.suggesting.candidates import parameters
from fuzzfarm.targets.frontends.pyfunction.suggesting.scores import words_of
from fuzzfarm.targets.frontends.pyfunction.suggesting.signs import Part, Sign, Signs
from fuzzfarm.targets.frontends.pyfunction.suggesting.symbols import Definition, Package
from fuzzfarm.targets.support.source.scopes import Function, Scope

_SUMMARY_CHARACTERS: Final = 160


class Clues:
    """The facts about one definition. The expensive ones are computed when they are needed."""

    def __init__(self, scope: Scope, package: Package, signs: Signs) -> None:
        self.scope = scope
        self.package = package
        self.signs = signs
        self.methods = package.methods(scope)
        self.owner: Scope | None = scope.parent if scope.is_method else None
        positional, required = parameters(Definition(scope, self.owner))
        if isinstance(scope.node, Function) and scope.node.args.vararg and positional:
            positional.append(scope.node.args.vararg)  # as in `safe_join(root, *paths)`
        self.parameters = [parameter.arg for parameter in positional]
        self.required = len(required)
        self._name = " ".join(words_of(scope.name.rpartition(".")[2]))
        self._constructor = None
        if self.owner and not scope.is_static:
            self._constructor = package.methods(self.owner).get("__init__")

    @property
    def made_with(self) -> int:
        """The number of arguments that the instance of a method needs."""
        return len(parameters(self._constructor)[1]) if self._constructor else 0

    @property
    def used(self) -> list[Scope]:
        """The other functions and classes that it uses."""
        return [part for part in self._parts[1:] if isinstance(part, Scope)]

    @functools.cached_property
    def _parts(self) -> list[Part]:
        constructor = [self._constructor.scope] if self._constructor else []
        return self.signs.used_by([self.scope, *constructor])

    @functools.cached_property
    def _all_signs(self) -> set[Sign]:
        return self.signs.among(self._parts)

    @functools.cached_property
    def _description(self) -> str:
        docstring = ast.get_docstring(self.scope.node, clean=False) or ""
        names = words_of(" ".join([self.scope.name, *self.parameters]))
        return " ".join([*names, docstring.strip()[:_SUMMARY_CHARACTERS].lower()])

    def has(self, *signs: Sign) -> bool:
        """Return whether all these signs are in the definition, or in what it uses."""
        return self._all_signs.issuperset(signs)

    def has_own(self, *signs: Sign) -> bool:
        """Return whether all these signs are in the definition itself."""
        return self.signs.own(self.scope).issuperset(signs)

    def is_named(self, pattern: str) -> bool:
        """Return whether the words of its own name contain a pattern."""
        return re.search(pattern, self._name) is not None

    def mentions(self, pattern: str) -> bool:
        """Return whether its qualified name, parameters or docstring contain a pattern."""
        return re.search(pattern, self._description) is not None

    def is_about(self, pattern: str) -> bool:
        """Return whether it mentions a pattern, or the name of its module does."""
        module = re.sub("[._]", " ", self.scope.module_name.lower())
        return self.mentions(pattern) or re.search(pattern, module) is not None

    def has_method(self, pattern: str) -> bool:
        """Return whether the name of a method begins with a pattern."""
        return any(re.match(pattern, name) for name in self.methods)

    def inherits(self, pattern: str) -> bool:
        """Return whether the name of a direct or indirect base class contains a pattern."""
        classes = (it.node for it in self.package.lineage(self.scope))
        bases = (base for it in classes if isinstance(it, ast.ClassDef) for base in it.bases)
        return any(re.search(pattern, ast.unparse(base)) for base in bases)

    def takes(self, count: int) -> bool:
        """Return whether it is a function or a method that can be called with so many values."""
        return self.required <= count <= len(self.parameters)

    @functools.cached_property
    def has_result(self) -> bool:
        """Whether it is a function or a method that returns or yields something."""
        nodes = ast.walk(self.scope.node) if self.scope.is_function else ()
        return any(isinstance(it, ast.Return | ast.Yield) and it.value for it in nodes)


def is_stub(function: Scope) -> bool:
    """Return whether a function does nothing but raise an error or return a constant."""
    for statement in function.node.body:
        is_constant = isinstance(statement, ast.Expr | ast.Return) and (
            statement.value is None or isinstance(statement.value, ast.Constant)
        )
        if not (is_constant or isinstance(statement, ast.Pass | ast.Raise)):
            return False
    return True
