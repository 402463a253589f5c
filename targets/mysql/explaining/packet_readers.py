"""Explains the failures of the user's packet reader."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.library_helpers import definition_of
from fuzzfarm.targets.kit.reader_code import Trace
from fuzzfarm.targets.kit.reader_scripts import (
    ReaderScripts,
)
from fuzzfarm.targets.kit.value_code import source_of
from fuzzfarm.targets.mysql.checks import reading, rules
from fuzzfarm.targets.mysql.explaining import sources, streams
from fuzzfarm.targets.mysql.explaining.streams import FEW, PLAIN, Failure, Stream
from fuzzfarm.targets.mysql.inputs import framing
from fuzzfarm.targets.mysql.inputs.dialog import HEADER_BYTES, MAX_PAYLOAD
from fuzzfarm.targets.mysql.inputs.framing import Packet
from fuzzfarm.targets.mysql.interface import Parts
from fuzzfarm.targets.mysql.subjects import offline
from fuzzfarm.targets.mysql.subjects.shapes import PacketReader
from fuzzfarm.targets.toolkit.contracts import ACCEPTS_VALID_INPUT
from fuzzfarm.targets.toolkit.explanations import Assessment, Explanation, FailedCase, InputClass
from fuzzfarm.targets.toolkit.literals import MOST_SEARCHED, literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import (
    Answers,
    Holds,
    SmallPeak,
)
from fuzzfarm.targets.toolkit.results import Reading
from fuzzfarm.targets.toolkit.same_failure import can_repeat
from fuzzfarm.targets.toolkit.scripts import Script, Setting

MOST_QUOTED_BYTES: Final = 40


def assess(failed: FailedCase, parts: Parts) -> Assessment:
    """Classify a stream by its numbers and sizes. Only whole packets with payloads convince."""
    limit = parts.features.max_payload_bytes
    stream = Stream.of(framing.wire(failed.data, parts.numberings[0], limit), parts.numberings)
    input_class = InputClass.VALID
    if not stream.is_in_order or (failed.violation and failed.violation.rule == rules.REJECTS.name):
        input_class = InputClass.MALFORMED
    elif stream.longest_bytes >= MAX_PAYLOAD - 1 or 0 < limit < stream.longest_bytes:
        input_class = InputClass.EXTREME
    return Assessment(input_class, is_convincing=not stream.rest and stream.longest_bytes > 0)


def explain(failed: FailedCase, parts: Parts, shape: PacketReader) -> Explanation:
    """Return the calls for the simplest stream that fails like the check's."""
    writer = ReaderScripts(shape.reader, shape.sample)
    chunks = failed.attempt
    if not isinstance(chunks, list):
        return Explanation(function=writer.function)
    failure = Failure(Stream.of(b"".join(chunks), parts.numberings), chunks, failed.error)
    needs: tuple[str, ...] = ()
    if can_repeat(failed.error):
        failure = streams.shrunk(failure, parts)
        needs = tuple(_needs(failure))
    expected, script = _Finding(failure, parts, shape, writer).written()
    return Explanation(
        function=writer.function,
        summary=failure.error.symptom if isinstance(failure.error, Violation) else "",
        expected=expected,
        needs=needs,
        script=script,
    )


def _needs(failure: Failure) -> Iterator[str]:
    stream = failure.stream
    error = failure.error
    if isinstance(error, Violation) and error.rule not in (
        rules.PACKETS.name,
        ACCEPTS_VALID_INPUT.name,
    ):
        return  # each other rule is about one thing
    if len(failure.chunks) > 1:
        yield "a packet that arrives in pieces"
    if stream.rest:
        yield "a truncated packet"
    if not stream.is_in_order:
        yield "an unexpected sequence number"
    if stream.longest_bytes >= MAX_PAYLOAD:
        yield "a payload that continues in the next packet"
        return
    if len(stream.items) > 1:
        yield "many packets" if len(stream.items) > FEW else "a second packet"
    for payload in {item.payload for item in stream.items} - {PLAIN}:
        if len(payload) > streams.SHORT_BYTES:
            yield "a long payload"
        elif payload:
            yield "a certain byte in the payload"
        else:
            yield "an empty payload"


class _Finding:
    """The writer of the expectation and the script for one failure."""

    def __init__(
        self, failure: Failure, parts: Parts, shape: PacketReader, writer: ReaderScripts
    ) -> None:
        self._failure = failure
        self._parts = parts
        self._shape = shape
        self._writer = writer
        self._packets = failure.stream.packets
        self._data = b"".join(failure.chunks)
        self._rule = None
        self._owed = None
        if isinstance(failure.error, Violation):
            self._rule = failure.error.rule
            self._owed = failure.error.owed
        self._is_bulky = len(self._data) > MOST_SEARCHED or len(self._packets) > sources.MOST_LINES
        self._may_reject = self._rule != ACCEPTS_VALID_INPUT.name and not reading.must_accept(
            self._packets, failure.stream.rest, parts
        )

    def written(self) -> tuple[str, Script]:
        """Return the right outcome in words, and the script."""
        error = self._failure.error
        owed = self._owed
        if isinstance(owed, SmallPeak):
            script = self._writer.script(self._writer.reading([self._data]), owed)
            return f"little memory, because {_arrival(self._failure.stream.rest)}", script
        if not can_repeat(error):
            return "packets or a rejection", self._answering(len(self._packets) + 1)
        if isinstance(owed, reading.AtMost):
            return self._withholding(owed.count)
        if self._rule is None:
            count = Trace.of(self._shape.reader, self._failure.chunks).value_count
            if self._may_reject or count >= len(self._packets):
                # The call that fails may be the one that meets the end of the stream.
                return "packets, or a deliberate rejection", self._answering(count + 1)
        return self._returning()

    def _built(self, count: int) -> tuple[Setting, str]:
        """Return the setting that builds a stream too long to quote, and the call that reads it."""
        chunks = self._failure.chunks
        first, *later = sources.of_packets(self._data)
        statements = [f"data = {first}", *(f"data += {part}" for part in later)]
        arguments = "data"
        size = len(chunks[0])
        if len(chunks) == 2:
            arguments = f"data[:{size}], data[{size}:]"
        elif len(chunks) > 2:
            arguments = f"*(data[at : at + {size}] for at in range(0, len(data), {size}))"
        setting = self._writer.setting().extended((), statements, [definition_of(offline.packet)])
        return setting, self._writer.code.values_from(arguments, count)

    def _answering(self, count: int) -> Script:
        owed = Answers(self._failure.error, may_reject=True)
        if self._is_bulky:
            return writing.script(*self._built(count), owed)
        return self._writer.answering(self._failure.chunks, owed, count)

    def _withholding(self, allowed: int) -> tuple[str, Script]:
        stream = self._failure.stream
        expected = "no further packet" if allowed else "no packet"
        if self._rule == rules.MAX_PAYLOAD_BYTES.name:
            limit = self._parts.features.max_payload_bytes
            expected += f", because {stream.longest_bytes:,} bytes exceed the limit of {limit:,}"
        elif self._rule == rules.REJECTS.name:
            expected += ", because the sequence number is wrong"
        elif stream.rest:
            expected += f", because {_arrival(stream.rest)}"
        if not self._is_bulky:
            return expected, self._writer.withholding(
                self._failure.chunks, allowed, may_reject=True
            )
        setting, call = self._built(allowed + 1)
        owed = Holds(f"not any(values[{allowed}:])", may_reject=True)
        shown = [f"sum(value is not None for value in {call})"]
        return expected, writing.script(setting, {"values": call}, owed, shown)

    def _returning(self) -> tuple[str, Script]:
        chunks = self._failure.chunks
        found = Reading(())
        with contextlib.suppress(Exception):  # that is the failure to explain
            found = self._shape.reader(chunks)
        owed = reading.owed_packets(self._packets, found, self._parts.features)
        if isinstance(self._owed, reading.AllPackets) and self._owed.is_about_numbers:
            place, items = self._numbers(owed)
            expected = f"the sequence number {owed[-1].number} for the last packet"
            view = "number_of"
        else:
            place, items = self._payloads(owed)
            expected = _described(owed)
            view = "payload_of"
        if self._is_bulky:
            return expected, self._returning_bulk(owed, place, items)
        if place == "value":
            view = ""
        else:
            self._writer.definitions.append(f"def {view}(value):\n    return {place}")
        used = None
        if len(owed) == 1 and not self._failure.stream.rest:
            used = len(self._data)
        # After a wrong length, further calls would only read garbage.
        return expected, self._writer.returning(
            chunks, items, view=view, used=used, may_reject=self._may_reject, ends_early=True
        )

    def _returning_bulk(self, owed: list[Packet], place: str, items: list[str]) -> Script:
        """Return the script for a stream that is too long to quote."""
        setting, call = self._built(len(owed))
        listed = f"[{', '.join(items)}]"
        shown = f"[len({place}) for value in {call} if value]"
        if len(owed) > sources.MOST_LINES:
            shown = f"{call}[-1]"
            numbers = range(owed[0].number, owed[-1].number + 1)
            if items == [*map(str, numbers)]:
                listed = f"list(range({numbers.start}, {numbers.stop}))"
            elif len(set(items)) == 1:
                listed = f"[{items[0]}] * {len(items)}"
        # Without `bool`, pytest would take minutes to print the difference.
        holds = Holds(
            f"bool([{place} for value in values] == {listed})", may_reject=self._may_reject
        )
        return writing.script(setting, {"values": call}, holds, [shown])

    def _sample_values(self) -> Sequence[object]:
        sample = self._shape.sample
        return self._shape.reader([sample.first + sample.second]).values

    def _payloads(self, owed: list[Packet]) -> tuple[str, list[str]]:
        """Return the place of the payload in `value`, and what it must hold for each packet."""
        value = self._sample_values()[-1]
        last = self._shape.last
        # A reader may keep the header, or return the command byte on its own.
        for start in (HEADER_BYTES, HEADER_BYTES + 1, 0):
            if place := source_of(bytes(last)[start:], value, "value"):
                break
        if not start:
            place = f"{place or 'value'}[{HEADER_BYTES}:]"
            start = HEADER_BYTES
        payloads = (packet.payload[start - HEADER_BYTES :] for packet in owed)
        return place or "value", [*map(sources.of_bytes, payloads)]

    def _numbers(self, owed: list[Packet]) -> tuple[str, list[str]]:
        """Return the place of the sequence number in `value`, and each packet's number."""
        place = source_of(self._shape.last.number, self._sample_values()[-1], "value")
        return place or "value[0]", [str(packet.number) for packet in owed]


def _arrival(rest: bytes) -> str:
    """Describe a truncated packet by the length that it declares."""
    if len(rest) < HEADER_BYTES:
        return f"only {len(rest)} of the {HEADER_BYTES} bytes of the header have arrived"
    declared = int.from_bytes(rest[:3], "little")
    arrived = len(rest) - HEADER_BYTES
    return f"the header declares {declared:,} bytes, but the stream ends after {arrived:,}"


def _described(owed: list[Packet]) -> str:
    if not owed:
        return "no packet"
    if len(owed) > FEW:
        return f"all {len(owed)} packets"
    sizes = " and ".join(f"{len(packet.payload):,}" for packet in owed)
    what = "the payload" if len(owed) == 1 else "the payloads"
    if all(len(packet.payload) <= MOST_QUOTED_BYTES for packet in owed):
        what += " " + " and ".join(literal(packet.payload) for packet in owed)
    return f"{what}, with the declared length {sizes}"
