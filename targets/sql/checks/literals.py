"""The `literals` check: a digest hides literals, and depends only on what it should."""

from __future__ import annotations

from fuzzfarm.targets.sql.checks import any_text, causes, claims, one_value, token_changes
from fuzzfarm.targets.sql.inputs import pairs
from fuzzfarm.targets.sql.interface import CASE, Digest, Features, Implementation, read
from fuzzfarm.targets.toolkit.oracles import Violation


def check(data: bytes, subject: Implementation) -> None:
    """Raise Violation if a digest shows a literal, or depends on the wrong things."""
    try:
        _require(data, subject.digest, subject.features)
    except Violation as violation:
        symptom = violation
    else:
        return
    raise causes.traced(symptom, subject.digest, subject.features)


def _require(data: bytes, digest: Digest, features: Features) -> None:
    if pair := pairs.decode(data):
        if pair.promise == pairs.IF_KNOWN:
            one_value.require_if_known(pair, digest)
        else:
            claims.require(pair, digest, features)
        return
    if features.any_text:
        any_text.require(data, digest, features)
        if not (features.dialect or features.keeps_names or CASE in features.ignores):
            return  # the remaining changes of tokens are special cases of those just made
    token_changes.require(read(data)[0], digest, features)
