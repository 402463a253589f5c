"""Removes the subclasses and copies from a program, to show whether they matter."""

from __future__ import annotations

from collections.abc import Iterator

from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    CALL,
    COPY,
    INHERITED,
    SUBCLASS,
    Program,
    Step,
    Value,
    encoded,
    members_of,
    references,
    subclass_of,
    tag_of,
)


def without_subclasses(program: Program) -> Program:
    """Return the program with calls of the base classes in place of those of their subclasses."""
    for index, step in enumerate(program.steps):
        if step.kind == INHERITED:
            plain = Step(CALL, step.name, step.arguments[1:], step.keywords)
            program = program.with_step(index, plain)
    return program


def without_copies(program: Program) -> Program:
    """Return the program with the originals in place of the copies before its last step."""
    for index in reversed(range(len(program.steps) - 1)):
        step = program.steps[index]
        if step.kind == COPY and references(step):
            program = without_step(program, index, references(step)[0])
    return program


def without_step(program: Program, index: int, substitute: int) -> Program:
    """Return the program with another result in place of a step. Raise KeyError if it has none."""

    def redirected(old: int) -> int:
        return substitute if old == index else old

    steps = [step.renumbered(redirected) for step in program.steps]
    return Program(steps).only([other for other in range(len(steps)) if other != index])


def with_fewer_members(program: Program) -> Iterator[Program]:
    """Yield the program without each method or attribute of its subclasses."""
    values = (value for _, value in program.values())
    subclasses = {encoded(value): value for value in values if tag_of(value) == SUBCLASS}
    for subclass in subclasses.values():
        for name in members_of(subclass):
            members = members_of(subclass)
            del members[name]
            yield _replaced(program, subclass, subclass_of(subclass[1], members))


def _replaced(program: Program, old: Value, new: Value) -> Program:
    for path in [path for path, value in program.values() if value == old]:
        program = program.with_value(path, new)
    return program
