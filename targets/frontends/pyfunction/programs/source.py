"""Writes a program as a few lines of plain Python."""

from __future__ import annotations

import builtins
import keyword
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.programs import callbacks, properties
from fuzzfarm.targets.frontends.pyfunction.programs.operators import COPIERS, OPERATORS, arity
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    APPLY,
    BYTES,
    CALL,
    CALLBACK,
    COPY,
    DICT,
    FILE,
    GET,
    INHERITED,
    MAKE,
    NAME,
    REF,
    SEQUENCES,
    SET,
    SUBCLASS,
    Program,
    Step,
    Value,
    encoded,
    loads,
    members_of,
    references,
    tag_of,
    within,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import MOST_ITEMS
from fuzzfarm.targets.frontends.pyfunction.programs.user_code import subclass_name
from fuzzfarm.targets.frontends.pyfunction.source_code import Writer, literal

_WORD_START: Final = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")
_RESERVED: Final = (
    "copy",
    "pickle",
    "item",
    "index",
    "error",
    "inspect",
    "warnings",
    *callbacks.SOURCES,
)
_DEFINITION: Final = re.compile(r"(?:async def|def|class) (\w+)")


def source_of(program: Program, writer: Writer) -> list[str]:
    """Return the lines of a test's body, with any assertion. `writer` gets their imports."""
    return inside_function(_statements(program, writer))


def inside_function(lines: Sequence[str]) -> list[str]:
    """Return lines whose definitions keep their names in a function, and can still be pickled."""
    names = [found[1] for found in map(_DEFINITION.match, lines) if found]
    if not names:
        return [*lines]
    return [f"global {', '.join(names)}", *lines]


def _statements(program: Program, writer: Writer) -> list[str]:
    claim = program.prop and properties.claim_of(program.steps, program.prop)
    if not claim:
        return with_value(program, None, writer)
    parts = (part for operand in claim.operands for _, part in within(operand))
    used = _used_results(claim.steps) | {part[1] for part in parts if tag_of(part) == REF}
    printer = _Printer(writer, _variables(claim.steps, used))
    printer.add_steps(claim.steps, program.lazy)
    for module in ("copy", "pickle"):
        if f"{module}." in "".join(claim.sides):
            writer.import_module(module)
    texts = [printer.value(operand) for operand in claim.operands]
    actual, expected = (side.format(*texts) for side in claim.sides)
    comparison = actual if expected == "True" else f"{actual} == {expected}"
    return [*printer.lines, f"assert {comparison}"]


def with_value(program: Program, slot: int | str | None, writer: Writer) -> list[str]:
    """Return the statements, and an expression for the last result or for an argument after it.

    A slot that the last step lacks is itself the expression, such as `listener.calls`.
    """
    steps = program.steps
    arguments: dict[int | str | None, Value] = dict(steps[-1].slots())
    value: Value = arguments.get(slot)
    if slot is not None and tag_of(value) in (MAKE, DICT, *SEQUENCES):  # it needs a variable
        if tag_of(value) == MAKE:
            maker = Step(CALL, value[1], value[2:])
        else:
            maker = Step(CALL, f"builtins:{tag_of(value)}", [value])
        value = [REF, len(steps) - 1]
        steps = [*steps[:-1], maker, steps[-1].with_slot(slot, value)]
    printer = _Printer(writer, _variables(steps, _used_results(steps)))
    printer.add_steps(steps, program.lazy)
    if slot is None:
        return printer.lines
    return [*printer.lines, printer.value(value) if slot in arguments else str(slot)]


def lines_of(data: bytes) -> list[str]:
    """Return the imports in one line and then the statements, or none for a damaged program."""
    program, writer = loads(data), Writer()
    if program is None:
        return []
    try:
        lines = _statements(program, writer)
    except properties.MISFITS:
        return []
    return ["; ".join(writer.imports), *writer.setup, *lines]


def _used_results(steps: Sequence[Step]) -> set[int]:
    return {index for step in steps for index in references(step)}


def _variables(steps: Sequence[Step], used: Iterable[int]) -> dict[int, str]:
    """Return names for the results that are used, which follow the names of their classes."""
    taken = {*_RESERVED, *map(_top_name, steps)}
    for _, value in Program(steps).values():
        if tag_of(value) in (NAME, MAKE, SUBCLASS):
            taken.add(_top_name(Step(CALL, value[1])))
    names = {}
    for index in sorted(used):
        stem = _stem(steps, index)
        name, number = stem, 1
        while name in taken or keyword.iskeyword(name) or hasattr(builtins, name):
            number += 1
            name = f"{stem}{number}"
        taken.add(name)
        names[index] = name
    return names


def _top_name(step: Step) -> str:
    """Return the name of a step's function or class."""
    return step.name.partition(":")[2].partition(".")[0].rstrip("()")


def _stem(steps: Sequence[Step], index: int) -> str:
    """Return a word for the result of a step."""
    maker = steps[index]
    if maker.kind == CALL and maker.name.startswith("builtins:"):
        return "items"
    users = [step for step in steps if step.kind != CALL and step.arguments[0] == [REF, index]]
    if users and users[0].kind == APPLY:
        return "function"
    if not users and maker.kind not in (CALL, INHERITED):
        return "value"
    name = _top_name(users[0] if users else maker)
    if name[:1].isupper():
        return _WORD_START.sub("_", name).lower().strip("_")
    return "instance" if users else "value"


class _Printer:
    def __init__(self, writer: Writer, variables: dict[int, str]) -> None:
        self._writer, self._variables = writer, variables
        self._callbacks: set[str] = set()
        self._subclasses: dict[bytes, str] = {}
        self.lines: list[str] = []
        """The statements so far. A definition precedes the first step that uses it."""

    def add_steps(self, steps: Sequence[Step], lazy: Mapping[str, str]) -> None:
        values = (value for _, value in Program(steps).values())
        self._writer.reserved.update(value[1] for value in values if tag_of(value) == CALLBACK)
        for index, step in enumerate(steps):
            text = self._expression(step)
            if step.name in lazy:
                text = self._writer.completed(lazy[step.name], text, MOST_ITEMS)
            is_statement = step.kind == SET or step.attribute in ("__setitem__", "__delitem__")
            if index in self._variables and not is_statement:
                text = f"{self._variables[index]} = {text}"
            self.lines.append(text)

    def _expression(self, step: Step) -> str:
        given, attribute = [self.value(value) for value in step.arguments], step.attribute
        named = [self._keyword(key, value) for key, value in step.keywords.items()]
        if step.arguments and step.name == f"builtins:{tag_of(step.arguments[0])}":
            return given[0]
        if step.kind == CALL:
            return f"{self._name(step.name)}({', '.join((*given, *named))})"
        if step.kind in (GET, SET):
            return " = ".join((f"{given[0]}.{attribute}", *given[1:]))
        if step.kind == COPY:
            self._writer.import_module(COPIERS[attribute].module)
            return COPIERS[attribute].source.format(*given)
        if attribute in OPERATORS and len(given) == arity(attribute):
            return self._operation(step, given)
        arguments = ", ".join((*given[1:], *named))
        is_constructor = step.kind == INHERITED and not step.is_of_class
        if step.kind == APPLY or is_constructor or attribute == "__call__":
            return f"{given[0]}({arguments})"
        return f"{given[0]}.{attribute}({arguments})"

    def _keyword(self, key: str, value: Value) -> str:
        if key.isidentifier() and not keyword.iskeyword(key):
            return f"{key}={self.value(value)}"
        return f"**{{{key!r}: {self.value(value)}}}"

    def _operation(self, step: Step, operands: list[str]) -> str:
        if step.attribute.endswith("item__") and operands[1].startswith("slice("):
            bounds = ["" if bound is None else self.value(bound) for bound in step.arguments[1][2:]]
            if bounds[2:] == [""]:
                del bounds[2]
            operands[1] = ":".join(bounds)
        elif step.attribute != "__getitem__":
            for index, text in enumerate(operands):
                if re.search("['\"] [+*] |^lambda ", text):
                    operands[index] = f"({text})"
        return OPERATORS[step.attribute][1].format(*operands)

    def _callback(self, value: Value) -> str:
        name: str = value[1]
        if name == callbacks.CONSTANT:
            return callbacks.constant_source(self.value(value[2]))
        if name not in self._callbacks:
            self._callbacks.add(name)
            self.lines += callbacks.SOURCES[name].splitlines()
        return name

    def _subclass(self, value: Value) -> str:
        key = encoded(value)
        if key not in self._subclasses:
            body = [
                f"    {name} = {self.value(member)}" for name, member in members_of(value).items()
            ]
            name = self._subclasses[key] = subclass_name(value[1], self._subclasses.values())
            self.lines.append(f"class {name}({self._name(value[1])}):")
            self.lines += body or ["    pass"]
        return self._subclasses[key]

    def _name(self, name: str) -> str:
        return self._writer.name(*name.split(":", 1))

    def value(self, value: Value) -> str:
        tag = tag_of(value)
        if not tag:
            return self._writer.value(value)
        if tag == REF:
            return self._variables[value[1]]
        if tag == BYTES:
            return literal(value[1].encode("latin-1"))
        if tag == NAME:
            return self._name(value[1])
        if tag == CALLBACK:
            return self._callback(value)
        if tag == SUBCLASS:
            return self._subclass(value)
        if tag == FILE:
            content = None if value[2] is None else literal(value[2].encode("latin-1"))
            return f"str({self._writer.file(value[1], content)})"
        if tag == MAKE:
            return f"{self._name(value[1])}({', '.join(map(self.value, value[2:]))})"
        return _container(tag, [self.value(item) for item in value[1:]])


def _container(tag: str, items: list[str]) -> str:
    if tag == DICT:
        return "{" + ", ".join(map("{}: {}".format, items[::2], items[1::2])) + "}"
    text = ", ".join(items)
    if tag == "tuple":
        return f"({text},)" if len(items) == 1 else f"({text})"
    if tag == "list":
        return f"[{text}]"
    if not items:
        return f"{tag}()"
    return f"{{{text}}}" if tag == "set" else f"{tag}([{text}])"
