"""Lists the public functions, classes and methods of a package that take an argument."""

from __future__ import annotations

import ast
import dataclasses
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.suggesting.symbols import Definition, Package
from fuzzfarm.targets.support.source.scopes import Function, Scope
from fuzzfarm.targets.toolkit.harvest.files import text_in

MOST_BYTES: Final = 3_000_000
"""The amount of source code that is searched. Modules near the top come first."""
_INTERNAL: Final = re.compile(r"(?:^|\.)(?:vendor(?:ed)?|extern|setup|conftest)(?:\.|$)|\._")
_NO_PARSER: Final = re.compile(r"(?:Error|Exception|Warning|Enum|Flag|Protocol|TestCase)$")


@dataclasses.dataclass(frozen=True, slots=True)
class Candidate:
    """A callable under one of its public names."""

    module: Scope
    qualname: str
    body: Definition | None
    """The function that runs, or None if it is compiled and has no stub."""
    is_class: bool = False
    is_imported: bool = False
    """Whether the module takes it from another one."""

    @property
    def name(self) -> str:
        """The name for `fuzz run`."""
        return f"{self.module.module_name}:{self.qualname}"

    @property
    def last(self) -> str:
        """The name without its module and class."""
        return self.qualname.rpartition(".")[2]

    @property
    def needs_instance(self) -> bool:
        """Whether it is an ordinary method that is named through its class."""
        return "." in self.qualname and self.body is not None and not self.body.scope.is_static

    @property
    def docstring(self) -> str:
        """The docstring of the function or class, or ""."""
        body = self.body and (self.body.owner if self.is_class else self.body.scope)
        return (body and ast.get_docstring(body.node)) or ""


def parameters(found: Definition) -> tuple[list[ast.arg], list[ast.arg]]:
    """Return the positional parameters and the required ones, both without `self` and `cls`."""
    if not isinstance(found.scope.node, Function):
        return [], []
    given = found.scope.node.args
    positional = [*given.posonlyargs, *given.args]
    skipped = 1 if found.owner is not None and "staticmethod" not in found.scope.decorators else 0
    required = positional[skipped : len(positional) - len(given.defaults)]
    named = zip(given.kwonlyargs, given.kw_defaults, strict=True)
    return positional[skipped:], [*required, *(it for it, default in named if default is None)]


def of_package(package: Package, prefixes: tuple[str, ...]) -> Iterator[Candidate]:
    """Yield the public callables of the modules whose names begin with one of the prefixes."""
    left = MOST_BYTES
    for name in sorted(package.files, key=lambda name: (name.count("."), name)):
        below = [name[len(it) :] for it in prefixes if f"{name}.".startswith(f"{it}.")]
        if not below or _INTERNAL.search(below[0]) or left < 0:
            continue
        file = package.files[name]
        has_code = file.stem == "__init__" or re.search(r"def |__all__|\._", text_in(file))
        if has_code and (module := package.module(name)):
            left -= module.file.stat().st_size if module.names else 0
            names = (*(module.exported or ()), *module.names, *package.starred_names(module))
            for public in dict.fromkeys(it for it in names if not it.startswith("_")):
                yield from _named(package, module, public)


def _named(package: Package, module: Scope, name: str) -> Iterator[Candidate]:
    found = package.lookup(module, name)
    is_listed = name in (module.exported or ())
    if isinstance(found, str):
        if (module.is_package or is_listed) and _is_compiled(package, found):
            yield Candidate(module, name, None, is_imported=True)
        return
    if found is None or found.scope.parent is None:
        return
    is_imported = found.scope.module is not module
    is_below = (
        found.scope.module_name.startswith(f"{module.module_name}.")
        or "._" in found.scope.module_name
    )
    if is_imported and not is_below and not is_listed and "." in module.module_name:
        return  # the module imports it for its own use
    is_class = found.scope.is_class and not found.is_instance
    bases = [it if isinstance(it, str) else "" for it in package.bases(found.scope)]
    if is_class and any(map(_NO_PARSER.search, (name, *bases))):
        return
    body = package.body_of(found)
    if body is not None:
        yield Candidate(module, name, body, is_class, is_imported)
    can_create = body is None or not parameters(body)[1]
    for member, method in package.methods(found.scope).items() if is_class else ():
        is_hidden = member[0] == "_" or method.scope.decorators & {
            "property",
            "setter",
            "abstractmethod",
        }
        if not is_hidden and (can_create or method.scope.is_static):
            yield Candidate(module, f"{name}.{member}", method, is_imported=is_imported)


def _is_compiled(package: Package, dotted: str) -> bool:
    """Return whether a name comes from a module without source that belongs to the package."""
    top = dotted.partition(".")[0]
    return "." in dotted and (top in package.files or top.lstrip("_") in package.files)
