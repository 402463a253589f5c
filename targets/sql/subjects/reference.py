"""The adapters of the two reference normalizers, which they import only when called."""

from __future__ import annotations

from fuzzfarm.targets.sql.interface import (
    COMMENTS,
    LIST_LENGTH,
    WHITESPACE,
    WORDS,
    Choices,
    Features,
    Implementation,
)
from fuzzfarm.targets.toolkit.oracles import Violation

_FEATURES = Features(
    ignores=(COMMENTS, WHITESPACE, LIST_LENGTH, "outer-space", "line-comments", "added-comments"),
    hides=("types", "hexadecimal", "double-quotes", "backslash-escapes", "dollar-quotes"),
    hides_in=WORDS["hides-in"],
    placeholders=("qmark", "dollar"),
    folds=("spaced-lists", "lower-case-lists", "mixed-lists", "rows", "row-values"),
    keeps=("columns", "column-lists", "qualifiers", "digits-in-names", "names-after-comments"),
    distinguishes=("comparisons", "arithmetic", "logic", "clauses", "joins", "subqueries"),
    idempotent=True,
    linear=True,
    growth=1,
    never_grows=True,
    any_text=True,
)


def reference() -> Implementation:
    """Return the reference normalizer."""
    from fuzzfarm.targets.sql.reference.normalizer import LABEL_BYTES, Normalizer

    normalizer = Normalizer()

    def digest(text: str, _choices: Choices) -> str:
        return normalizer.digest(text)

    def label(text: str, _choices: Choices) -> str:
        label = normalizer.label(text)
        if len(label.encode("utf-8")) > LABEL_BYTES:
            raise Violation("total: the label of a digest is too long", repr(label))
        return label

    return Implementation(
        name="reference",
        operations={"digest": digest, "label": label},
        digest=normalizer.digest,
        features=_FEATURES,
        modules=("fuzzfarm.targets.sql.reference.normalizer", "sqlparse.lexer"),
    )


def proxy() -> Implementation:
    """Return the normalizer of the reference MySQL proxy."""
    from fuzzfarm.targets.sql.reference import proxy_normalizer

    return Implementation(
        name="proxy",
        operations={"digest": lambda text, _choices: proxy_normalizer.digest(text)},
        digest=proxy_normalizer.digest,
        features=_FEATURES,
        modules=(proxy_normalizer.__name__,),
    )
