"""The adapter of the user's own parsers, which are selected as `mysql@MODULE:NAME`.

Samples show whether the code is a packet reader, a statement-ID parser or a classifier.
"""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject import readers
from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code, sampling
from fuzzfarm.targets.mysql.checks.general_rules import messages
from fuzzfarm.targets.mysql.inputs.commands import AFTER_ID, QUERY
from fuzzfarm.targets.mysql.interface import Features, Implementation, Parts
from fuzzfarm.targets.toolkit import remarks
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.values import flattened, scalars

SHAPES: Final = (
    "a packet reader: read(stream), parse(bytes), or a class with feed(bytes)",
    "statement_id(payload), which returns a number",
    "classify(str), which returns one value for all reads and another for writes",
)
_FIRST, _SECOND = b"\x03SELECT 'first'", b"\x03DO 2"
_ID: Final = 0x04030201
_READS: Final = ("SELECT a FROM t", "SELECT 1", "SELECT * FROM u WHERE b = 2")
_WRITES: Final = ("INSERT INTO t VALUES (1)", "UPDATE t SET a = 1", "DELETE FROM t")


@sampling
def adapt(settings: Mapping[str, Any]) -> Implementation:
    """Return the user's code as a subject. Raise FarmError if it has no known shape."""
    code = Code(settings)
    features = code.features(Features)
    parts = _reader(code, features) or _id_parser(code) or _classifier(code, features)
    if parts is None:
        raise code.wrong_shape("mysql", SHAPES, code.missing_method())
    parts = dataclasses.replace(parts, features=features)
    return Implementation(str(code.name), parts=parts, is_client=False, modules=code.modules)


def _fits(values: Sequence[object]) -> bool:
    """Return whether these are the two packets, each with or without its header or command."""
    if len(values) != 2:
        return False
    for value, payload in zip(values, (_FIRST, _SECOND), strict=True):
        texts = [item for item in scalars(value) if isinstance(item, bytes)]
        if not any(payload[1:] in (text[1:], text, text[5:]) for text in texts):
            return False
    return True


def _reader(code: Code, features: Features) -> Parts | None:
    first, second = (bytes([len(it), 0, 0, at]) + it for at, it in enumerate((_FIRST, _SECOND)))
    reader = readers.recognize(code, readers.Sample(first, second, _fits, messages))
    if reader is None:
        return None
    if not features.joins:
        remarks.unchecked("payloads of 16 MiB", "joins = true")
    if not features.max_payload_bytes:
        remarks.unchecked("the limit of a payload", "max-payload-bytes = 1048576")
    numbers = [scalars(value) for value in reader([first + second]).values]
    return Parts(reader, has_numbers=0 in numbers[0] and 1 in numbers[1] and 0 not in numbers[1])


def _id_parser(code: Code) -> Parts | None:
    for start in (0, 1):  # the code may take the payload without its command byte

        def numbers(payload: bytes, start: int = start) -> list[object]:
            try:
                return [it for it in scalars(code(payload[start:])) if isinstance(it, int)]
            except RejectionError:
                return []

        for command, rest in AFTER_ID.items():
            with contextlib.suppress(Exception):  # a wrong shape can fail in any way
                index = numbers(bytes([command]) + _ID.to_bytes(4, "little") + rest).index(_ID)
                return Parts(statement_id=_at(index, numbers))
    return None


def _at(index: int, numbers: Callable[[bytes], list[Any]]) -> Callable[[bytes], int | None]:
    return lambda payload: next(iter(numbers(payload)[index:]), None)


def _classifier(code: Code, features: Features) -> Parts | None:
    for wrap in (str, str.encode, lambda text: bytes([QUERY]) + text.encode()):

        def label(statement: str, wrap: Callable[[str], object] = wrap) -> object:
            try:
                return _Label(code(wrap(statement)))
            except RejectionError:
                return None

        with contextlib.suppress(Exception):  # a wrong shape can fail in any way
            reads, writes = ([*map(label, group)] for group in (_READS, _WRITES))
            read = max(reads, key=reads.count)
            if read is not None and reads.count(read) > 1 and writes.count(read) < 2:
                if not features.locks:
                    remarks.unchecked("SELECT … FOR UPDATE", "locks = true")
                if not features.multi_statements:
                    remarks.unchecked("several statements", "multi-statements = true")
                return Parts(label=label, read_label=read)
    return None


@dataclasses.dataclass(frozen=True, slots=True, eq=False, repr=False)
class _Label:
    """A result that is compared by its content, because its class may have no `__eq__`."""

    value: object

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Label) and flattened(self.value) == flattened(other.value)

    def __hash__(self) -> int:
        return 0

    def __repr__(self) -> str:
        return repr(self.value)
