"""Explains work or memory that is out of proportion to the bytes that a parser has received."""

from __future__ import annotations

import dataclasses
from typing import Final, NamedTuple

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.resp.checks import resource_bounds, validity
from fuzzfarm.targets.resp.checks.resource_bounds import PEAK, VOLUME, WORK, Derivation, Excess
from fuzzfarm.targets.resp.checks.specification import AGGREGATES, PAYLOADS
from fuzzfarm.targets.resp.checks.splitting import complete_frames
from fuzzfarm.targets.resp.explaining import needs
from fuzzfarm.targets.resp.explaining.own_scripts import OwnScripts
from fuzzfarm.targets.resp.interface import Implementation, Sent
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Linear, SmallPeak

CHUNK_BYTES: Final = 128
_SIZES_FOR_WORK: Final = (4096, 32768)
_SIZES_FOR_COPIES: Final = (1 << 14, 1 << 19)
"""The two stream sizes of a test, in bytes. Copying is so fast that it shows only in large ones."""
_ELEMENT: Final = b"$1\r\na\r\n"


class _Pattern(NamedTuple):
    """A stream that grows with the variable `size`."""

    source: str
    unit_bytes: int
    """The number of bytes that each step of `size` adds."""
    need: str
    frames: int | str = 1
    """The source for the number of frames."""
    example: bytes = b""
    """The stream in a size that can be measured, unless the check has measured it."""


def explain(sent: Sent, data: bytes, excess: Excess, writer: OwnScripts) -> Explanation:
    """Return the explanation of a cost that an input, or a stream made from it, has caused."""
    stream = b"".join(sent.chunks)
    if excess.use.peak_bytes > PEAK.at(len(stream)) and len(sent.chunks) == 1:
        return _for_peak(sent.subject, stream, writer)
    is_work = excess.use.lines > WORK.at(len(stream))
    is_split = len(sent.chunks) > 1
    found = Explanation(
        function=writer.function,
        summary=f"the parser's {'work' if is_work else 'copying'} grows faster than the stream",
        expected="a time that is proportional to the size of the stream",
    )
    pattern = _pattern(sent.subject, data, excess.derivation)
    if pattern is None:
        return found
    is_split = is_split and not (pattern.example and _exceeds(sent.subject, (pattern.example,)))
    small, large = _SIZES_FOR_WORK if is_work else _SIZES_FOR_COPIES
    steps = max(1, small // pattern.unit_bytes)
    chunks = pattern.source
    stream_needs = [pattern.need]
    if is_split:
        chunks = f'*re.findall(b"(?s).{{1,{CHUNK_BYTES}}}", {pattern.source})'
        stream_needs.append("many chunks")
    call = writer.reading(chunks, pattern.frames)
    script = writing.script(writer.setting(), call, Linear(steps, steps * (large // small)))
    return dataclasses.replace(found, needs=tuple(stream_needs), script=script)


def _for_peak(subject: Implementation, stream: bytes, writer: OwnScripts) -> Explanation:
    """Return the explanation of memory that is reserved for what a header announces."""
    nodes = [node for frame in validity.frames_for(subject, stream) for node in frame.nodes]
    sized = [node for node in nodes if node.form in AGGREGATES or node.form in PAYLOADS]
    largest = max(sized, key=lambda node: node.size, default=None)
    need: tuple[str, ...] = ()
    if largest is not None:
        if largest.form in AGGREGATES:
            header = b"*%d\r\n" % (1 << 20)
            need = (f"a header that announces {needs.MANY_ELEMENTS}",)
        else:
            header = b"*1\r\n$%d\r\n" % (1 << 24)
            need = (f"a header that announces {needs.LONG_STRING}",)
        own = b"%b%d\r\n" % (largest.form[0].encode(), largest.size)
        stream = next((short for short in (header, own) if _reserves(subject, short)), stream)
    call = writer.reading(literal(stream), 1)
    return Explanation(
        function=writer.function,
        summary="the parser reserves memory for data that has not arrived",
        expected=f"at most {PEAK.at(len(stream)):,} bytes of memory for {len(stream):,} bytes",
        needs=need,
        script=writing.script(writer.setting(), call, SmallPeak(PEAK.at(len(stream)))),
    )


def _reserves(subject: Implementation, stream: bytes) -> bool:
    try:
        return resource.peak(lambda: subject.read([stream])) > PEAK.at(len(stream))
    except Exception:  # another failure is no example of this one
        return False


def _pattern(subject: Implementation, data: bytes, derivation: Derivation) -> _Pattern | None:
    """Return the growing form of the stream that has exceeded a bound."""
    if derivation in (Derivation.PAYLOAD, Derivation.PAYLOAD_IN_CHUNKS):
        return _long_string(data)
    if derivation in (Derivation.REPEATED, Derivation.REPEATED_IN_CHUNKS):
        complete = complete_frames(data, resp3=subject.resp3)
        frames = b"".join(complete)
        if subject.commands:
            source = f"{literal(frames)} * size"
            return _Pattern(source, len(frames), "many frames", f"{len(complete)} * size")
        return _many_elements(frames, len(complete))
    # The input itself was large, and does not show which of its parts matters.
    size = resource_bounds.PUMPED_BYTES
    for pattern, stream in (
        (_long_string(b"a\n"), b"*1\r\n$%d\r\n%b\r\n" % (size, b"a\n" * (size // 2))),
        (_many_elements(_ELEMENT, 1), b"*1000\r\n" + _ELEMENT * 1000),
    ):
        is_split = derivation is Derivation.IN_CHUNKS
        if _exceeds(subject, resource_bounds.pieces(stream) if is_split else (stream,)):
            return pattern._replace(example=stream)
    return None


def _exceeds(subject: Implementation, chunks: tuple[bytes, ...]) -> bool:
    use = resource_bounds.use_of(subject, chunks)
    size = sum(map(len, chunks))
    return use.lines > WORK.at(size) or use.volume_bytes > VOLUME.at(size)


def _long_string(unit: bytes) -> _Pattern:
    source = f'b"*1\\r\\n$%d\\r\\n%b\\r\\n" % ({len(unit)} * size, {literal(unit)} * size)'
    return _Pattern(source, len(unit), needs.LONG_STRING)


def _many_elements(frames: bytes, count: int) -> _Pattern:
    total = "size" if count == 1 else f"({count} * size)"
    return _Pattern(
        f'b"*%d\\r\\n" % {total} + {literal(frames)} * size', len(frames), needs.MANY_ELEMENTS
    )
