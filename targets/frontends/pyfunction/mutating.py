"""The mutator of the check `call`, which works together with libFuzzer's own mutations."""

from __future__ import annotations

import functools
import random
from collections.abc import Sequence
from typing import Final

from fuzzfarm.targets.frontends.pyfunction import any_text
from fuzzfarm.targets.frontends.pyfunction.formats import FORMATS
from fuzzfarm.targets.frontends.pyfunction.layout import FIELD
from fuzzfarm.targets.frontends.pyfunction.matching_text import Patterns
from fuzzfarm.targets.frontends.pyfunction.oracles.scaling import Scaling
from fuzzfarm.targets.toolkit import drawing
from fuzzfarm.targets.toolkit.generation import swarm
from fuzzfarm.targets.toolkit.grammar import Grammar
from fuzzfarm.targets.toolkit.references import load

MEASUREMENTS: Final = 0.05
"""The fraction of mutations that propose a measurement of time, if one is due."""
FIELDS: Final = 0.15
"""The fraction of mutations that change an argument other than the main one."""
OPTIONS: Final = 0.15
"""The fraction of mutations that choose all flags and other options anew."""
NUMBERS: Final = 0.15
WORDS: Final = 0.15
MATCHES: Final = 0.2
"""The fraction of mutations without a format that use text which matches one of the patterns."""
LONG_BYTES: Final = 200
LONG: Final = 0.4
"""The fraction of long results that are kept. They take most of the time, but find deep nesting."""
OF_FORMAT: Final = 0.8
"""The fraction of the remaining mutations that use the grammar of `--format`."""


class Mutator:
    """The mutations for one function."""

    def __init__(
        self,
        field_count: int,
        format_name: str,
        scaling: Scaling | None,
        own: Sequence[str],
        options: Sequence[int] = (),
    ) -> None:
        """Create a mutator. `options` has the indexes of the fields that select from few values."""
        self._options = options
        self._own = own
        self._field_count = field_count
        self._format = FORMATS.get(format_name)
        self._grammar: Grammar | None = None
        if self._format is not None:
            self._grammar = load(f"fuzzfarm.targets.{self._format.grammar}")
        self._scaling = scaling

    @functools.cached_property
    def _patterns(self) -> Patterns:
        return Patterns(self._own)  # after the seeds, which make the package compile lazy patterns

    def mutate(self, data: bytes, max_size: int, rng: random.Random) -> bytes:
        """Return a mutation of `data` of at most `max_size` bytes."""
        main, *fields = data.split(FIELD, self._field_count)
        if data and self._options and rng.random() < OPTIONS:
            fields = self._other_options(fields, rng)
            main = main if rng.random() < 0.5 else self._other_main(main, max_size, rng)
        elif data and self._field_count and rng.random() < FIELDS:
            index = rng.randrange(self._field_count)
            fields += [b""] * (index + 1 - len(fields))
            fields[index] = _other_field(fields[index], rng)
        elif self._scaling is not None and rng.random() < MEASUREMENTS:
            # Code with few branches keeps few inputs, which alone would offer few parts to repeat.
            base = main if rng.random() < 0.6 else self._other_main(main, max_size, rng)
            main = self._scaling.proposal(base, rng) or self._other_main(main, max_size, rng)
        else:
            main = self._other_main(main, max_size, rng)
        while fields and not fields[-1]:
            fields.pop()
        return FIELD.join((main, *fields))[:max_size]

    def _other_options(self, fields: list[bytes], rng: random.Random) -> list[bytes]:
        """Return the fields with some options set at random, and the others at their defaults."""
        fields = fields + [b""] * (self._field_count - len(fields))
        chosen = swarm.subset(drawing.from_random(rng), len(self._options))
        for number, index in enumerate(self._options):
            fields[index] = rng.randbytes(1) if number in chosen else b""
        return fields

    def _other_main(self, data: bytes, max_size: int, rng: random.Random) -> bytes:
        if data and rng.random() < NUMBERS:
            return any_text.with_other_number(drawing.from_random(rng), data)
        if self._format and self._grammar and (not data or rng.random() < OF_FORMAT):
            if self._format.mutates:
                return self._format.plain(self._grammar.mutate(data, max_size, rng))
            if not data or rng.random() < 0.5:
                return self._format.plain(self._grammar.build(drawing.from_random(rng)))
        draw = drawing.from_random(rng)
        if data and draw.chance(WORDS):
            return any_text.with_other_word(draw, data)
        if draw.chance(MATCHES) and self._patterns:
            at = draw.integer(0, len(data))
            head, tail = draw.choice(((b"", b""), (data[:at], b""), (data[:at], data[at:])))
            return head + self._patterns.sample(rng) + tail
        made = any_text.GRAMMAR.mutate(data, max_size, rng)
        if len(made) > LONG_BYTES and not draw.chance(LONG):
            return any_text.GRAMMAR.mutate(data[:LONG_BYTES], 2 * LONG_BYTES, rng)
        return made


def _other_field(field: bytes, rng: random.Random) -> bytes:
    way = rng.randrange(6)
    if way == 0:
        return b""
    if way < 3:
        return bytes([rng.choice((0, 1, 2, 255, rng.randrange(256)))])
    if way == 3:
        return rng.randbytes(rng.choice((2, 4, 8, 32)))
    return any_text.GRAMMAR.mutate(field, 64, rng)
