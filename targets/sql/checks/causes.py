"""Traces a revealed or telling literal to its cause, so that a crash ID stands for one bug.

The wording of a violation describes only a symptom, which several bugs share and one bug has
several of. The cause is the simplest fixed example that fails too, and that has nothing unusual
which the failing statement lacks. That example supplies the crash key and the finding.
"""

from __future__ import annotations

import functools
from typing import Final

from fuzzfarm.targets.sql.checks import claims, needs
from fuzzfarm.targets.sql.checks.expectations import Digests
from fuzzfarm.targets.sql.checks.lexing import LITERALS, Lexer
from fuzzfarm.targets.sql.inputs import owed_pairs, promised_pairs
from fuzzfarm.targets.sql.inputs.pairs import AS_BEFORE, Claim, Pair
from fuzzfarm.targets.sql.interface import Digest, Features
from fuzzfarm.targets.toolkit.oracles import Violation, extended
from fuzzfarm.targets.toolkit.rules import Rule

_KINDS: Final = frozenset(kind.value for kind in LITERALS)
_PLAIN: Final = owed_pairs.QUERY.format("b = {}")
_NO_QUERY: Final = "another beginning than SELECT"
_ANY_OTHER: Final = "UPDATE t SET a = {}"
"""The stand-in for all statements with that trait, because skipping them is one bug."""


def traced(violation: Violation, digest: Digest, features: Features) -> Violation:
    """Return the violation of the example that explains a failure, or else the same violation."""
    digests = violation.owed
    if not isinstance(digests, Digests) or digests.pair.claim is not Claim.HIDDEN:
        return violation
    if digests.pair.promise == AS_BEFORE:  # an example may fail for an older bug
        return violation
    present = _traits(digests.pair, features)
    for example, traits in _examples():
        if not traits <= present:
            continue
        if example.promise and not features.declaration_of(example.promise):
            continue
        found = _violation_of(example, digest, features)
        if found is None:
            continue
        if unusual := sorted(traits - _KINDS):
            found = _with_key(found, f", given {' and '.join(unusual)}")
        return found
    return violation


@functools.cache
def _examples() -> list[tuple[Pair, frozenset[str]]]:
    """Return the examples with their traits, the simplest first."""
    found = []
    for kind in (owed_pairs.STRING, owed_pairs.NUMBER):
        found.append((owed_pairs.hiding(_PLAIN, kind), frozenset([kind])))
        found.append((owed_pairs.hiding(_ANY_OTHER, kind), frozenset([kind, _NO_QUERY])))
    promised = (pair for pairs in promised_pairs.PAIRS.values() for pair in pairs)
    for pair in (*owed_pairs.examples(), *promised):
        # An example whose oddity has no name would take the blame for every other bug.
        if pair.claim is Claim.HIDDEN and (traits := _traits(pair, Features())) - _KINDS:
            found.append((pair, traits))
    return sorted(found, key=lambda item: len(item[1] - _KINDS))


def _traits(pair: Pair, features: Features) -> frozenset[str]:
    """Return the kinds of literals in a pair, and all that is unusual about it."""
    lexer = Lexer.of(features, pair.promise)
    traits: set[str] = set()
    for text in (pair.first, pair.second):
        tokens = lexer.tokens(text)
        traits.update(token.kind.value for token in tokens if token.kind in LITERALS)
        traits.update(needs.all_forms(tokens), needs.constructs(tokens))
        if not text.lstrip().upper().startswith("SELECT"):
            traits.add(_NO_QUERY)
    return frozenset(traits)


def _violation_of(example: Pair, digest: Digest, features: Features) -> Violation | None:
    try:
        claims.require(example, digest, features)
    except Violation as violation:
        if isinstance(violation.owed, Digests):
            return violation
    except Exception:  # another bug, which the search finds when it runs the example itself
        return None
    return None


def _with_key(violation: Violation, suffix: str) -> Violation:
    assert isinstance(violation.broken, Rule), "each claim has a rule"
    return violation.broken.broken(extended(violation, "", key=suffix))
