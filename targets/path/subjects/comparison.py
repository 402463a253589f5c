"""The comparison of two versions of the user's resolver. An input is the path of a URL."""

from __future__ import annotations

import contextlib
import random
import re
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit.comparing import Comparison
from fuzzfarm.targets.path.checks import escapes
from fuzzfarm.targets.path.inputs import examples
from fuzzfarm.targets.path.inputs.grammar import PATHS
from fuzzfarm.targets.path.inputs.url_kinds import REFUSED
from fuzzfarm.targets.path.interface import REFUSE, ResolverSubject
from fuzzfarm.targets.toolkit import features, token_mutations
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.token_mutations import Words

MOST_BYTES: Final = 300
_WELL_FORMED: Final = re.compile(rb"/(?:[\w.~!$&'()*+,;=:@/-]|%[0-9A-Fa-f]{2})*")
_DISCLOSING: Final = ("hidden-files", "hidden-links")
"""The kinds of URLs whose refusal protects files."""


def _examples(_resolver: ResolverSubject) -> Iterator[bytes]:
    yield from examples.examples("contain")
    yield from map(str.encode, examples.of_each_type())
    yield from examples.examples("serve")


def _mutate(_resolver: ResolverSubject, url: bytes, words: Words, rng: random.Random) -> bytes:
    if rng.random() < 0.5:
        return PATHS.mutate(url, MOST_BYTES, rng)
    return token_mutations.mutated(url.decode(errors="replace"), words, rng).encode()[:MOST_BYTES]


def _send(resolver: ResolverSubject, url: bytes) -> None:
    for path in escapes.spellings(url, resolver):
        with contextlib.suppress(Exception):  # the recorded calls have it
            resolver.resolve(path)


def _claims(_resolver: ResolverSubject, url: bytes) -> Iterator[Claim]:
    yield Claim("contain", url)
    yield Claim("contain", url, (features.declaration("links", REFUSE),))
    yield Claim("serve", url)
    yield Claim("serve", url, (features.declaration("canonical", True),))
    text = url.decode(errors="replace")
    for word in _DISCLOSING:
        if text in REFUSED[word]:
            yield Claim("serve", url, (features.declaration("refuses", [word]),))


def _smaller(url: bytes) -> Iterator[bytes]:
    tokens = re.findall(r"\{\w+%?\}|%[0-9A-Fa-f]{2}|\w+|.", url.decode("latin-1"), re.DOTALL)
    for text in token_mutations.without_some(tokens):
        if text.startswith("/"):
            yield text.encode("latin-1")


COMPARISON: Final = Comparison(
    examples=_examples,
    draw=lambda _resolver, rng: PATHS.mutate(b"", MOST_BYTES, rng),
    mutate=_mutate,
    of_stored=lambda _resolver, data: data if len(data) <= MOST_BYTES else None,
    send=_send,
    claims=_claims,
    smaller_claims=lambda claim: (claim._replace(data=url) for url in _smaller(claim.data)),
    smaller=_smaller,
    is_well_formed=lambda url: _WELL_FORMED.fullmatch(url) is not None,
    cost=4,
)
