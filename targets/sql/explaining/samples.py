"""Writes the call with which a normalizer fails on its sample."""

from __future__ import annotations

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.sql.interface import Trait
from fuzzfarm.targets.sql.subjects.code import SAMPLES, STRING_SHAPE
from fuzzfarm.targets.toolkit import scripts
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import Explanation
from fuzzfarm.targets.toolkit.literals import literal


def explain(code: Code, broken: BrokenSampleError) -> Explanation | None:
    """Return the call for the sample that has no digest. A record's shape is left to the caller."""
    if code.contract.shape not in ("", STRING_SHAPE):
        return None
    given = [call.arguments[0] for call in broken.calls if call.arguments]
    samples: dict[str, str] = dict(zip(Trait, SAMPLES, strict=True))
    text = samples.get(broken.trait) or next(reversed(given), None)
    spelling = Spelling.of(code, broken.calls)
    results = {"digest": spelling.call(literal(text or SAMPLES[0]))}
    assertion = "digest"
    if code.contract.shape:
        assertion = "isinstance(digest, str) and digest"
    script = scripts.asserting(scripts.Setting(spelling.imports), results, assertion)
    return Explanation(function=spelling.function, expected="a digest", script=script)
