"""The kit for the user's resolver, which is selected as `path@MODULE:NAME`.

It adds only what a test of files needs: several shapes, and the files that a finding creates.
"""

from __future__ import annotations

import contextlib
import dataclasses
import re
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.kit.api.functions import FunctionKit, FunctionWriter
from fuzzfarm.targets.kit.api.kit import KitSubject
from fuzzfarm.targets.kit.comparing import Comparison
from fuzzfarm.targets.kit.sampling import Sampler
from fuzzfarm.targets.kit.trials import Trials
from fuzzfarm.targets.path.checks import escapes, right_file, rules
from fuzzfarm.targets.path.explaining import explainer
from fuzzfarm.targets.path.inputs import examples
from fuzzfarm.targets.path.inputs.grammar import PATHS
from fuzzfarm.targets.path.inputs.url_kinds import REFUSED
from fuzzfarm.targets.path.interface import REFUSE, Features, Trait
from fuzzfarm.targets.path.subjects import code, code_trials
from fuzzfarm.targets.toolkit import calls, features
from fuzzfarm.targets.toolkit.claims import Claim
from fuzzfarm.targets.toolkit.explanations import Assessment

_WELL_FORMED: Final = re.compile(rb"/(?:[\w.~!$&'()*+,;=:@/-]|%[0-9A-Fa-f]{2})*")
_DISCLOSING: Final = ("hidden-files", "hidden-links")
"""The kinds of URLs whose refusal protects files."""


def resolve(root: str, url_path: str) -> None:
    """Return the path of the file for a URL path such as /docs/guide.txt, as text, or null if
    there is none.
    """


class _ResolverKit(FunctionKit):
    name = "path"
    is_built_in = True
    traits = tuple(Trait)

    def feature_class(self) -> type:
        return Features

    def examples(self, check: str) -> Iterable[bytes]:
        return examples.examples(check)

    def learn(self, sampler: Sampler) -> code.Shape:
        return code.learn(sampler)

    def assess(
        self, subject: KitSubject, check: str, data: bytes, error: BaseException
    ) -> Assessment:
        del subject, check
        return explainer.assessment(data, error)

    def writer(self, subject: KitSubject) -> FunctionWriter:
        with calls.recording() as made, contextlib.suppress(Exception):  # any outcome will do
            subject.shape(subject.shape.root, f"/{code.SAMPLES[0]}")
        return explainer.Writer(subject.shape, made)

    @property
    def trials(self) -> Trials:
        return code_trials.TRIALS

    @property
    def comparison(self) -> Comparison:
        fixed = [*self.examples("contain"), *map(str.encode, examples.of_each_type())]
        return dataclasses.replace(
            super().comparison,
            examples=lambda _subject: [*fixed, *self.examples("serve")],
            send=lambda subject, url: self.play(subject.case("total", judges=False), subject, url),
            is_well_formed=lambda url: _WELL_FORMED.fullmatch(url) is not None,
            cost=4,
        )

    def claims(self, data: bytes) -> Iterator[Claim]:
        yield Claim("contain", data)
        yield Claim("contain", data, (features.declaration("links", REFUSE),))
        yield Claim("serve", data)
        yield Claim("serve", data, (features.declaration("canonical", True),))
        for word in _DISCLOSING:
            if data.decode(errors="replace") in REFUSED[word]:
                yield Claim("serve", data, (features.declaration("refuses", [word]),))


KIT: Final = _ResolverKit(
    resolve,
    inputs=PATHS,
    check={
        "contain": escapes.require_contained,
        "serve": right_file.require_served,
        "total": escapes.resolve_all,
    },
    rules=rules.OF_RESOLVERS,
)
