"""Writes a program as a few lines of plain Python."""

from __future__ import annotations

import builtins
import keyword
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.programs import properties
from fuzzfarm.targets.frontends.pyfunction.programs.operators import OPERATORS, arity
from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    CALL,
    DICT,
    FILE,
    GET,
    MAKE,
    NAME,
    REF,
    SET,
    Program,
    Step,
    Value,
    loads,
    references,
    tag_of,
    within,
)
from fuzzfarm.targets.frontends.pyfunction.programs.running import MOST_ITEMS
from fuzzfarm.targets.frontends.pyfunction.source_code import Writer, literal

_WORD_START: Final = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")
_RESERVED: Final = ("copy", "pickle", "item", "index", "error")


def source_of(program: Program, writer: Writer) -> list[str]:
    """Return one statement for each step, and any assertion. `writer` gets their imports."""
    prop = program.prop
    claim = prop and properties.claim_of(program.steps, prop)
    steps = claim.steps if claim else program.steps
    operands = (it for value in (claim.operands if claim else ()) for _, it in within(value))
    used = {index for step in steps for index in references(step)}
    used |= {it[1] for it in operands if tag_of(it) == REF}
    printer = _Printer(writer, _variables(steps, used))
    lines = [printer.statement(at, step, program.lazy) for at, step in enumerate(steps)]
    if not claim:
        return lines
    for module in ("copy", "pickle"):
        if f"{module}." in "".join(claim.sides):
            writer.imports.append(f"import {module}")
    texts = [printer.value(it) for it in claim.operands]
    actual, expected = (it.format(*texts) for it in claim.sides)
    comparison = actual if expected == "True" else f"{actual} == {expected}"
    return [*lines, f"assert {comparison}"]


def with_value(program: Program, slot: int | str | None, writer: Writer) -> list[str]:
    """Return the statements, and an expression for the last result or for an argument after it."""
    steps, last = program.steps, len(program.steps) - 1
    value: Value = None if slot is None else program.at((last, slot))
    if slot is not None and tag_of(value) != REF:  # the argument needs a name
        is_made = tag_of(value) == MAKE
        name, given = (value[1], value[2:]) if is_made else (f"builtins:{tag_of(value)}", [value])
        value = [REF, last]
        steps = [*steps[:-1], Step(CALL, name, given), steps[-1].with_slot(slot, value)]
    printer = _Printer(writer, _variables(steps, {at for it in steps for at in references(it)}))
    lines = [printer.statement(at, step, program.lazy) for at, step in enumerate(steps)]
    return lines if slot is None else [*lines, printer.value(value)]


def lines_of(data: bytes) -> list[str]:
    """Return the imports in one line and then the statements, or none for a damaged program."""
    program, writer = loads(data), Writer()
    try:
        lines = source_of(program, writer) if program else []
    except properties.MISFITS:
        return []
    return ["; ".join(writer.imports), *writer.setup, *lines] if lines else []


def _variables(steps: Sequence[Step], used: Iterable[int]) -> dict[int, str]:
    """Return names for the results that are used, which follow the names of their classes."""
    taken = {*_RESERVED, *(it.name.partition(":")[2].partition(".")[0] for it in steps)}
    names = {}
    for index in sorted(used):
        step = steps[index]
        users = (it for it in steps if it.kind != CALL and it.arguments[0] == [REF, index])
        owner = next(users, step if step.kind == CALL else None)
        first = owner.name.partition(":")[2].partition(".")[0] if owner else ""
        stem = _WORD_START.sub("_", first).lower().strip("_")
        stem = stem if first[:1].isupper() else "value" if owner in (None, step) else "instance"
        stem = "items" if step.kind == CALL and step.name.startswith("builtins:") else stem
        name, number = stem, 1
        while name in taken or keyword.iskeyword(name) or hasattr(builtins, name):
            number += 1
            name = f"{stem}{number}"
        taken.add(name)
        names[index] = name
    return names


class _Printer:
    def __init__(self, writer: Writer, variables: dict[int, str]) -> None:
        self._writer, self._variables = writer, variables

    def statement(self, index: int, step: Step, lazy: Mapping[str, str]) -> str:
        text = self._expression(step)
        if step.name in lazy:
            text = self._writer.completed(lazy[step.name], text, MOST_ITEMS)
        is_statement = step.kind == SET or step.attribute in ("__setitem__", "__delitem__")
        name = self._variables.get(index)
        return f"{name} = {text}" if name and not is_statement else text

    def _expression(self, step: Step) -> str:
        given, attribute = [self.value(it) for it in step.arguments], step.attribute
        named = [
            f"{key}={self.value(it)}"
            if key.isidentifier() and not keyword.iskeyword(key)
            else f"**{{{key!r}: {self.value(it)}}}"
            for key, it in step.keywords.items()
        ]
        if step.arguments and step.name == f"builtins:{tag_of(step.arguments[0])}":
            return given[0]
        if step.kind == CALL:
            return f"{self._name(step.name)}({', '.join((*given, *named))})"
        if step.kind in (GET, SET):
            return " = ".join((f"{given[0]}.{attribute}", *given[1:]))
        if attribute in OPERATORS and len(given) == arity(attribute):
            if attribute.endswith("item__") and given[1].startswith("slice("):
                bounds = ["" if it is None else self.value(it) for it in step.arguments[1][2:]]
                given[1] = ":".join(bounds if bounds[2:] != [""] else bounds[:2])
            elif attribute != "__getitem__":
                given = [f"({it})" if re.search("['\"] [+*] ", it) else it for it in given]
            return OPERATORS[attribute][1].format(*given)
        member = "" if attribute == "__call__" else f".{attribute}"
        return f"{given[0]}{member}({', '.join((*given[1:], *named))})"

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
        if tag == FILE:
            content = None if value[2] is None else literal(value[2].encode("latin-1"))
            return f"str({self._writer.file(value[1], content)})"
        if tag == MAKE:
            return f"{self._name(value[1])}({', '.join(map(self.value, value[2:]))})"
        return _container(tag, [self.value(it) for it in value[1:]])


def _container(tag: str, items: list[str]) -> str:
    if tag == DICT:
        return "{" + ", ".join(map("{}: {}".format, items[::2], items[1::2])) + "}"
    text = ", ".join(items)
    if tag == "tuple":
        return f"({text}{',' * (len(items) == 1)})"
    if tag == "list":
        return f"[{text}]"
    return f"{{{text}}}" if tag == "set" and items else f"{tag}({f'[{text}]' * bool(items)})"
