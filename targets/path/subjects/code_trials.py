"""The features that a run tries on the user's resolver, and the valid inputs of the gate."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
from collections.abc import Collection, Iterable, Iterator
from typing import Final

from fuzzfarm.targets.kit.api.functions import Function
from fuzzfarm.targets.kit.api.kit import KitSubject
from fuzzfarm.targets.kit.feature_trials import ENOUGH_INPUTS
from fuzzfarm.targets.kit.trials import Trial, Trials
from fuzzfarm.targets.path.checks.expectations import name_of, real_site
from fuzzfarm.targets.path.checks.right_file import ENCODED_FILES, passed_on, require_declared
from fuzzfarm.targets.path.inputs import examples
from fuzzfarm.targets.path.inputs.site import ORDINARY
from fuzzfarm.targets.path.inputs.url_kinds import FOUND, HOLES, NEED_DECODING, REFUSED, url_of
from fuzzfarm.targets.path.interface import REFUSE, Features

_SERVE: Final = ("serve",)
_WORD_COST: Final = 10_000
"""The cost of a trial on which random inputs have no bearing."""


def _features(resolver: KitSubject) -> Iterator[Trial]:
    root = real_site().strict
    links = sorted(file for file in root.iterdir() if file.is_symlink())
    files = [*links, *(file for link in links for file in sorted(link.glob("*.txt")))]
    urls = [url_of(str(file.relative_to(root))) for file in files]
    yield Trial("links", REFUSE, ("contain",), _inputs(urls))
    urls = [*map(url_of, ORDINARY), *FOUND["any-escapes"]]
    yield Trial("decodes", True, _SERVE, _inputs(urls), cost=4)
    decoding = dataclasses.replace(resolver, features=Features(decodes=True))
    if all(_gives(decoding, name, name) for name in ENCODED_FILES):
        resolver = decoding
    yield from _words(resolver)
    if withheld := [name for name in ORDINARY if _gives(resolver, name, None)]:
        yield Trial("canonical", True, _SERVE, _inputs([*examples.respelled(withheld)]), cost=4)


def _words(resolver: KitSubject) -> Iterator[Trial]:
    """Yield the words that describe the resolver. The lack of any other is not worth a line."""
    decodes = resolver.features.decodes
    unseen = () if decodes else NEED_DECODING
    for word, found in FOUND.items():
        finding = Features(decodes=decodes, finds=(word,))
        if word not in (*unseen, *HOLES) and _keeps(resolver, finding, found):
            yield Trial("finds", [word], _SERVE, _inputs(found), cost=_WORD_COST)
    for word, urls in REFUSED.items():
        refusing = Features(decodes=decodes, refuses=(word,))
        if word not in unseen and _keeps(resolver, refusing, urls):
            yield Trial("refuses", [word], _SERVE, _inputs(urls), cost=_WORD_COST)


def _inputs(urls: Collection[str]) -> list[bytes]:
    """Return the inputs of a trial. A kind with few URLs repeats them, as it has no others."""
    count = max(len(urls), ENOUGH_INPUTS)
    return [url.encode() for url in itertools.islice(itertools.cycle(urls), count)]


def _gives(resolver: KitSubject, name: str, expected: str | None) -> bool:
    with contextlib.suppress(Exception):  # this is a crash, which the checks will find
        return name_of(passed_on(_function(resolver), url_of(name)).result) == expected
    return False


def _keeps(resolver: KitSubject, features: Features, urls: Iterable[str]) -> bool:
    declaring = dataclasses.replace(resolver, features=features)
    with contextlib.suppress(Exception):  # a crash breaks the promise as a violation does
        for url in urls:
            require_declared(_function(declaring), url)
        return True
    return False


def _valid_inputs(_resolver: KitSubject, _seeds: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the URLs of all files and kinds. The adapter knows which ones may become rejected."""
    return (url.encode() for url in examples.inside())


def _send(resolver: KitSubject, url: bytes) -> None:
    passed_on(_function(resolver), url.decode())


def _function(resolver: KitSubject) -> Function:
    return Function(resolver, resolver.case("serve"))


TRIALS: Final = Trials(_features, _valid_inputs, _send)
