"""The inputs that go through the protocol's and the manual's cases, one case in each."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.mysql.inputs import catalog, dialog, spelling
from fuzzfarm.targets.mysql.inputs.commands import IDS, REPLIES
from fuzzfarm.targets.mysql.inputs.dialog import GROWTH, LARGE, MAX_PAYLOAD, Padding
from fuzzfarm.targets.mysql.inputs.framing import (
    AFTER_ID,
    AT_LIMIT,
    NUMBERED,
    NUMBERS,
    PING,
    QUERY,
    WHOLE,
    WITHOUT_ID,
)
from fuzzfarm.targets.mysql.inputs.kinds import LIKE_QUERIES, LOCKING, QUERIES, Form, Kind
from fuzzfarm.targets.mysql.inputs.spelling import PLAIN, spellings
from fuzzfarm.targets.mysql.interface import Flaw

_SHORT: Final = bytes([QUERY]) + b"DO 1"
_CHUNKED: Final = b""


def stream(payloads: Sequence[bytes], options: bytes = WHOLE) -> bytes:
    """Return the input for some payloads."""
    return dialog.write(options, [(payload, 0) for payload in payloads])


def query(text: str) -> bytes:
    """Return the input for one query."""
    return stream([bytes([QUERY]) + text.encode()])


def large(size: int, after: Sequence[bytes] = (PING,), options: bytes = WHOLE) -> bytes:
    """Return the input for a payload of about 16 MiB or more."""
    first = (_SHORT, GROWTH.index(Padding(total=size)))
    return dialog.enlarged(dialog.write(options, [first, *((payload, 0) for payload in after)]))


def _skewed(offset: int) -> bytes:
    return WHOLE + bytes([offset % NUMBERS])


SPLIT: Final = [large(size) for size in (MAX_PAYLOAD, MAX_PAYLOAD + 1, 2 * MAX_PAYLOAD)]
AROUND_LIMIT: Final = [stream([_SHORT], AT_LIMIT + bytes([more])) for more in (0, 1, 2, 255)]
EMPTY: Final = [
    stream(payloads) for payloads in ([b""], [b"", PING], [PING, b""], [PING, b"", b"", _SHORT])
]
CLAIMS: Final = [
    stream([]) + size.to_bytes(4, "little") + _SHORT for size in (1 << 22, 1 << 23, MAX_PAYLOAD)
]
FLAWED: Final = {
    Flaw.FIRST_NUMBER: [stream([PING], _skewed(offset)) for offset in (1, 2, 128, -1)],
    Flaw.HIGH_NUMBER: [stream([PING] * 2, _skewed(offset)) for offset in (1, 2, 128, 250)],
    Flaw.LOW_NUMBER: [stream([PING] * 5, _skewed(offset)) for offset in (-1, -2, -3, -4)],
    Flaw.CONTINUATION_NUMBER: [
        large(MAX_PAYLOAD + 1, (), _skewed(offset)) for offset in (1, -1, 128)
    ],
    Flaw.OTHER_COMMAND: [stream([bytes([command, 1]) + bytes(8)]) for command in WITHOUT_ID],
}


def examples(check: str) -> Iterator[bytes]:
    """Yield the examples of a check. `hostile` has only its seeds."""
    if check == "hostile":
        return
    yield from map(query, dict.fromkeys(statements()))
    if check == "packets":
        yield from (*streams(), large(MAX_PAYLOAD - 1), *SPLIT)


def streams() -> Iterator[bytes]:
    """Yield the examples for readers and statement-ID parsers, apart from the largest."""
    yield from valid_streams(WHOLE)
    yield from valid_streams(_CHUNKED)
    yield from (*valid_ids(), *_truncated(), *EMPTY, *CLAIMS, *AROUND_LIMIT)
    for inputs in FLAWED.values():
        yield from inputs


def statements() -> Iterator[str]:
    """Yield each plain statement, and then each form of a few."""
    for kind, texts in PLAIN.items():
        yield from (texts[0], texts[-1]) if kind in LOCKING else texts
    yield "DELETE FROM t; SELECT 1"
    for edit in spelling.TABLES:
        yield from map(edit, ("SELECT * FROM t", "DELETE FROM t"))
    for form in Form:
        yield from in_form(form, QUERIES[:1])
        yield from in_form(form, LIKE_QUERIES[:1])
        yield from spellings("INSERT INTO t SELECT * FROM u", form)[:2]
    for kind in (*QUERIES[1:], *LIKE_QUERIES[1:]):
        text = PLAIN[kind][0]
        yield from (text.lower(), text.replace(" ", "\n\t"), text.replace(" ", "/**/"))
        yield spellings(text, Form.EXECUTABLE_COMMENTS)[-1]
    yield from map(str.lower, catalog.OF_VERB.values())
    # Code often has a pattern of its own for each first word.
    for text in spelling.WRITE_OF_VERB.values():
        yield " " + text.lower().replace(" ", "\n\t")
        yield text.replace(" ", "/**/")


def in_form(form: Form, kinds: Sequence[Kind]) -> Iterator[str]:
    """Yield the spellings in one form of a query of each kind."""
    for kind in kinds:
        yield from spellings(PLAIN[kind][0], form)
        if form is Form.NO_SPACES:  # this depends on the signs in the query
            for text in PLAIN[kind][1:]:
                yield from spellings(text, form)[:1]


def valid_streams(options: bytes) -> Iterator[bytes]:
    """Yield commands, replies, each boundary of a length, and numbers that wrap."""
    for payload in (PING, _SHORT, *REPLIES, bytes(range(256)), b"\x03 \0\r\n "):
        yield stream([payload], options)
    yield stream([_SHORT, PING, _SHORT], options)
    yield stream([PING] * (NUMBERS + 2), options)
    for growth, padding in enumerate(GROWTH[:LARGE]):
        if padding.total > 0 or padding.value > NUMBERS:
            yield dialog.write(options, [(_SHORT, growth), (PING, 0)])


def valid_ids() -> Iterator[bytes]:
    """Yield each command that has a statement ID, with each boundary of that."""
    for number in IDS:
        yield stream(
            [bytes([code]) + number.to_bytes(4, "little") + rest for code, rest in AFTER_ID.items()]
        )


def _truncated() -> Iterator[bytes]:
    for missing in range(1, len(_SHORT) + 1):
        yield stream([PING, _SHORT])[:-missing]
        yield stream([bytes([command, 1, 2, 3, 4])[:missing] for command in AFTER_ID])
    for size in range(1, dialog.HEADER_BYTES):
        yield stream([], NUMBERED) + b"\1\0\0"[:size]
        yield stream([], NUMBERED) + bytes(size)
