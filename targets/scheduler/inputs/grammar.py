"""The scheduler target's strategy for cron expressions, as a grammar."""

from __future__ import annotations

from typing import Final

from fuzzfarm.targets.frontends.pyfunction.strategies import decoder
from fuzzfarm.targets.scheduler.inputs.expressions import texts
from fuzzfarm.targets.toolkit.drawing import Draw
from fuzzfarm.targets.toolkit.grammar import Grammar

_decode: Final = decoder(texts())


def build(draw: Draw) -> bytes:
    """Generate a cron expression, which may be damaged."""
    return "".join(_decode(draw.binary(128, 128))).encode(errors="replace")


GRAMMAR: Final = Grammar(build, fresh=0.15)
