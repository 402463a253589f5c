"""The check `packets`: for any server output, a client raises only documented errors and uses
bounded memory.
"""

from __future__ import annotations

import dataclasses
import zlib
from typing import Final

from fuzzfarm.targets.mysql.checks import parts, rules
from fuzzfarm.targets.mysql.checks.expected_answers import keeps_protocol
from fuzzfarm.targets.mysql.inputs import parameters
from fuzzfarm.targets.mysql.inputs.dialog import GROWTH, Dialog, note_dialog
from fuzzfarm.targets.mysql.interface import Implementation
from fuzzfarm.targets.toolkit import resource
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import SmallPeak

PEAK: Final = resource.Bound(fixed=1 << 20, per_byte=400)
"""The limit on peak memory.

It is generous because a few bytes can become several Python objects.
"""
COPIES: Final = 4
"""The number of copies of one execution's parameters that may be in memory at once.

The in-memory server stores all that it receives in a growing buffer, and returns a copy at the end.
Measured over 100 executions, that takes three times the bytes sent. The client's encoding is the
fourth copy.
"""
PARTS_ONE_IN: Final = 8
"""The share of a client's inputs that also go to its parts, which the dialogs exercise anyway."""
MEASURED_BYTES: Final = 1 << 16
"""The largest input whose memory use is measured. Larger ones are slow and reveal nothing new."""


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if memory use is out of proportion to the bytes received. Undocumented errors
    propagate.

    Packets of 16 MiB are left to the checks `roundtrip` and `split`.
    """
    if subject.is_client:
        _check_client(data, subject)
    if subject.parts is not None and not (subject.is_client and zlib.crc32(data) % PARTS_ONE_IN):
        parts.require(data, subject.parts)


def _check_client(data: bytes, subject: Implementation) -> None:
    dialog = subject.read(data)
    note_dialog(dialog)
    if dialog.large or (subject.fragile and zlib.crc32(data) % 4 and not keeps_protocol(dialog)):
        return
    if subject.guide is not None:
        subject.guide.converse(dialog, ())
    if subject.require_own is not None:
        subject.require_own(data)
    if len(data) > MEASURED_BYTES or not (resource.due() or resource.due_peak()):
        _converse(dialog, subject)
        return
    received = len(data) + sum(
        GROWTH[packet.fourth % len(GROWTH)].value for packet in dialog.packets
    )
    used = resource.peak(lambda: _converse(dialog, subject))
    allowed = PEAK.at(max(received, len(data))) + subject.reserves_bytes
    if dialog.options.command == "prepare":
        executions = 1 + len(dialog.packets)  # an upper bound: each reply has at least one packet
        allowed += COPIES * executions * parameters.size_bytes(dialog.options.parameters)
    if used > allowed:
        violation = Violation(
            "memory not bounded by the bytes received",
            f"{used:,} bytes for an input of {len(data):,} bytes; the limit is {allowed:,}",
            check="packets",
            owed=SmallPeak(allowed),
        )
        raise rules.CLIENT_MEMORY.broken(violation)


def _converse(dialog: Dialog, subject: Implementation) -> None:
    """Play the dialog and decide how an undocumented error is reported.

    An error propagates unchanged if the packets are valid, or if it also occurs without them.
    Errors on malformed packets become one Violation per exception class, because a client that
    omits validation in one place omits it in many. ValueError and ArithmeticError are accepted for
    a value that does not match its column's type, whatever the other packets are.
    """
    try:
        subject.converse(dialog, ())
    except (Violation, MemoryError, RecursionError):
        raise
    except Exception as error:
        # An undocumented error is a finding, and its name must distinguish its cause.
        expected = subject.expect(dialog) if subject.expect is not None else None
        if expected is not None and expected.settled:
            raise
        if isinstance(error, ValueError | ArithmeticError) and (
            keeps_protocol(dialog) or _converts(error, subject)
        ):
            # The value does not match its column's type, so a conversion such as `int()` rejects
            # it.
            return
        if _is_of_its_own(error, dialog, subject):
            raise
        name = type(error).__name__
        violation = Violation(
            f"malformed packets cause an undocumented {name}",
            f"{error}",
            check="packets",
            key=f"packets: {name} for malformed packets",
        )
        raise rules.DOCUMENTED_ERRORS.broken(violation) from error


def _converts(error: BaseException, subject: Implementation) -> bool:
    """Return whether the error was raised while the client converted the values of a row."""
    entry = error.__traceback__
    while entry is not None:
        if entry.tb_frame.f_code.co_name.rpartition(".")[2] in subject.converts:
            return True
        entry = entry.tb_next
    return False


def _is_of_its_own(error: Exception, dialog: Dialog, subject: Implementation) -> bool:
    """Return whether the client raises the same error with a valid handshake and no other
    packets."""
    options = dataclasses.replace(dialog.options, own_start=False, numbered=False)
    try:
        subject.converse(dataclasses.replace(dialog, options=options, packets=()), ())
    except Exception as own:  # any error is only compared
        return type(own) is type(error) and str(own) == str(error)
    return False
