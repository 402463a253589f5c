"""Reads a function's definition from source code, to choose its check without importing it.

The answers may be incomplete. The check `call` accepts any signature, so it is the default.
"""

from __future__ import annotations

import ast
import dataclasses
import functools
import re
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.support.source import locating
from fuzzfarm.targets.support.source.imports import Imported
from fuzzfarm.targets.support.source.locating import Module
from fuzzfarm.targets.support.source.scopes import Function, Scope, statements

MAX_STEPS: Final = 8
"""The number of imports and aliases that are followed for one name."""
CONTENT, SCALAR, STRUCTURE = "content", "scalar", "structure"
_CONTENT: Final = re.compile(
    r"str|bytes|bytearray|memoryview|Any|object|AnyStr|Text|LiteralString|ByteString|\w*Buffer"
    r"|\w*IO(Base|Wrapper)?|BufferedReader|Supports\w*Read\w*|\w*Path(Like)?"
)
_SCALARS: Final = frozenset(("int", "float", "bool", "Literal"))
_DYNAMIC: Final = frozenset(("globals", "vars", "locals", "setattr", "exec", "modules"))
"""The names with which a module can define attributes that its source does not show."""
_PROTOCOLS: Final = frozenset(
    f"__{name}__"
    for name in (
        "call",
        "contains",
        "delitem",
        "getitem",
        "iter",
        "len",
        "next",
        "repr",
        "reversed",
        "setitem",
        "str",
    )
)
"""The special methods that a sequence of calls includes."""


@dataclasses.dataclass(frozen=True, slots=True)
class Definition:
    """A function, a class or an assigned expression, and the module that contains it."""

    module: Module
    node: ast.AST


class Sources:
    """The source code of the modules in some folders and on `sys.path`."""

    def __init__(self, folders: Sequence[str]) -> None:
        self._folders = folders

    def lookup(self, module: Module, name: str, steps: int = MAX_STEPS) -> Definition | None:
        """Return the definition of a module's attribute, following imports and aliases."""
        scope = _scope_of(module)
        for bound_name, bound in reversed(scope.bindings) if scope and steps else ():
            if bound_name not in (name, "*"):
                continue
            if isinstance(bound, Scope):
                return Definition(module, bound.node)
            if isinstance(bound, ast.Name):
                return self.lookup(module, bound.id, steps - 1) or Definition(module, bound)
            if isinstance(bound, ast.expr):
                return Definition(module, bound)
            if bound.name:
                origin, wanted = self._find(bound.module), name if bound_name == "*" else bound.name
                found = self.lookup(origin, wanted, steps - 1) if origin else None
                if found or bound_name != "*":
                    return found
        return None

    def resolve(self, module: Module, node: ast.expr) -> Definition | None:
        """Return the definition of `NAME`, or of `MODULE.NAME`, as a module uses it."""
        first, *rest = ast.unparse(node).split(".")
        if not rest:
            return self.lookup(module, first)
        scope = _scope_of(module)
        for name, bound in scope.bindings if scope else ():
            if name == first and isinstance(bound, Imported):
                origin = self._find(".".join((bound.dotted, *rest[:-1])))
                return self.lookup(origin, rest[-1]) if origin else None
        return None

    def names(self, module: Module, steps: int = MAX_STEPS) -> set[str] | None:
        """Return the names that a module may define, or None if its source does not show all."""
        scope = _scope_of(module)
        own = _names_in(scope) if scope and steps else None
        if scope is None or own is None:
            return None
        names = set(own)
        for origin in map(self._find, scope.stars):
            if origin is None or (more := self.names(origin, steps - 1)) is None:
                return None
            names |= more
        return None if "__getattr__" in names else names

    def takes_values(self, module: Module, qualname: str) -> bool:
        """Return whether a function's hints ask for values other than text, bytes or a file."""
        first, *rest = qualname.split(".")
        found = self.lookup(module, first)
        if found is None or len(rest) > 1:
            return False
        hints = _hints(found.node, rest[0] if rest else "")
        if not hints or None in hints:
            return False
        kinds = [self._kind(found.module, hint) for hint in hints if hint is not None]
        return STRUCTURE in kinds or CONTENT not in kinds

    def has_methods(self, module: Module, qualname: str) -> bool:
        """Return whether a name is a class that defines or inherits a public instance method."""
        return any(
            isinstance(it, Function)
            and is_step(it.name)
            and it.name not in ("__repr__", "__str__")
            and not {"staticmethod", "classmethod", "property"}
            & {*map(_last_name, it.decorator_list)}
            for owner in self._classes(module, qualname)
            for it in owner.body
        )

    def takes_input(self, module: Module, qualname: str) -> bool:
        """Return whether the constructor of a class may have a parameter."""
        for owner in self._classes(module, qualname):
            if _hints(owner, ""):
                return True
            if _method(owner, "__init__") or _method(owner, "__new__"):
                return False
            if any(isinstance(it, ast.AnnAssign) for it in owner.body) and owner.decorator_list:
                return True  # a dataclass whose fields all have defaults
        return False

    def _classes(self, module: Module, name: str, steps: int = MAX_STEPS) -> Iterator[ast.ClassDef]:
        """Yield a class, and then those of its bases that are in the same package."""
        found = self.lookup(module, name) if steps else None
        if found is not None and isinstance(found.node, ast.ClassDef):
            is_own = found.module.name.partition(".")[0] == module.name.partition(".")[0]
            if is_own or steps == MAX_STEPS:
                yield found.node
                for base in found.node.bases:
                    yield from self._classes(found.module, _last_name(base), steps - 1)

    def _kind(self, module: Module, hint: ast.AST, steps: int = MAX_STEPS) -> str:
        """Return `CONTENT`, `SCALAR` or `STRUCTURE` for an annotation."""
        if (members := _members(hint)) is not None:
            kinds = {self._kind(module, member, steps) for member in members}
            return next((kind for kind in (CONTENT, SCALAR) if kind in kinds), STRUCTURE)
        name = _last_name(hint)
        if not steps or _CONTENT.fullmatch(name):
            return CONTENT
        if name in _SCALARS:
            return SCALAR
        found = self.lookup(module, name) if isinstance(hint, ast.Name) else None
        if found is None or found.module.name == "typing":
            return STRUCTURE
        if not isinstance(found.node, ast.ClassDef):
            return self._kind(found.module, found.node, steps - 1)
        bases = [_last_name(base) for base in found.node.bases]
        if "Protocol" in bases and _method(found.node, "read"):
            return CONTENT
        return SCALAR if any(base.endswith("Enum") for base in bases) else STRUCTURE

    def _find(self, name: str) -> Module | None:
        return locating.find(name, self._folders) if name else None


def is_step(name: str) -> bool:
    """Return whether a sequence of calls may include the method with this name."""
    return not name.startswith("_") or name in _PROTOCOLS


@functools.cache
def _scope_of(module: Module) -> Scope | None:
    tree = locating.syntax_of(module)
    return Scope(module.name, module.file, tree, None) if tree and module.file else None


def _method(owner: ast.ClassDef, name: str) -> Function | None:
    methods = (it for it in reversed(owner.body) if isinstance(it, Function) and it.name == name)
    return next(methods, None)


def _hints(node: ast.AST, method_name: str) -> list[ast.expr | None]:
    """Return the annotations of the parameters that need a value. The list is empty if unknown."""
    if isinstance(node, Function):
        return _required(node, skip=0)
    if not isinstance(node, ast.ClassDef):
        return []
    if method_name:
        method = _method(node, method_name)
        if method is None:
            return []
        is_static = "staticmethod" in map(_last_name, method.decorator_list)
        if hints := _required(method, skip=0 if is_static else 1):
            return hints
    if constructor := _method(node, "__init__") or _method(node, "__new__"):
        return _required(constructor, skip=1)
    return [it.annotation for it in node.body if isinstance(it, ast.AnnAssign) and not it.value]


def _required(function: Function, skip: int) -> list[ast.expr | None]:
    """Return the annotations of the required parameters, or else that of the first parameter."""
    given = function.args
    positional = [*given.posonlyargs, *given.args]
    required = positional[skip : len(positional) - len(given.defaults)]
    keywords = zip(given.kwonlyargs, given.kw_defaults, strict=True)
    required += [parameter for parameter, default in keywords if default is None]
    others = [*positional[skip:], *filter(None, [given.vararg]), *given.kwonlyargs]
    return [parameter.annotation for parameter in required or others[:1]]


def _members(hint: ast.AST) -> list[ast.expr] | None:
    """Return the annotations that a union, a string or another wrapper stands for, or None."""
    match hint:
        case ast.Constant(value=str(text)):
            try:
                return [ast.parse(text.strip(), mode="eval").body]
            except (SyntaxError, ValueError):
                return [ast.Name("Any")]
        case ast.BinOp(left=left, right=right):
            return [left, right]
        case ast.Subscript(slice=inner) if _last_name(hint) in ("Union", "Optional", "Annotated"):
            members = inner.elts if isinstance(inner, ast.Tuple) else [inner]
            return members[:1] if _last_name(hint) == "Annotated" else members
        case ast.Call(args=[_, *others], keywords=keywords):  # NewType and TypeVar
            bounds = [keyword.value for keyword in keywords if keyword.arg == "bound"]
            return [*others, *bounds] or [ast.Name("Any")]
    return None


def _last_name(node: ast.AST) -> str:
    if isinstance(node, ast.Subscript):
        return _last_name(node.value)
    return str(getattr(node, "id", getattr(node, "attr", "")))


@functools.cache  # `fuzz suggest` asks for many functions of one module
def _names_in(scope: Scope) -> frozenset[str] | None:
    """Return the names that a module binds itself, or None if it may bind others dynamically."""
    names = set(scope.names)
    for node in ast.walk(scope.node):
        if getattr(node, "id", getattr(node, "attr", "")) in _DYNAMIC:
            return None
        if isinstance(node, ast.Global):
            names.update(node.names)
    others = (it for it in statements(scope.node.body) if it not in scope.children)
    variables = (it for node in others for it in ast.walk(node) if isinstance(it, ast.Name))
    return frozenset(names.union(it.id for it in variables if isinstance(it.ctx, ast.Store)))
