"""The arguments in an input of the check `call` as fields, and the mutator of `--format`."""

from __future__ import annotations

import functools
import random
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.arguments import Plan
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.formats import FORMATS
from fuzzfarm.targets.toolkit.generation import swarm
from fuzzfarm.targets.toolkit.generation.fields import Field

OTHERS: Final = 0.15
"""The weight of all further arguments together, relative to that of the main one."""


def fields_of(data: bytes, plan: Plan) -> list[Field]:
    """Return a field for each argument, and one for all options together."""
    count, options = plan.field_count, plan.option_fields
    if not count:
        return []
    parts = data.split(FIELD, count)
    parts += [b""] * (count + 1 - len(parts))
    fields = []
    for index, part in enumerate(parts):
        put = functools.partial(_with, parts, index)
        if index == 0 and plan.main is not None:
            fields.append(Field(part, put))
        else:
            weight = 0 if index - 1 in options else OTHERS / count
            fields.append(Field(part, put, index, weight, _other_value))
    if options:
        anew = functools.partial(_other_options, parts, options)
        fields += [Field(data, bytes, ("options", it), 0, anew) for it in range(len(fields))]
    return fields


def of_format(name: str, data: bytes, max_size: int, rng: random.Random) -> bytes:
    """Return the input with a main argument from the grammar of a format."""
    main, marker, rest = data.partition(FIELD)
    return (FORMATS[name].mutate(main, max_size, rng) + marker + rest)[:max_size]


def _with(parts: Sequence[bytes], index: int, content: bytes) -> bytes:
    changed = [*parts[:index], content, *parts[index + 1 :]]
    while len(changed) > 1 and not changed[-1]:
        changed.pop()
    return FIELD.join(changed)


def _other_options(parts: Sequence[bytes], options: Sequence[int], rng: random.Random) -> bytes:
    """Return the input with some options set at random, and the others at their defaults."""
    changed, chosen = [*parts], swarm.subset(drawing.from_random(rng), len(options))
    for number, index in enumerate(options):
        changed[index + 1] = rng.randbytes(1) if number in chosen else b""
    return _with(changed, 0, changed[0])


def _other_value(rng: random.Random) -> bytes:
    way = rng.randrange(5)
    if way == 0:
        return b""
    if way < 4:
        return bytes([rng.choice((0, 1, 2, 255, rng.randrange(256), rng.randrange(256)))])
    return rng.randbytes(rng.choice((2, 4, 8, 32)))
