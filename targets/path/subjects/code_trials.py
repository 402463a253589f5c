"""The features that a run tries on the user's resolver, and the valid inputs of the gate."""

from __future__ import annotations

import urllib.parse
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.trials import Trial, Trials
from fuzzfarm.targets.path.inputs.site import ORDINARY
from fuzzfarm.targets.path.interface import REFUSE, ResolverSubject


def _features(resolver: ResolverSubject) -> Iterator[Trial]:
    root = resolver.site.strict
    links = sorted(file for file in root.iterdir() if file.is_symlink())
    files = [*links, *(file for link in links for file in sorted(link.glob("*.txt")))]
    yield Trial(
        "links", REFUSE, ("contain",), [_url(str(file.relative_to(root))) for file in files]
    )
    yield Trial("decodes", True, ("serve",), [*map(_url, ORDINARY)])


def _url(name: str) -> bytes:
    return f"/{urllib.parse.quote(name)}".encode()


def _valid_inputs(_resolver: ResolverSubject, _inputs: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the URLs of the files, except for those that a server has good reasons to withhold."""
    for name in ORDINARY:
        is_hidden = "/." in f"/{name}"
        if not (is_hidden or ".." in name or name.lower().endswith(".php") or "names/" in name):
            yield _url(name)


def _send(resolver: ResolverSubject, url: bytes) -> None:
    sent = url.decode()
    resolver.resolve(sent if resolver.features.decodes else urllib.parse.unquote(sent))


TRIALS: Final = Trials(_features, _valid_inputs, _send)
