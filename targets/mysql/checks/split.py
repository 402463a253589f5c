"""The check `split`: a client behaves the same however the server's bytes are split into chunks."""

from __future__ import annotations

import zlib
from typing import Final

from fuzzfarm.targets.mysql.checks.expected_answers import keeps_protocol
from fuzzfarm.targets.mysql.inputs.dialog import GROWTH, Dialog, note_dialog
from fuzzfarm.targets.mysql.interface import ConnectionOutcome, Implementation
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation

MAX_BYTEWISE: Final = 2048
"""The largest input that is delivered byte by byte."""
PLANS: Final[tuple[tuple[str, tuple[int, ...]], ...]] = (
    ("byte by byte", (1,)),
    ("header apart", (4, 1 << 20)),
    ("within the header", (3, 2, 1, 5)),
    ("after the header", (5, 7)),
    ("at a buffer's size", (8192,)),
    ("past a buffer's size", (8193, 8191)),
    ("16 KiB", (16384, 1)),
    ("64 KiB", (65536,)),
)


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if splitting the stream changes the answers, the error or the bytes sent."""
    dialog = subject.read(data)
    note_dialog(dialog)
    if not _plans(data, dialog) or (subject.fragile and not keeps_protocol(dialog)):
        return
    whole = _attempt(dialog, (), subject)
    for name, sizes in _plans(data, dialog):
        note("chunk sizes", sizes)
        pieces = _attempt(dialog, sizes, subject)
        if isinstance(whole, type) and isinstance(pieces, type):
            continue
        if _looks_ahead(dialog, subject, whole, pieces):
            continue
        if pieces != whole and repr(pieces) != repr(whole):
            what = _what(whole, pieces)
            aspect = "the bytes sent" if what == "what is sent" else what
            raise Violation(
                f"{aspect} differ when the stream is split ({name})",
                "the outcome without splitting is expected",
                check="split",
                expected=_shown(whole),
                actual=_shown(pieces),
                key=f"split: {what} differ when cut {name}",
            )


def _plans(data: bytes, dialog: Dialog) -> list[tuple[str, tuple[int, ...]]]:
    """Return up to two named sequences of chunk sizes, selected by a hash of the input.

    Large chunks are only used for large packets.
    """
    choice = zlib.crc32(data)
    big = any(0 < packet.fourth < len(GROWTH) and packet.fourth >= 10 for packet in dialog.packets)
    odd = (1 + choice % 13, 1 + (choice >> 8) % 40, 1 + (choice >> 16) % 5)
    plans: list[tuple[str, tuple[int, ...]]] = [("anywhere", odd)]
    if dialog.large:
        return [PLANS[7]] if choice % 4 == 0 else []
    if big:
        return [PLANS[4 + choice % 4], ("anywhere", (odd[0] + 60, odd[1] + 1400))]
    if len(data) <= MAX_BYTEWISE:
        plans.append(PLANS[choice % 4])
    return plans


def _attempt(dialog: Dialog, sizes: tuple[int, ...], subject: Implementation) -> object:
    """Return the outcome, or the class of an undocumented error, which `packets` reports."""
    try:
        return subject.converse(dialog, sizes)
    except Violation:
        raise
    except Exception as error:  # any error of the subject is only compared
        return type(error)


def _looks_ahead(dialog: Dialog, subject: Implementation, whole: object, pieces: object) -> bool:
    """Return whether the outcomes differ only because a malformed value in an unread row was
    rejected.

    A client that reads ahead converts the rows that arrive together with the first one. Whether the
    application gets the error therefore depends on the chunk sizes.
    """
    if dialog.options.command != "early" or not keeps_protocol(dialog):
        return False
    expected = subject.expect(dialog) if subject.expect is not None else None
    refusals = (found for found in (whole, pieces) if isinstance(found, type))
    return (
        expected is not None
        and not expected.settled
        and any(issubclass(found, ValueError | ArithmeticError) for found in refusals)
    )


def _what(whole: object, pieces: object) -> str:
    if not isinstance(whole, ConnectionOutcome) or not isinstance(pieces, ConnectionOutcome):
        return "undocumented errors"
    if whole.error != pieces.error:
        return "errors"
    return "what is sent" if repr(whole.events) == repr(pieces.events) else "answers"


def _shown(outcome: object) -> object:
    return outcome.__name__ if isinstance(outcome, type) else outcome
