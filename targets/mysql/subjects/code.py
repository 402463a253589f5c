"""The adapter of the user's code, which is selected as `mysql@MODULE:NAME`.

Samples show whether the code is a packet reader, a statement-ID parser, a classifier or a
client.
"""

from __future__ import annotations

import dataclasses
import enum
import functools
import itertools
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import binding, readers
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.sampling import Sampler, adapter
from fuzzfarm.targets.mysql.checks.hostile import PASSWORD, Server
from fuzzfarm.targets.mysql.checks.servers.well_behaved import greeting
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES
from fuzzfarm.targets.mysql.inputs.framing import AFTER_ID, QUERY, Numbering, Packet, messages
from fuzzfarm.targets.mysql.interface import CLIENT, Features, Parts, Trait
from fuzzfarm.targets.mysql.subjects.shapes import Classifier, Client, IdParser, PacketReader
from fuzzfarm.targets.toolkit.calls import without_addresses
from fuzzfarm.targets.toolkit.oracles import shown
from fuzzfarm.targets.toolkit.results import Reading, RejectionError
from fuzzfarm.targets.toolkit.values import flattened, scalars
from fuzzfarm.targets.toolkit.world.memory_network import MemorySocket

FIRST = b"\x03SELECT 'first'"
SECOND = b"\x03DO 2"
SAMPLE_ID: Final = 0x04030201
READS: Final = ("SELECT a FROM t", "SELECT 1", "SELECT * FROM u WHERE b = 2")
WRITES: Final = ("INSERT INTO t VALUES (1)", "UPDATE t SET a = 1", "DELETE FROM t")
STATEMENT_FORMS: Final[dict[str, Callable[[str], object]]] = {
    "classify(str)": str,
    "classify(bytes)": str.encode,
    "classify(payload)": lambda text: bytes([QUERY]) + text.encode(),
}
ID_SHAPES: Final = ("statement_id(payload)", "statement_id(payload[1:])")
Fitting = Iterator[tuple[str, Callable[[], Parts]]]
"""The shapes that fit, each with a function that holds it against the contract."""


@adapter("mysql")
def adapt(sampler: Sampler) -> Parts:
    """Return the user's code as a subject."""
    code = sampler.code
    make_parts = sampler.choose(_fitting(sampler), code.missing_method())
    return dataclasses.replace(make_parts(), features=code.features(Features))


def _fitting(sampler: Sampler) -> Fitting:
    """Return the shapes that fit. Code keeps its task, as a broken parser may seem to classify."""
    if shape := sampler.code.contract.shape:
        tasks = {"statement_id": _id_parsers, "classify": _classifiers, CLIENT: _clients}
        return tasks.get(shape.partition("(")[0], _readers)(sampler)
    return itertools.chain(
        _readers(sampler), _id_parsers(sampler), _classifiers(sampler), _clients(sampler)
    )


def _fits(values: Sequence[object]) -> bool:
    """Return whether these are the two packets, each with or without its header or command."""
    if len(values) != 2:
        return False
    for value, payload in zip(values, (FIRST, SECOND), strict=True):
        texts = [item for item in scalars(value) if isinstance(item, bytes)]
        if not any(payload[1:] in (text[1:], text, text[HEADER_BYTES + 1 :]) for text in texts):
            return False
    return True


def _packets(numbering: Numbering) -> tuple[Packet, Packet]:
    first = Packet(numbering.after(None), FIRST)
    return first, Packet(numbering.after(first), SECOND)


def sample_of(numbering: Numbering) -> readers.Sample:
    """Return the two packets that every reader must accept, in a numbering."""
    first, second = map(bytes, _packets(numbering))
    return readers.Sample(first, second, _fits, messages)


def _readers(sampler: Sampler) -> Fitting:
    for numbering in Numbering:
        for name, reader in readers.fitting(sampler, sample_of(numbering)):
            yield name, functools.partial(_reader, sampler, reader, numbering)


def _numberings(sampler: Sampler, reader: readers.Reader) -> Iterator[Numbering]:
    """Yield the numberings that the reader takes, or owes."""
    contract = sampler.code.contract
    # Otherwise, a reader that stops rejecting a wrong number would only gain a trait.
    is_fixed = contract.features.get("rejects") and not contract.provides.isdisjoint(Numbering)
    for numbering in Numbering:
        if is_fixed and numbering not in contract.provides:
            continue
        sample = sample_of(numbering)
        reading = sampler.attempt(functools.partial(reader, [sample.first + sample.second]))
        is_taken = isinstance(reading, Reading) and _fits(reading.values)
        if sampler.owes(numbering, is_observed=is_taken):
            yield numbering


def _reader(sampler: Sampler, reader: readers.Reader, numbering: Numbering) -> Parts:
    sample = sample_of(numbering)
    reader = readers.under_contract(sampler, reader, sample)

    def read(chunks: Iterable[bytes]) -> Reading:
        chunks = tuple(chunks)
        reading = reader(chunks)
        if reading.rejection is not None and len(chunks) == 1:
            sampler.code.note_rejection(chunks[0], reading.rejection)
        return reading

    first_values, second_values = map(scalars, reader([sample.first + sample.second]).values)
    first, second = _packets(numbering)
    has_numbers = (
        first.number in first_values
        and second.number in second_values
        and first.number not in second_values
    )
    return Parts(
        read,
        has_numbers=sampler.owes(Trait.SEQUENCE_NUMBERS, is_observed=has_numbers),
        numberings=tuple(_numberings(sampler, reader)) or (numbering,),
        shape=PacketReader(reader, sample, second),
    )


def _clients(sampler: Sampler) -> Fitting:
    """Yield the shape of a client if the code takes two arguments and answers a greeting."""
    code = sampler.code
    if len(binding.match(code.function, (), leading=int(code.is_method)).unknown) != 2:
        return
    server = Server(bytes(Packet(0, greeting())))
    sampler.attempt(functools.partial(code, MemorySocket(server), PASSWORD), shape=CLIENT)
    if server.from_client:
        yield CLIENT, lambda: Parts(converse=code, shape=Client(code))


def _id_parsers(sampler: Sampler) -> Fitting:
    for start, name in enumerate(ID_SHAPES):
        for command, rest in AFTER_ID.items():
            payload = bytes([command]) + SAMPLE_ID.to_bytes(4, "little") + rest
            call = functools.partial(_numbers, sampler.code, payload[start:])
            numbers = sampler.attempt(call, shape=name)
            if isinstance(numbers, list) and SAMPLE_ID in numbers:
                shape = IdParser(sampler.code, start, payload)
                yield name, functools.partial(_id_parser, sampler, shape, numbers.index(SAMPLE_ID))
                break


def _numbers(code: Code, payload: bytes) -> list[int]:
    try:
        return [scalar for scalar in scalars(code(payload)) if isinstance(scalar, int)]
    except RejectionError:
        return []


def _id_parser(sampler: Sampler, shape: IdParser, index: int) -> Parts:
    start = shape.start
    # An offset that is wrong by one looks like the other shape.
    sampler.require(Trait.ID_AFTER_COMMAND, is_observed=start == 0)
    sampler.require(Trait.ID_AT_START, is_observed=start == 1)

    def statement_id(payload: bytes) -> int | None:
        numbers = _numbers(sampler.code, payload[start:])
        if index < len(numbers):
            return numbers[index]
        sampler.code.note_rejection(payload)
        return None

    return Parts(statement_id=statement_id, shape=shape)


def _classifiers(sampler: Sampler) -> Fitting:
    for call, form in STATEMENT_FORMS.items():
        label = functools.partial(_label, sampler.code, form)
        labels = sampler.attempt(
            functools.partial(list[object], map(label, READS + WRITES)), shape=call
        )
        if isinstance(labels, Exception):
            continue
        reads = labels[: len(READS)]
        writes = labels[len(READS) :]
        read = max(reads, key=reads.count)
        # A majority is enough, so that a classifier with one wrong answer is still recognized.
        if read is not None and reads.count(read) > 1 and writes.count(read) < 2:
            shape = Classifier(sampler.code, form, READS[reads.index(read)])
            parts = Parts(label=label, read_label=read, shape=shape)
            swapped = [_shape_of(call, write) for write in writes if repr(write) != repr(read)]
            swapped += (_shape_of(call, empty) for empty in _emptied(read))
            yield _shape_of(call, read), functools.partial(_classifier, sampler, parts, swapped)


def _emptied(label: object) -> Iterator[object]:
    """Yield the empty collection for a label that lists findings, as callers test only for any."""
    if isinstance(label, Label) and type(label.value) in (list, tuple, set, dict) and label.value:
        yield type(label.value)()


def _shape_of(call: str, read: object) -> str:
    return f"{call} -> {read!r} for a read"


def _classifier(sampler: Sampler, parts: Parts, swapped: Sequence[str]) -> Parts:
    """Return the parts. `swapped` has the shapes whose callers would misread today's labels."""
    sampler.require(Trait.SAME_LABELS, is_observed=sampler.code.contract.shape not in swapped)
    return parts


def _label(code: Code, form: Callable[[str], object], statement: str) -> object:
    try:
        return Label(code(form(statement)))
    except RejectionError as rejection:
        code.note_rejection(statement, rejection)
        return None


@dataclasses.dataclass(frozen=True, slots=True, eq=False, repr=False)
class Label:
    """A result that is compared by its content, because its class may have no `__eq__`."""

    value: object

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Label) and flattened(self.value) == flattened(other.value)

    def __hash__(self) -> int:
        return 0

    def __repr__(self) -> str:
        if isinstance(self.value, enum.Enum):  # its number changes when a member is added
            return f"{type(self.value).__name__}.{self.value.name}"
        return without_addresses(shown(self.value))
