"""The adapter for ormsgpack, which is written in Rust."""

from __future__ import annotations

import importlib
import re
from typing import Final

from fuzzfarm.targets.formats.implementation import (
    Encoder,
    Implementation,
    Partner,
    refusal,
)
from fuzzfarm.targets.formats.msgpack.exemptions import DEPTH, TIMESTAMPS
from fuzzfarm.targets.formats.msgpack.grammar import GRAMMAR, payload
from fuzzfarm.targets.formats.msgpack.reader import first, read
from fuzzfarm.targets.formats.msgpack.subjects import Held, normal_of, strictly
from fuzzfarm.targets.formats.msgpack.values import Natives
from fuzzfarm.targets.toolkit.deviations import Exemption

_EXTENSION: Final = re.compile(rb"[\xc7-\xc9\xd4-\xd8]")
KEYS: Final = Exemption(
    "ormsgpack keys",
    "ormsgpack documents that keys are limited to the types listed for OPT_NON_STR_KEYS",
    lambda data, mine, _theirs: (
        "invalid type" in (mine.refused or "")
        or ("invalid value" in (mine.refused or "") and _EXTENSION.search(data) is not None)
    ),
)


def ormsgpack() -> Implementation:
    """Return the adapter for ormsgpack, with non-string keys allowed and extensions kept."""
    module = importlib.import_module("ormsgpack")
    exemptions = (DEPTH, TIMESTAMPS, KEYS)
    errors: tuple[type[Exception], ...] = (module.MsgpackDecodeError,)
    options = {"ext_hook": Held, "option": module.OPT_NON_STR_KEYS}

    def decode(data: bytes) -> object:
        try:
            return module.unpackb(data, **options)
        except errors as error:
            raise refusal(error) from None

    def by_rules(data: bytes) -> object:
        return first(data)[0]

    def encoder(option: int) -> Encoder:
        def encode(value: object) -> bytes:
            try:
                packed: bytes = module.packb(value, option=option or None)
            except module.MsgpackEncodeError as error:
                raise refusal(error) from None
            return packed

        return Encoder(encode, canonical=False)

    return Implementation(
        name="ormsgpack",
        decode=decode,
        normal=normal_of,
        partners=(Partner("the strict reader", strictly(by_rules), normal_of, exemptions),),
        encoders={"default": encoder(0), "odd keys": encoder(module.OPT_NON_STR_KEYS)},
        build=Natives(None, None, odd_keys=True).value,
        cuts=GRAMMAR.cuts,
        payload=payload,
        guide=strictly(read),
    )
