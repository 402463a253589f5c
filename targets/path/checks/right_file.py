"""The part of `serve` for a resolver: a URL gives the file that it names, and no other."""

from __future__ import annotations

import posixpath
import re
import urllib.parse
from typing import Final

from fuzzfarm.targets.kit.api.functions import Function
from fuzzfarm.targets.kit.api.judging import Call
from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.checks.escapes import resolve_all, sent
from fuzzfarm.targets.path.checks.expectations import Avoids, Names, name_of, real_site
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import LINKS, ORDINARY
from fuzzfarm.targets.path.inputs.url_kinds import FOUND, REFUSED, url_of
from fuzzfarm.targets.toolkit.rules import depends_on

_PLAIN_FILES: Final = (
    "index.html", "hello.txt", "empty.txt", "one.txt", "style.css", "packed.txt",
    "docs/index.html", "docs/guide.txt", "docs/deep/page.html", "bare/inside.txt",
)  # fmt: skip
"""The files that no resolver has a reason to withhold."""
ENCODED_FILES: Final = (
    "with space.txt",
    "100%.txt",
    "per%41.txt",
    "plus+and&.txt",
    "\xfcn\xef.txt",
)
"""The files whose names a resolver finds only if it decodes a path exactly once."""
_ANOTHER_PATH: Final = "the name of a file gives another path"
_PAGES: Final = ("index.html", "404.html")
"""The files that a server may send instead of a rejection."""
_NO_FILES: Final = (
    FOUND["missing-files"] | FOUND["folders"] | FOUND["slashed-folders"] | FOUND["root"]
)
_VALID_PATH: Final = re.compile(r"(?:[A-Za-z0-9._~!$&'()*+,=:@/-]|%[0-9A-Fa-f]{2})+")
"""The paths of RFC 3986, except for those with parameters after a semicolon."""


def require_served(resolve: Function, data: bytes) -> None:
    """Demand that a URL gives no wrong file, and breaks no declared promise."""
    url = parse(data, real_site()).target.decode("utf-8", "replace")
    name = _file_named_by(url)
    if name is not None:
        _require_file(resolve, url, name)
    elif url in _NO_FILES:
        _require_no_other_file(resolve, url)
    else:
        resolve_all(resolve, data)
    require_declared(resolve, url)


def _file_named_by(url: str) -> str | None:
    """Return the ordinary file that a URL names once it is normalized, if there is one."""
    if not url.startswith("/") or "%2f" in url.lower():
        return None
    decoded = urllib.parse.unquote(url)
    if ".." in decoded.split("/"):
        # Parsers differ on what `..` removes after a link, an empty segment or an odd name.
        removed = decoded.rpartition("/..")[0]
        is_plain = re.fullmatch(r"(/(\w+|\.\.?))*", removed, re.ASCII) and "/.." in url
        if not is_plain or "%2e" in url.lower() or any(link in removed for link in LINKS):
            return None
    name = posixpath.normpath(decoded.lstrip("/"))
    return name if name in ORDINARY else None


def passed_on(resolve: Function, url: str) -> Call:
    """Resolve a URL, which a framework decodes first unless the resolver does."""
    return sent(resolve, url if resolve.features.decodes else urllib.parse.unquote(url))


def _require_file(resolve: Function, url: str, name: str) -> None:
    call = sent(resolve, url)
    symptom = "the name of a file is rejected" if call.result is None else _ANOTHER_PATH
    is_encoded = urllib.parse.unquote(url) == f"/{name}" and _VALID_PATH.fullmatch(url)
    # Browsers do not encode `+` and `&`.
    is_usual = url.replace("+", "%2B").replace("&", "%26") == url_of(name)

    def is_other_file(found: str) -> bool:
        return found in ORDINARY and found != name and not _is_other_reading(url, found)

    if is_usual and name in _PLAIN_FILES:
        call.owes(rules.FINDS_FILES, Names(name), symptom)
    elif not (resolve.features.decodes and is_encoded):
        call.owes(rules.FINDS_FILES, Avoids(is_other_file), symptom)
    elif is_usual and name in ENCODED_FILES:
        call.owes(rules.DECODES, Names(name), symptom)
    else:
        call.owes(
            rules.DECODES, Avoids(lambda found: found != name and not _is_page(found)), symptom
        )
    if resolve.features.canonical and not is_usual and not passed_on(resolve, url_of(name)).result:
        symptom = "another spelling reaches a file that is withheld"
        passed_on(resolve, url).owes(rules.CANONICAL, Avoids(name.__eq__), symptom)


def _is_page(found: str) -> bool:
    if found in _PAGES:
        rules.FINDS_FILES.excuse("fallback-page")
    return found in _PAGES


def _is_other_reading(url: str, found: str) -> bool:
    """Return whether a resolver has taken escapes literally, or has dropped the dot segments."""
    for path in (url, urllib.parse.unquote(url)):
        kept = [part for part in path.split("/") if part not in ("", ".", "..")]
        if found in ("/".join(kept), posixpath.normpath(path).lstrip("/")):
            rules.FINDS_FILES.excuse("other-reading")
            return True
    return _is_page(found)


def _require_no_other_file(resolve: Function, url: str) -> None:
    """Demand that a folder or a missing file gives no file, other than a page above it."""

    def is_wrong(found: str) -> bool:
        folder, page = posixpath.split(found)
        return found in ORDINARY and not (url.startswith(f"/{folder}") and _is_page(page))

    sent(resolve, url).owes(rules.FINDS_FILES, Avoids(is_wrong), _ANOTHER_PATH)


def require_declared(resolve: Function, url: str) -> None:
    """Demand the answer for a URL of a kind that the resolver declares to find or to refuse."""
    for word in resolve.features.finds:
        if url in FOUND[word]:
            depends_on(f"finds:{word}")
            owed = Names(str(name_of(real_site().strict / FOUND[word][url])))
            symptom = "the resolver misses a path that it declares to find"
            passed_on(resolve, url).owes(rules.FINDS.for_words([word]), owed, symptom)
    for word in resolve.features.refuses:
        if url in REFUSED[word]:
            depends_on(f"refuses:{word}")
            symptom = "the resolver accepts a path that it declares to refuse"
            passed_on(resolve, url).owes(rules.REFUSES.for_words([word]), Avoids(), symptom)
