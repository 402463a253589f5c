"""The baselines with which `differential` compares each parser, and the parser's deviations."""

from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable
from typing import Final, NamedTuple

from fuzzfarm.targets.resp.checks import differential
from fuzzfarm.targets.resp.interface import Implementation
from fuzzfarm.targets.resp.subjects import fakeredis, hiredis
from fuzzfarm.targets.resp.subjects.redis_py import deviations as redis_deviations
from fuzzfarm.targets.resp.subjects.redis_py.parsers import redis_py, redis_py_resp3
from fuzzfarm.targets.resp.subjects.reference import reference, reference_resp3
from fuzzfarm.targets.toolkit.deviations import Exemption

_Adapter = Callable[[], Implementation]


class _Pairing(NamedTuple):
    """The fields of an `Implementation` that only `differential` reads."""

    baselines: tuple[_Adapter, ...]
    deviations: tuple[Exemption, ...] = ()
    shared_deviations: tuple[Exemption, ...] = ()
    defects: tuple[Exemption, ...] = ()


_WRAPPED: Final = _Pairing(
    (hiredis.hiredis,),
    (*hiredis.DEVIATIONS, redis_deviations.RAISED_ERRORS, redis_deviations.OWN_PUSHES),
    defects=hiredis.DEFECTS,
)
_PAIRINGS: Final = {
    "reference": _Pairing((hiredis.hiredis,)),
    "reference-resp3": _Pairing((hiredis.hiredis,)),
    "hiredis": _Pairing((reference_resp3,), hiredis.DEVIATIONS, defects=hiredis.DEFECTS),
    "fakeredis": _Pairing((reference,), fakeredis.DEVIATIONS),
    "redis-py": _Pairing(
        (reference, redis_py_resp3), redis_deviations.OF_RESP2, redis_deviations.SHARED
    ),
    "redis-py-resp3": _Pairing(
        (reference_resp3, hiredis.hiredis),
        redis_deviations.OF_RESP3,
        redis_deviations.SHARED,
        redis_deviations.DEFECTS,
    ),
    "redis-py-async": _Pairing((redis_py,), redis_deviations.OF_RESP2, redis_deviations.SHARED),
    "redis-py-async-resp3": _Pairing(
        (redis_py_resp3,),
        redis_deviations.OF_RESP3,
        redis_deviations.SHARED,
        redis_deviations.DEFECTS,
    ),
    "redis-py-hiredis": _WRAPPED,
    "redis-py-hiredis-async": _WRAPPED,
}


def check(data: bytes, subject: Implementation) -> None:
    """Run the check `differential` on a parser and its baselines."""
    differential.check(data, paired(subject))


@functools.cache
def paired(subject: Implementation) -> Implementation:
    """Return a parser with its baselines and deviations, which its variants get too."""
    pairing = _PAIRINGS[subject.name]
    return dataclasses.replace(
        subject,
        baselines=tuple(map(_paired_adapter, pairing.baselines)),
        deviations=pairing.deviations,
        shared_deviations=pairing.shared_deviations,
        defects=pairing.defects,
        variants=tuple(map(paired, subject.variants)),
    )


@functools.cache
def _paired_adapter(adapter: _Adapter) -> _Adapter:
    return lambda: paired(adapter())
