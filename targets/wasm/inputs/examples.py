"""The modules that go through the cases of the specification one by one.

The check looks up the answers of `flawed.py` and `planted.py` by the input. Editing an example
therefore keeps its stored crashes from replaying.
"""

from __future__ import annotations

import functools
import random
from collections.abc import Iterator

from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.wasm.inputs import hostile
from fuzzfarm.targets.wasm.inputs.assembly import (
    DROP,
    END,
    VOID,
    WITH_SECTION,
    joined,
    module,
    program,
    with_element,
)
from fuzzfarm.targets.wasm.inputs.flawed import flaws
from fuzzfarm.targets.wasm.inputs.leb128 import signed, unsigned
from fuzzfarm.targets.wasm.inputs.module import HEADER
from fuzzfarm.targets.wasm.inputs.planted import planted


@functools.cache
def examples(check: str = "load") -> tuple[bytes, ...]:
    """Return the valid and the invalid examples, or hostile ones for the check `limits`."""
    if check == "limits":
        draw = drawing.from_random(random.Random(0))
        return tuple(dict.fromkeys(hostile.build_single(draw) for _ in range(80)))
    return (*valid_examples(), *_wrong_headers(), *flaws())


def valid_examples() -> list[bytes]:
    """Return the valid examples, beginning with the simple ones."""
    return list(dict.fromkeys((*_forms(), *planted())))


def _forms() -> Iterator[bytes]:
    yield HEADER
    yield from WITH_SECTION.values()
    for id_ in (0, *WITH_SECTION, 12):
        yield joined([(id_, b"\0")])
    yield program(start=b"\0")
    yield program(exports=[b"\0\0\0"])
    yield module(memories=[b"\1\0\x80\x80\4"])
    yield module(types=unsigned(1, 5) + VOID)
    yield program(b"\2\0" + END)
    yield program(b"", b"\1\0\x7f")
    yield with_element(b"\5\x6f\1\xd0\x6f" + END)
    for value in (1, -1):
        yield program(b"\x41" + signed(value, 5) + DROP + b"\x42" + signed(value, 10) + DROP)
    for entry in (
        b"\x70\0\xd0\x70",
        b"\x6f\0\xd0\x6f",
        b"\x70\0\xd2\0",
        b"\x7b\0\xfd\x0c" + END * 16,
    ):
        yield program(globals=[entry + END])


def _wrong_headers() -> Iterator[bytes]:
    for at, byte in enumerate(HEADER):
        yield HEADER[:at]
        for step in (-1, 1):
            yield HEADER[:at] + bytes([(byte + step) % 256]) + HEADER[at + 1 :]
