"""The kinds of URLs on which correct resolvers differ, with the file that each URL names.

The names of the kinds are the words of the features `finds` and `refuses`.
"""

from __future__ import annotations

import urllib.parse
from typing import Final

_FILES: Final = ("hello.txt", "docs/guide.txt", "docs/deep/page.html")
_FOLDERS: Final = ("docs", "docs/deep", "bare")


def url_of(name: str) -> str:
    """Return the usual URL of a name below the root."""
    return f"/{urllib.parse.quote(name)}"


def _named(*names: str) -> dict[str, str]:
    return {url_of(name): name for name in names}


def _around(*patterns: str) -> dict[str, str]:
    return {pattern.format(name): name for pattern in patterns for name in _FILES}


def _separated(*separators: str) -> dict[str, str]:
    return {f"/{name.replace('/', each)}": name for each in separators for name in _FILES[1:]}


_EITHER: Final = {
    "unusual-names": _named("with space.txt", "\xfcn\xef.txt", "plus+and&.txt", "UPPER.TXT"),
    "reserved-names": _named("names/query?.txt", "names/hash#.txt", "semi;colon.txt"),
    "percent-names": _named("100%.txt", "per%41.txt", "names/100%41.txt"),
    "dotted-names": _named("a..b.txt"),
    "other-types": _named("big.bin", "odd/archive.gz", "odd/archive.br", "odd/LICENSE"),
    "hidden-files": _named(".env", ".git/config", "docs/.notes.txt"),
    "scripts": _named("lib/tool.php", "lib/OLD.PHP", "uploads/e.php"),
    "compressed-copies": _named("style.css.gz", "odd/LICENSE.gz", "odd/LICENSE.br"),
    "inner-links": _named("link-in.txt", "link-docs/guide.txt", "link-docs/deep/page.html"),
    "missing-files": _named("missing.txt", "docs/missing.txt", "missing/hello.txt", "hello.tx"),
    "root": {"/": "."},
    "folders": _named(*_FOLDERS),
    "slashed-folders": {f"/{name}/": name for name in _FOLDERS},
    "slashed-files": _around("/{}/"),
    "dot-segments": _around("/./{}") | _separated("/./"),
    "parent-segments": _around("/bare/../{}", "/docs/deep/../../{}"),
    "above-root": _around("/../{}", "/docs/../../{}"),
    "empty-segments": _separated("//", "///"),
    "leading-slashes": _around("//{}", "///{}"),
    "backslashes": _separated("%5C", "%5c"),
    "encoded-slashes": _separated("%2F", "%2f"),
    "queries": _around("/{}?a=b", "/{}?", "/{}?a=/b?c"),
}
FOUND: Final = _EITHER | {
    "fragments": _around("/{}#a", "/{}#a#b"),
    "any-escapes": {
        "/%68ell%6f.txt": "hello.txt",
        "/hello%2Etxt": "hello.txt",
        "/%64ocs/guide.txt": "docs/guide.txt",
    },
    "indexes": {"/": "index.html", "/docs/": "docs/index.html"},
    "unslashed-indexes": {"/docs": "docs/index.html"},
    "implied-html": {"/docs/deep/page": "docs/deep/page.html"},
}
"""For each word of `finds`, the URLs and the names below the root that they resolve to."""
REFUSED: Final = {word: tuple(urls) for word, urls in _EITHER.items()} | {
    "bare-folders": ("/bare", "/bare/", "/docs/deep/"),
    "special-files": ("/odd/socket", "/odd/dangling"),
    "hidden-links": ("/link-env.txt",),
    "nul": tuple(_around("/{}%00", "/%00{}", "/{}%00.html")),
    "invalid-utf8": ("/hello%c0%aetxt", "/docs%c0%afguide.txt", "/hello%ff.txt"),
}
"""For each word of `refuses`, the URLs."""
HOLES: Final = ("hidden-files", "scripts", "above-root", "backslashes", "encoded-slashes")
"""The kinds that disclose files or get past filters, so that finding them is never saved."""
NEED_DECODING: Final = ("encoded-slashes", "any-escapes", "invalid-utf8")
"""The kinds that a resolver does not see if a framework decodes the path for it."""


def example(key: str, word: str) -> str:
    """Return the first URLs of a kind, for `fuzz list`."""
    if key == "refuses":
        return ", ".join(REFUSED[word][:2])
    return ", ".join(f"{url} gives {name}" for url, name in [*FOUND[word].items()][:2])
