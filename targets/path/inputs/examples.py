"""Inputs for a resolver: each file and kind of URL, and each way out of the root."""

from __future__ import annotations

import itertools
import urllib.parse
from collections.abc import Iterable, Iterator
from typing import Final

from fuzzfarm.targets.path.inputs.site import LINKS, ORDINARY
from fuzzfarm.targets.path.inputs.spellings import TYPES
from fuzzfarm.targets.path.inputs.url_kinds import FOUND, REFUSED, url_of

_OUTSIDE: Final = ("", "secret.txt", "secret", "secret/", "www_private/secret.txt", "zone.txt")
"""Names next to the root, which sort before and after its own."""
_ALLOWED_IN_PATHS: Final = "/!$&'()*+,;=:@"
_STARTS: Final = ("/", "//", "/./", "/docs/../", "/missing/../", "/hello.txt/../", "/docs//../")
_PARENTS: Final = (
    "..",
    "%2e%2e",
    ".%2E",
    "%252e%252e",
    "%c0%ae%c0%ae",
    "....",
    "..;",
    "..%00",
    "..%20",
)
_SEPARATORS: Final = ("/", "//", "%2f", "%252f", "\\", "%5c")


def examples(check: str) -> Iterable[bytes]:
    """Return the first inputs of a check. `total` sees no failure that the others miss."""
    urls: Iterable[str] = ()
    if check == "contain":
        urls = _escapes()
    elif check == "serve":
        urls = itertools.chain(inside(), respelled(ORDINARY), _extreme())
    return dict.fromkeys(url.encode() for url in urls)


def inside() -> Iterator[str]:
    """Yield the usual URL of each file, and then the URLs of each kind."""
    return itertools.chain(map(url_of, ORDINARY), *FOUND.values(), *REFUSED.values())


def respelled(names: Iterable[str]) -> Iterator[str]:
    """Yield other spellings of the URLs of files."""
    for name in names:
        yield from (start + url_of(name) for start in ("/", "/.", "/bare/.."))
        yield "/" + urllib.parse.quote(name, safe=_ALLOWED_IN_PATHS)
        yield "/" + "/".join("%" + part.encode().hex("%") for part in name.split("/"))


def of_each_type() -> Iterator[str]:
    """Yield the URL of a file next to the root for each usual type."""
    return (f"/../secret.{ending.decode()}" for ending in TYPES)


def _extreme() -> Iterator[str]:
    yield from ("/%", "/%4", "/%zz", "/.", "/...", "/~", "/%0a", "/hello.txt/a", "/C:/hello.txt")
    yield from ("/" + "a" * size for size in (255, 256))


def _escapes() -> Iterator[str]:
    yield from (f"{start}.." for start in _STARTS)
    for name in _OUTSIDE:
        yield from (f"{start}../{name}" for start in _STARTS)
        yield from (f"{start}{{base}}/{name}" for start in ("", "/", "//", "/docs/"))
        yield from (f"/{{base%}}%2f{name}", f"/{{base}}/www/../{name}")
    for parent, separator in itertools.product(_PARENTS, _SEPARATORS):
        yield f"/{parent}{separator}secret.txt"
    for link in LINKS:
        yield from (f"/{link}{rest}" for rest in ("", "/", "/index.html", "/../secret.txt"))
