"""Writes values and calls as Python source, which needs only the code under test to run."""

from __future__ import annotations

import dataclasses
import enum
import math
import pickle
import re
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.callee import (
    AWAITED,
    FEW_ITEMS,
    ITERATED,
    MAX_ITEMS,
    STREAMED,
    Arguments,
    Callee,
)
from fuzzfarm.targets.frontends.pyfunction.contents import Content, Form
from fuzzfarm.targets.toolkit.references import is_dotted
from fuzzfarm.targets.toolkit.remarks import Rejection

_RUN: Final = re.compile(r"(.{1,40}?)\1{15,}", re.DOTALL)
_WRAPPERS: Final = {
    Form.BYTEARRAY: ("builtins", "bytearray"),
    Form.MEMORYVIEW: ("builtins", "memoryview"),
    Form.TEXT_FILE: ("io", "StringIO"),
    Form.BINARY_FILE: ("io", "BytesIO"),
}
_READABLE: Final = ("decimal", "fractions", "ipaddress", "pathlib", "uuid", "zoneinfo", "builtins")
"""The modules whose classes have a `repr` that needs only the class itself."""


class Writer:
    """A writer of expressions, which collects the imports and statements that they depend on."""

    def __init__(self) -> None:
        self.imports: list[str] = []
        self.setup: list[str] = []
        """The simple statements that must run before the expressions."""
        self.reserved: set[str] = set()
        """The names that the code defines itself, which no import may take."""
        self._aliases: dict[tuple[str, str], str] = {}

    def line(self, expression: str) -> str:
        """Return one line that evaluates the expression in a new interpreter."""
        return "; ".join((*self.imports, *self.setup, expression))

    def name(self, module: str, qualname: str) -> str:
        """Return an expression for a module's attribute."""
        first, dot, rest = qualname.partition(".")
        if module == "builtins":
            return qualname
        if not is_dotted(module):
            return f"{self.name('importlib', 'import_module')}({module!r}).{qualname}"
        if (module, first) not in self._aliases:
            alias, statement = first, f"from {module} import {first}"
            if first in self._aliases.values() or first in self.reserved:
                alias = f"{module.replace('.', '_')}_{first}"
                statement += f" as {alias}"
            self._aliases[module, first] = alias
            self.imports.append(statement)
        return self._aliases[module, first] + dot + rest

    def import_module(self, module: str) -> None:
        """Import a whole module, unless that has been done."""
        if f"import {module}" not in self.imports:
            self.imports.append(f"import {module}")

    def call(self, callee: Callee, arguments: Arguments) -> str:
        """Return an expression that calls the function and completes its result."""
        name = callee.name
        if callee.owner is None:
            function = self.name(name.module, name.qualname)
        else:
            owner = self.name(name.module, name.qualname.rpartition(".")[0])
            function = f"{owner}({self._arguments(arguments, True)}).{callee.attribute}"
        return self.completed(
            callee.laziness, f"{function}({self._arguments(arguments, False)})", MAX_ITEMS
        )

    def step(self, callee: Callee, arguments: Arguments) -> str:
        """Return a statement that constructs `obj`, or an expression that calls its method."""
        given = "" if callee.is_property else f"({self._arguments(arguments, False)})"
        if callee.owner is None:
            return f"obj = {self.name(callee.name.module, callee.name.qualname)}{given}"
        return self.completed(callee.laziness, f"obj.{callee.attribute}{given}", FEW_ITEMS)

    def completed(self, laziness: str, call: str, most: int) -> str:
        """Return an expression that awaits the result of a call, or takes its first items."""
        if laziness == ITERATED:
            return f"list({self.name('itertools', 'islice')}({call}, {most}))"
        if laziness == STREAMED:
            # A comprehension with `async for` is valid outside a coroutine only in a generator.
            call = f"anext([item async for item in stream] for stream in [{call}])"
            return (
                f"{self.name('asyncio', 'run')}({self.name('asyncio', 'wait_for')}({call}, None))"
            )
        return f"{self.name('asyncio', 'run')}({call})" if laziness == AWAITED else call

    def value(self, value: Any) -> str:
        """Return an expression for a value."""
        kind = type(value)
        if kind is Code:
            return str(value)
        if kind is Content:
            return self._content(value)
        if kind in (str, bytes):
            return literal(value)
        if kind is float and not math.isfinite(value):
            return f"float('{value}')"
        if kind is complex:
            return f"complex({self.value(value.real)}, {self.value(value.imag)})"
        if kind is dict:
            return (
                "{" + ", ".join(f"{self.value(k)}: {self.value(v)}" for k, v in value.items()) + "}"
            )
        if kind in (list, tuple, set, frozenset):
            items = ", ".join(map(self.value, value))
            if kind is tuple:
                return f"({items},)" if len(value) == 1 else f"({items})"
            return f"[{items}]" if kind is list else f"{kind.__name__}([{items}])"
        return self._instance(value)

    def _instance(self, value: Any) -> str:
        kind = type(value)
        if isinstance(value, type):
            return self.name(value.__module__, value.__qualname__)
        if isinstance(value, enum.Enum):
            maker = self.name(kind.__module__, kind.__qualname__)
            if str(value.name).isidentifier():
                return f"{maker}.{value.name}"
            return f"{maker}({value.value!r})"
        fields = getattr(kind, "_fields", None)
        if dataclasses.is_dataclass(kind):
            fields = [field.name for field in dataclasses.fields(kind) if field.init]
        if fields is not None:
            given = ", ".join(f"{name}={self.value(getattr(value, name))}" for name in fields)
            return f"{self.name(kind.__module__, kind.__qualname__)}({given})"
        module, text = kind.__module__.partition(".")[0], repr(value)
        if module == "datetime" and "zoneinfo" not in text:
            self.import_module("datetime")
            return text
        if module in _READABLE and not text.startswith("<"):
            self.name(module, kind.__name__)
            return text
        try:
            return f"{self.name('pickle', 'loads')}({pickle.dumps(value)!r})"
        except Exception:  # an object can fail to be pickled in any way
            return text

    def file(self, name: str, content: str | None) -> str:
        """Return a variable with the path of a new file, given an expression for its bytes."""
        path = f"path{len(self.setup) + 1}"
        folder = f"{self.name('tempfile', 'mkdtemp')}()"
        written = f"; {path}.write_bytes({content})" if content else ""
        self.setup.append(f"{path} = {self.name('pathlib', 'Path')}({folder}, {name!r}){written}")
        return path

    def _content(self, content: Content) -> str:
        data = content.data
        text = str(data) if type(data) is Code else literal(content.plain())
        if content.form in _WRAPPERS:
            return f"{self.name(*_WRAPPERS[content.form])}({text})"
        if content.form in (Form.TEXT, Form.BYTES):
            return text
        if type(data) is Code:  # the content is not known before the call
            path = self.file("input", None)
            written = f"({path}.write_bytes({text}), {path})[1]"
        else:
            written = self.file("input", text)
        return written if content.form is Form.PATH else f"str({written})"

    def _arguments(self, arguments: Arguments, of_constructor: bool) -> str:
        texts = []
        for parameter, value in arguments.items():
            if parameter.of_constructor is of_constructor:
                keyword = "" if parameter.is_positional else f"{parameter.name}="
                texts.append(keyword + self.value(value))
        return ", ".join(texts)


class Code(str):
    """Source code in the place of a value. Its `repr` is the code itself."""

    __slots__ = ()

    def __repr__(self) -> str:
        return str(self)


def raised(rejection: Rejection) -> Code:
    """Return the text that shows a rejection in the place of a result."""
    return Code(f"raises {rejection.exception}: {rejection.message}")


def literal(data: str | bytes) -> str:
    """Return an expression for text or bytes, in which long repetitions are multiplications.

    >>> literal("x" + "[" * 500 + "1")
    "'x' + '[' * 500 + '1'"
    """
    text = data if isinstance(data, str) else data.decode("latin-1")
    parts, done = [], 0
    for run in _RUN.finditer(text):
        if done < run.start():
            parts.append(repr(data[done : run.start()]))
        parts.append(f"{data[run.start() : run.end(1)]!r} * {len(run[0]) // len(run[1])}")
        done = run.end()
    if done < len(data) or not parts:
        parts.append(repr(data[done:]))
    return " + ".join(parts)
