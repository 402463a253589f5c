"""Passes for structured inputs: JSON documents, lines, tokens, brackets and checksums."""

from __future__ import annotations

from fuzzfarm.triage.minimize.formats import brackets, documents, pieces, trees
from fuzzfarm.triage.minimize.formats.checksums import CHECKSUMS
from fuzzfarm.triage.minimize.passes.sequences import blocks, cut_head, cut_tail, pairs, windows
from fuzzfarm.triage.minimize.passes.values import zeros
from fuzzfarm.triage.minimize.problem import Hints, Pass, Problem, compose


def structural(hints: Hints) -> tuple[Pass[bytes], ...]:
    """Return all passes that parse the input in some format, from coarse to fine.

    If the input is not in a pass's format, the pass costs only one failed attempt to parse it.
    """
    lines = pieces.Row("lines", pieces.lines)
    tokens = pieces.Row("tokens", pieces.tokens)
    own: tuple[Pass[bytes], ...] = ()
    if hints.split is not None:
        grammar = pieces.Row("grammar", hints.split)
        passes = (blocks, pieces.counted, windows, pieces.forget, pieces.rename, pieces.swap)
        own = tuple(compose(grammar, pass_) for pass_ in passes)
    return (
        checksums,
        compose(pieces.Row("paragraphs", pieces.paragraphs), blocks),
        compose(lines, cut_tail),
        compose(lines, blocks),
        *own,
        *(
            compose(documents.JSON, pass_)
            for pass_ in (trees.shed(documents.JSON), trees.hoist(documents.JSON))
        ),
        compose(documents.JSON, documents.simpler),
        *_nested(brackets.BRACKETS),
        compose(brackets.BRACKETS, brackets.plainer),
        *_nested(brackets.ANGLES),
        compose(tokens, blocks),
        compose(tokens, pieces.forget),
        compose(tokens, pieces.rename),
        compose(tokens, pieces.swap),
        compose(tokens, windows),
        compose(tokens, pairs),
    )


def _nested(grammar: brackets.Brackets) -> tuple[Pass[bytes], ...]:
    return tuple(compose(grammar, make(grammar)) for make in (trees.shed, trees.hoist))


def checksums(problem: Problem[bytes]) -> None:
    """Reduce the payload of an input that has a valid checksum, and keep the checksum valid."""
    for format_ in CHECKSUMS:
        try:
            format_.parse(problem.current)
        except ValueError:
            continue
        for pass_ in (cut_tail, cut_head, blocks, windows, zeros):
            compose(format_, pass_)(problem)
