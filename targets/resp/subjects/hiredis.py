"""The adapter of hiredis, with its known deviations."""

from __future__ import annotations

import importlib
import re
from typing import Any, Final

from fuzzfarm.targets.resp.checks.deviations import (
    REPLACED_KEYS,
    USUAL,
    any_token,
    is_length,
    is_negative,
    repeated_keys,
)
from fuzzfarm.targets.resp.checks.scan import Token
from fuzzfarm.targets.resp.checks.specification import OLD_NULLS
from fuzzfarm.targets.resp.inputs.frames import Frame, ProtocolError
from fuzzfarm.targets.resp.interface import RESP3, Implementation, Style, incremental
from fuzzfarm.targets.resp.subjects.client_values import to_frame
from fuzzfarm.targets.resp.subjects.reference import reference_resp3
from fuzzfarm.targets.toolkit.deviations import Exemption

HIREDIS_MERGES: Final = frozenset(
    {
        "simple as bulk",
        "verbatim as bulk",
        "big number as bulk",
        "set as array",
        "push as array",
        "map as dictionary",
    }
)


_CANONICAL = re.compile(rb"0|-?[1-9][0-9]{0,18}")
_CANONICAL_BIG = re.compile(rb"0|-?[1-9][0-9]*")
_PLAIN_DOUBLE = re.compile(rb"-?[0-9]+(\.[0-9]+)?([eE][+-]?[0-9]{1,2})?|-?inf|nan")
_CLAIM: Final = re.compile(rb"[*~>%|]\+?0*([0-9]{7,})\r\n")
_MOST_CLAIMED: Final = 1 << 20


def _odd_number(token: Token) -> bool:
    return (
        token.line is not None
        and (token.kind == ord(":") or is_length(token))
        and not _CANONICAL.fullmatch(token.line)
    )


def _unhashable_key(token: Token) -> bool:
    return token.key and token.kind in b"*%~>|" and not is_negative(token)


def _claims_too_many(data: bytes) -> bool:
    return any(int(found[1][:20]) > _MOST_CLAIMED for found in _CLAIM.finditer(data))


CLAIMS: Final = Exemption(
    "claimed counts that only memory refuses",
    "hiredis reserves memory for all elements that a header announces. Within the contract's "
    "limit, the resource oracle reports that. Above it, the result depends on the machine's "
    "memory: MemoryError, SystemError, or a null pointer dereference in 3.2.0",
    _claims_too_many,
)
DEVIATIONS: Final = (
    *USUAL,
    REPLACED_KEYS,
    Exemption(
        "strict numbers",
        "hiredis documents that string2ll rejects a plus sign and leading zeros",
        any_token(_odd_number),
    ),
    Exemption(
        "negative lengths",
        "RESP defines only -1, but the contract reads any negative length as null",
        any_token(lambda token: is_negative(token) and token.line != b"-1"),
    ),
    Exemption(
        "doubles as strtod reads them",
        "hiredis uses strtod and a 326-byte buffer, which affects signs, bare fractions, "
        "overflow and length",
        any_token(
            lambda token: (
                token.kind == ord(",")
                and token.line is not None
                and not (_PLAIN_DOUBLE.fullmatch(token.line) and len(token.line) < 200)
            )
        ),
    ),
    Exemption(
        "keys that a dictionary cannot hold",
        "hiredis raises TypeError on purpose, which fixed a segmentation fault in 3.1.1",
        any_token(_unhashable_key),
    ),
)
"""The documented ways in which hiredis differs from the contract."""
DEFECTS: Final = (
    Exemption(
        "repeated keys lose their values",
        "for equal keys such as 1, 1.0 and true, hiredis may assign the last value to another key",
        repeated_keys,
    ),
    Exemption(
        "no bulk errors",
        "hiredis rejects bulk errors, the type `!`",
        any_token(lambda token: token.kind == ord("!")),
    ),
    Exemption(
        "attributes are replies",
        "hiredis returns an attribute as a separate element",
        any_token(lambda token: token.kind == ord("|")),
    ),
    Exemption(
        "big numbers are not checked",
        "hiredis accepts an empty big number, rejects a plus sign and keeps leading zeros",
        any_token(
            lambda token: (
                token.kind == ord("(")
                and token.line is not None
                and not _CANONICAL_BIG.fullmatch(token.line)
            )
        ),
    ),
    Exemption(
        "other booleans",
        "hiredis accepts `#T`, `#F` and a NUL byte as booleans",
        any_token(lambda token: token.kind == ord("#") and token.line in (b"T", b"F", b"\0")),
    ),
)
"""The known bugs of hiredis."""
_NOTHING: Final = object()


class _HiredisDecoder:
    """A decoder that runs `hiredis.Reader` without decoding strings."""

    def __init__(self, module: Any) -> None:
        self._documented = module.ProtocolError
        self._nothing: object = _NOTHING
        try:
            self._reader = module.Reader(notEnoughData=_NOTHING)
        except TypeError:  # hiredis 2.0 and earlier always return False for an incomplete reply
            self._reader = module.Reader()
            self._nothing = False
        push = getattr(module, "PushNotification", None)
        self._list_class = (
            (lambda value: "push" if isinstance(value, push) else "array") if push else None
        )

    def feed(self, chunk: bytes) -> list[Frame]:
        """Consume `chunk` and return the frames that it completes."""
        frames: list[Frame] = []
        self._reader.feed(chunk)
        try:
            while (value := self._reader.gets()) is not self._nothing:
                frames.append(to_frame(value, self._list_class))
        except self._documented as error:
            raise ProtocolError(str(error), tuple(frames)) from error
        except TypeError as error:
            # Since 3.1.1, hiredis raises TypeError on purpose for an aggregate as a dict or set
            # key.
            if "unhashable" not in str(error):
                raise
            raise ProtocolError(str(error), tuple(frames)) from error
        return frames


def hiredis() -> Implementation:
    """Return the adapter for hiredis, the C parser, which reads RESP2 and RESP3."""
    module = importlib.import_module("hiredis")
    return Implementation(
        name="hiredis",
        read=incremental(lambda: _HiredisDecoder(module)),
        features=RESP3,
        style=Style(forms=OLD_NULLS),
        merges=HIREDIS_MERGES,
        modules=("hiredis",),
        declines=CLAIMS,
        guide=reference_resp3(),
    )
