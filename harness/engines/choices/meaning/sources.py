"""Writes generated values as Python expressions, in which each name begins with its module."""

from __future__ import annotations

import ast
import collections
import contextlib
import dataclasses
import enum
import functools
import importlib
import inspect
import keyword
import math
import sys
import types
from collections.abc import Iterable, Mapping
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.choices.meaning.digests import SCALARS, STANDARD, Digester, package_of
from fuzzfarm.harness.failures.meaning import Value, successors
from fuzzfarm.targets.support.moved import current_name

LONGEST: Final = 100_000
"""The maximum number of characters of an expression."""
MAX_DEPTH: Final = 90
"""The maximum nesting of a value. Python's parser has a limit, too."""
_CONTAINERS: Final = (list, tuple, dict, set, frozenset)
_NAMED: Final = (
    type,
    types.FunctionType,
    types.BuiltinFunctionType,
    types.MethodType,
    types.MethodDescriptorType,
)


class Expression(NamedTuple):
    """An expression with the facts that `meaning.Value` describes."""

    text: str = ""
    modules: frozenset[str] = frozenset()
    is_guess: bool = False
    mutables: tuple[object, ...] = ()
    """The objects in the value whose identity may matter."""


Known = Mapping[int, tuple[object, Expression]]
"""The objects whose expressions were observed, by their IDs."""


def source_of(value: object, known: Known) -> Expression:
    """Return an expression for a value. Its text is empty if there is none."""
    writer = _Writer(known)
    # Only the code under test knows which errors its objects raise when they are examined.
    with contextlib.suppress(Exception):
        return writer.finished(writer.write(value))
    return Expression()


def source_of_call(
    function: object, arguments: Iterable[object], named: Mapping[str, object], known: Known
) -> Expression:
    """Return an expression for a call, like `source_of`."""
    writer = _Writer(known)
    with contextlib.suppress(Exception):  # as in `source_of`
        return writer.finished(writer.call(function, *arguments, **named))
    return Expression()


def rebuilt(value: Value, variables: Mapping[str, object]) -> Any:
    """Return a stored value. Raise LookupError if it cannot be rebuilt.

    This is the only code that evaluates stored text, and it runs only in a replay process.
    """
    names = dict(variables)
    try:
        for module in value.modules:
            importlib.import_module(current_name(module))
            package = module.partition(".")[0]
            names[package] = sys.modules[package]
        result = _evaluated(value, names)
    except Exception as error:  # a class may be gone, or may reject its former arguments
        raise LookupError(value.name) from error
    if value.is_guess and Digester().of(result) != value.state:
        raise LookupError(value.name)
    return result


class _MovedModules(ast.NodeTransformer):
    """Gives the modules in a stored expression their current names."""

    def __init__(self, modules: Iterable[str]) -> None:
        self._modules = frozenset(modules)

    def visit_Attribute(self, node: ast.Attribute) -> ast.AST:
        name = ast.unparse(node)
        if name in self._modules:
            return ast.parse(current_name(name), mode="eval").body
        return self.generic_visit(node)


def _evaluated(value: Value, names: dict[str, object]) -> Any:
    """Evaluate an expression whose modules may have moved, or whose keywords were renamed."""
    tree = _MovedModules(value.modules).visit(ast.parse(value.source, mode="eval"))
    for node in ast.walk(tree):
        if isinstance(node, ast.Call) and node.keywords and not node.args:
            _rename_keywords(node, eval(ast.unparse(node.func), names))
    return eval(compile(tree, "<string>", "eval"), names)


def _rename_keywords(call: ast.Call, function: Any) -> None:
    try:
        parameters = inspect.signature(function).parameters.values()
    except (TypeError, ValueError):  # compiled code may have no signature
        return
    if any(each.kind in (each.VAR_POSITIONAL, each.VAR_KEYWORD) for each in parameters):
        return
    old = [str(argument.arg) for argument in call.keywords]
    new = [each.name for each in parameters if each.name in old or each.default is each.empty]
    renamed = successors(old, new)
    for argument in call.keywords:
        argument.arg = argument.arg and renamed.get(argument.arg, argument.arg)


def is_mutable(value: object) -> bool:
    """Return whether a copy of an object could behave differently from the object itself."""
    if type(value) in SCALARS or isinstance(value, (*_NAMED, slice, types.EllipsisType)):
        return False
    kind: Any = type(value)
    return kind.__hash__ in (None, object.__hash__) and package_of(kind) not in STANDARD


def is_name(text: str) -> bool:
    """Return whether a text can stand in source code as a name, which may have dots."""
    return all(part.isidentifier() and not keyword.iskeyword(part) for part in text.split("."))


class _Writer:
    """The writer of one expression. Its methods raise ValueError for a value that has none."""

    def __init__(self, known: Known) -> None:
        self._known = known
        self._modules: set[str] = set()
        self._mutables: list[object] = []
        self._is_guess = False
        self._depth = 0

    def finished(self, text: str) -> Expression:
        return Expression(text, frozenset(self._modules), self._is_guess, tuple(self._mutables))

    def write(self, value: Any) -> str:
        if id(value) in self._known:
            source = self._known[id(value)][1]
            self._modules |= source.modules
            self._mutables += source.mutables
            self._is_guess |= source.is_guess
            text = source.text
        elif type(value) in SCALARS:
            text = _scalar(value)
        elif self._depth >= MAX_DEPTH:
            text = ""
        else:
            if is_mutable(value):
                self._mutables.append(value)
            self._depth += 1
            text = self._container(value) if type(value) in _CONTAINERS else self._object(value)
            self._depth -= 1
        if not 0 < len(text) <= LONGEST:
            raise ValueError("the value has no expression")
        return text

    def call(self, function: object, /, *arguments: object, **named: object) -> str:
        parts = [*map(self.write, arguments)]
        if all(is_name(name) and name.isascii() and "." not in name for name in named):
            parts += (f"{name}={self.write(value)}" for name, value in named.items())
        else:
            parts.append(f"**{self.write(named)}")
        return f"{self._name(function)}({', '.join(parts)})"

    def _container(self, value: Any) -> str:
        kind = type(value)
        if kind is dict:
            pairs = (f"{self.write(key)}: {self.write(item)}" for key, item in value.items())
            return f"{{{', '.join(pairs)}}}"
        items = ", ".join(map(self.write, value))
        if kind is list:
            return f"[{items}]"
        if kind is tuple:
            return f"({items},)" if len(value) == 1 else f"({items})"
        if not value:
            return f"{kind.__name__}()"
        return f"{{{items}}}" if kind is set else f"frozenset({{{items}}})"

    def _name(self, value: Any) -> str:
        """Return the shortest public path of a class or function."""
        if isinstance(owner := getattr(value, "__self__", None), type):
            return f"{self._name(owner)}.{value.__name__}"
        parts = getattr(value, "__objclass__", value).__module__.split(".")
        prefixes = (".".join(parts[: count + 1]) for count in range(len(parts)))
        for module in (parts[0].lstrip("_"), *prefixes):
            path = value.__qualname__
            with contextlib.suppress(AttributeError, KeyError):
                found = functools.reduce(getattr, path.split("."), sys.modules[module])
                if found is value and module == "builtins":
                    return str(path)
                if found is value and is_name(module):
                    self._modules.add(module)
                    return f"{module}.{path}"
        raise ValueError("the value cannot be imported")

    def _object(self, value: Any) -> str:
        kind = type(value)
        if isinstance(value, _NAMED):
            return self._name(value)
        if isinstance(value, enum.Enum):
            if is_name(value.name or ""):
                return f"{self._name(kind)}.{value.name}"
            return self.call(kind, value.value)
        if package_of(kind) in (*STANDARD, "builtins", "collections", "re"):
            return self._standard(value)
        if isinstance(value, tuple) and "_fields" in vars(kind):
            return self.call(kind, **dict(zip(kind._fields, value, strict=True)))
        return "" if package_of(kind) == "hypothesis" else self._guess(value)

    def _standard(self, value: Any) -> str:
        kind, package = type(value), package_of(type(value))
        if kind in (bytearray, range, types.EllipsisType):
            return repr(value)
        if package == "datetime":
            self._modules.add(package)
            if (zone := getattr(value, "tzinfo", None)) is None:
                return repr(value)
            return repr(value).replace(repr(zone), self.write(zone))
        if package in STANDARD:
            return self.call(kind, str(value))
        if kind in (collections.OrderedDict, collections.Counter):
            arguments: tuple[object, ...] = (dict(value),)
        elif kind is collections.defaultdict:
            arguments = (value.default_factory, dict(value))
        elif kind is collections.deque:
            arguments = (list(value), value.maxlen)
        elif kind is memoryview:
            arguments = (value.obj,) if value == value.obj else (bytes(value),)
        elif package == "re":
            kind, arguments = sys.modules[package].compile, (value.pattern, value.flags)
        else:
            kind, arguments = value.__reduce__()
        return self.call(kind, *arguments)

    def _guess(self, value: Any) -> str:
        """Return a likely call of the constructor, for an object whose creation was not seen."""
        kind: Any = type(value)
        if dataclasses.is_dataclass(kind):
            fields = dataclasses.fields(kind)
            named = {field.name: getattr(value, field.name) for field in fields if field.init}
            has_more = not named.keys() >= getattr(value, "__dict__", {}).keys()
            self._is_guess |= has_more or len(named) < len(fields) or hasattr(kind, "__post_init__")
            return self.call(kind, **named)
        self._is_guess = True
        if package_of(kind) == "numpy" and kind.__name__ == "ndarray":
            return self.call(sys.modules["numpy"].array, value.tolist(), dtype=str(value.dtype))
        with contextlib.suppress(SyntaxError, ValueError):
            call = ast.parse(repr(value), mode="eval").body
            if isinstance(call, ast.Call) and ast.unparse(call.func).endswith(kind.__name__):
                named = {str(item.arg): ast.literal_eval(item.value) for item in call.keywords}
                return self.call(kind, *[ast.literal_eval(item) for item in call.args], **named)
        bases: tuple[Any, ...] = (*SCALARS, *_CONTAINERS)
        for base in bases:
            if issubclass(kind, base):
                return self.call(kind, base(value))
        state = {name.lstrip("_"): item for name, item in vars(value).items()}
        return self.call(kind, **{name: state[name] for name in inspect.signature(kind).parameters})


def _scalar(value: Any) -> str:
    if type(value) is complex:
        return f"complex({_scalar(value.real)}, {_scalar(value.imag)})"
    if type(value) is float and not math.isfinite(value):
        sign = "-" if math.copysign(1, value) < 0 else ""
        return f"float('{sign}{abs(value)}')"
    if type(value) is int and value.bit_length() > 2000:
        return hex(value)  # Python limits the digits of a decimal number
    return repr(value)
