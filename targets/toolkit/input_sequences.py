"""An editable text format for a sequence of inputs that one process runs in order.

Code that keeps state may fail on an input only after other inputs. Such a sequence is stored,
replayed and minimized like a single input. Its first line is `HEAD`, and every other line is a
bytes literal.

The inputs that cause a leak use the same format. Their first line is `REPEAT`, followed by the
expected growth.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Sequence
from typing import Final, NamedTuple

HEAD: Final = b"# fuzzfarm: inputs for one process, in this order; the last one fails\n"
REPEAT: Final = (
    b"# fuzzfarm: inputs that one process repeats to find a leak; growth per execution: "
)
_EXPECTED: Final = re.compile(
    re.escape(REPEAT) + rb"(\d{1,20}\.\d+) (threads|descriptors|memory)\n"
)


class Expected(NamedTuple):
    """The leaking resource and its growth per execution, which is 0 unless a worker ran out of
    it."""

    resource: str
    rate: float


def repeated(inputs: Sequence[bytes], growth: Expected) -> bytes:
    """Return the stored form of the inputs that cause a leak.

    >>> row = repeated([b"a"], Expected("memory", 2.5))
    >>> split(row), expected(row), expected(b"a")
    ((b'a',), Expected(resource='memory', rate=2.5), None)
    """
    head = REPEAT + f"{max(growth.rate, 0):.6f} {growth.resource}\n".encode()
    return head + b"".join(b"%r\n" % data for data in inputs)


def expected(data: bytes) -> Expected | None:
    """Return the growth that a leak's input sequence records, or None for any other input."""
    found = _EXPECTED.match(data)
    return None if found is None else Expected(found[2].decode(), float(found[1]))


def joined(inputs: Sequence[bytes]) -> bytes:
    """Return the stored form of a sequence of inputs.

    A single input is stored unchanged.

    >>> joined([b"a"]), joined([b"a", b"b"]).splitlines()[1:]
    (b'a', [b"b'a'", b"b'b'"])
    """
    if len(inputs) == 1:
        return inputs[0]
    return HEAD + b"".join(b"%r\n" % data for data in inputs)


def split(data: bytes) -> tuple[bytes, ...]:
    """Return the inputs of a stored sequence.

    Other data, or a damaged sequence, is one input.

    >>> split(b"a"), split(joined([b"a", b"b"]))
    ((b'a',), (b'a', b'b'))
    """
    if not data.startswith((HEAD, REPEAT)):
        return (data,)
    try:
        inputs = [ast.literal_eval(line.decode("ascii")) for line in data.splitlines()[1:]]
    except (ValueError, SyntaxError, MemoryError, RecursionError):
        return (data,)
    return tuple(inputs) if inputs and all(type(one) is bytes for one in inputs) else (data,)
