"""The adapters of the reference parser."""

from __future__ import annotations

import functools

from fuzzfarm.targets.resp.inputs.frames import encode
from fuzzfarm.targets.resp.interface import RESP3, Implementation, incremental
from fuzzfarm.targets.resp.reference import faulty_parsers
from fuzzfarm.targets.resp.reference.parser import CONTRACT
from fuzzfarm.targets.resp.reference.server import Connection


def reference() -> Implementation:
    """Return the reference parser in RESP2 mode, which follows the contract exactly."""
    return Implementation(
        name="reference",
        read=incremental(faulty_parsers.decoder()),
        limits=CONTRACT,
        states_reasons=True,
        serves=True,
        encode=encode,
        serve=lambda request: Connection(faulty_parsers.decoder()).receive(request),
        modules=(
            "fuzzfarm.targets.resp.reference.parser",
            "fuzzfarm.targets.resp.reference.faulty_parsers",
        ),
        variants=(reference_resp3(),),
    )


def reference_resp3() -> Implementation:
    """Return the reference parser in RESP3 mode, which is also a baseline for other parsers."""
    return Implementation(
        name="reference-resp3",
        read=incremental(functools.partial(faulty_parsers.decoder(), resp3=True)),
        features=RESP3,
        limits=CONTRACT,
        states_reasons=True,
        serves=True,
        encode=encode,
        modules=(
            "fuzzfarm.targets.resp.reference.parser",
            "fuzzfarm.targets.resp.reference.faulty_parsers",
        ),
    )
