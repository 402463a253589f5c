"""Takes the texts out of a stored program and puts others in, for the injection detectors."""

from __future__ import annotations

from typing import Any

from fuzzfarm.targets.frontends.pyfunction.programs.program import (
    BYTES,
    FILE,
    Path,
    Program,
    dumps,
    loads,
    tag_of,
)


def values_of(data: bytes) -> tuple[Any, ...]:
    """Return a program followed by its texts and bytes. Any other input is one value."""
    if (program := loads(data)) is None:
        return (data,)
    values = map(program.at, _paths(program))
    return (program, *(value[-1].encode("latin-1") if tag_of(value) else value for value in values))


def joined(values: tuple[Any, ...]) -> bytes:
    """Return the input for a result of `values_of`, whose texts may have been replaced."""
    program, *texts = values
    if not isinstance(program, Program):
        return b""
    for path, text in zip(_paths(program), texts, strict=True):
        is_text = isinstance(text, str)
        value = text if is_text else [*program.at(path)[:-1], text.decode("latin-1")]
        program = program.with_value(path, value)
    return dumps(program)


def _paths(program: Program) -> list[Path]:
    return [
        path
        for path, value in program.values()
        if type(value) is str or (tag_of(value) in (BYTES, FILE) and value[-1] is not None)
    ]
