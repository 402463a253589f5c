"""The interface between the checks and a subject, independent of the format."""

from __future__ import annotations

import contextlib
import dataclasses
import re
import sys
from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import Protocol

from fuzzfarm.targets.toolkit.deviations import Exemption, declare
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.oracles import Violation

Decode = Callable[[bytes], object]
"""Decodes one whole document. It raises Refused for a documented error or trailing bytes."""
Encode = Callable[[object], bytes]
"""Encodes a value. It raises Refused for a value that is documented as unsupported."""
Normal = Callable[[object], object]
"""Converts a value to a normal form, in which `==` respects types, signed zeros and NaN."""

_TEXT_OF_INPUT = re.compile(
    r"""'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|`[^`]*`|[0-9]+(?:\.[0-9]+)?|0x[0-9a-fA-F]+|\(.*|:.*""",
    re.DOTALL,
)


_PARSERS = ("json", "tomllib", "http", "email")
"""The standard library modules that are themselves under test."""


class Refused(Exception):
    """A documented rejection. The message is one of a few reasons and contains no input."""


class Silent(Exception):
    """The second parser has no verdict, because the input is outside what both parsers specify."""


def refusal(error: BaseException) -> Refused:
    """Convert a documented error to `Refused`, with its class and its message without input."""
    words = " ".join(_TEXT_OF_INPUT.sub("", str(error)).split())[:60]
    name = type(error).__name__
    return Refused(f"{name}: {words}" if words else name)


@dataclasses.dataclass(frozen=True, slots=True)
class DecodeOutcome:
    """The result of decoding one document: a value, or the reason for the rejection."""

    value: object = None
    refused: str | None = None

    @property
    def accepted(self) -> bool:
        """Whether the document was accepted."""
        return self.refused is None


def outcome(decode: Decode, data: bytes) -> DecodeOutcome:
    """Call `decode` and return the outcome. All errors but Refused propagate, including Silent."""
    try:
        return DecodeOutcome(decode(data))
    except Refused as refused:
        return DecodeOutcome(None, str(refused))
    except (MemoryError, RecursionError):
        raise
    except Exception as error:
        # Native code leaves no stack frames, so only the message can distinguish two causes.
        if not isinstance(error, Silent | Violation) and _from_native_code(error):
            raise Violation(f"total: an undocumented {refusal(error)}", str(error)) from error
        raise


def _from_native_code(error: BaseException) -> bool:
    """Return whether the traceback has no frame of the parser.

    Such a traceback has only fuzzfarm's frames and those of standard library code that the native
    code called.
    """
    trace = error.__traceback__
    while trace is not None:
        name = str(trace.tb_frame.f_globals.get("__name__", "")).partition(".")[0]
        if name != "fuzzfarm" and (name not in sys.stdlib_module_names or name in _PARSERS):
            return False
        trace = trace.tb_next
    return True


class Stream(Protocol):
    """A decoder that accepts one or more documents in chunks."""

    def feed(self, chunk: bytes) -> list[object]:
        """Return the normalized values or events that the chunk completes, or raise Refused."""

    def close(self) -> list[object]:
        """Return the values that the end of input completes. Raise Refused if it is truncated."""


@dataclasses.dataclass(frozen=True, slots=True)
class Partner:
    """A second parser, or a strict grammar, that must give the same verdict and value."""

    name: str
    decode: Decode
    normal: Normal
    """Converts the partner's values to the same normal form as the subject's `normal`."""
    exemptions: tuple[Exemption, ...] = ()
    """Known deviations. They are tested only when the two outcomes differ."""
    verdict_only: bool = False
    """Whether the partner only accepts or rejects, without producing values."""

    def __post_init__(self) -> None:
        """Register the known deviations, so that unused ones can be reported."""
        declare(self.exemptions)


@dataclasses.dataclass(frozen=True, slots=True)
class Encoder:
    """An encoder with one option or one combination of options."""

    encode: Encode
    normal: Normal | None = None
    """Normalizes the written value and the value read back, in place of the subject's `normal`."""
    keeps: Normal | None = None
    """Returns the normal form that must be read back for a value, if it differs from `normal`.

    It raises Refused if the option is documented not to preserve such a value.
    """
    decode: Decode | None = None
    """The decoder that reads the output back. The default is the subject's `decode`."""
    canonical: bool = True
    """Whether encoding the value that was read back must give the same bytes."""


def _no_encoders() -> Mapping[str, Encoder]:
    return MappingProxyType({})


@dataclasses.dataclass(frozen=True, slots=True)
class Implementation:
    """A subject of this target. A feature that is None or empty is not checked."""

    name: str
    decode: Decode
    normal: Normal
    partners: tuple[Partner, ...] = ()
    """For `agree`: the parsers with which the subject is compared."""
    compare: Callable[[bytes], None] | None = None
    """For `agree`: a custom comparison that raises Violation, such as one for each message."""
    encoders: Mapping[str, Encoder] = dataclasses.field(default_factory=_no_encoders)
    """For `roundtrip`: the encoders by option name."""
    build: Callable[[Draw], object] | None = None
    """For `roundtrip`: generates supported values, including some that decoding never returns."""
    edit: Callable[[bytes], None] | None = None
    """For `roundtrip`: edits the document through the subject's API, and may raise Violation."""
    reusable: Callable[[], Decode] | None = None
    """For `reuse`: creates a decoder that must behave like `decode` on every call."""
    stream: Callable[[], Stream] | None = None
    """For `reuse`: creates a stream whose values must not depend on how the input is split."""
    cuts: Callable[[bytes], Sequence[int]] | None = None
    """For `linear`: returns the offsets that may bound a repeated part. None allows any offset."""
    payload: Callable[[bytes], tuple[bytes, Callable[[bytes], bytes]] | None] | None = None
    """For `linear`: returns a payload of the input and a function that frames a longer payload.

    Without new framing, a length prefix would be wrong or the payload's line would never end.
    """
    run: Callable[[bytes], object] | None = None
    """For `linear`: the work to measure. The default is `decode`."""
    aftermath: Callable[[bytes], None] | None = None
    """For `total`: checks the side effects of decoding, and may raise Violation.

    The other checks skip it, so that its violations do not hide theirs.
    """
    peak_per_byte: int = 1024
    """For `total`: the allowed bytes of memory per byte of input, on top of a fixed amount."""
    deep_bytes: int = 512 * 1024
    """For `total`: the size up to which a part of an input is repeated. 0 disables that.

    A native stack overflows only at about 100,000 levels.
    """
    variants: tuple[Implementation, ...] = ()
    """Other documented modes of the same implementation, which receive the same inputs."""
    guide: Decode | None = None
    """A Python parser that reads the same bytes to provide coverage, which native code does not."""


def modes(subject: Implementation, data: bytes) -> tuple[Implementation, ...]:
    """Run the subject's guide on `data`, then return the subject and its variants."""
    if subject.guide is not None:
        with contextlib.suppress(Silent):
            outcome(subject.guide, data)
    return (subject, *subject.variants)
