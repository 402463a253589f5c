"""The part of `serve` for a resolver: a URL gives the file that it names, and no other."""

from __future__ import annotations

import os
import posixpath
import re
import urllib.parse
from typing import Final

from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.checks.escapes import real_path, resolve_all
from fuzzfarm.targets.path.checks.expectations import Avoids, Names
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import LINKS, ORDINARY
from fuzzfarm.targets.path.inputs.url_kinds import FOUND, REFUSED, url_of
from fuzzfarm.targets.path.interface import ResolverSubject
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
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
_PAGES: Final = ("index.html", "404.html")
"""The files that a server may send instead of a rejection."""
_NO_FILES: Final = (
    FOUND["missing-files"] | FOUND["folders"] | FOUND["slashed-folders"] | FOUND["root"]
)
_VALID_PATH: Final = re.compile(r"(?:[A-Za-z0-9._~!$&'()*+,=:@/-]|%[0-9A-Fa-f]{2})+")
"""The paths of RFC 3986, except for those with parameters after a semicolon."""


def require_served(data: bytes, resolver: ResolverSubject) -> None:
    """Raise Violation if a URL gives the wrong file, or breaks a declared promise."""
    url = parse(data, resolver.site).target.decode("utf-8", "replace")
    name = _file_named_by(url)
    if name is not None:
        _require_file(url, name, resolver)
    elif url in _NO_FILES:
        _require_no_other_file(url, resolver)
    else:
        resolve_all(data, resolver)
    require_declared(url, resolver)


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


def _resolved(path: str, resolver: ResolverSubject) -> str | None:
    """Return the real name, relative to the root, that the resolver gives for a path."""
    note("sent", path)
    file = resolver.resolve(path)
    if file is None:
        return None
    return os.path.relpath(real_path(file), resolver.site.strict)


def found_for(url: str, resolver: ResolverSubject) -> str | None:
    """Resolve a URL as a framework passes it on."""
    return _resolved(_passed_on(url, resolver), resolver)


def _passed_on(url: str, resolver: ResolverSubject) -> str:
    """Return the path for a URL, which a framework decodes first unless the resolver does."""
    return url if resolver.features.decodes else urllib.parse.unquote(url)


def _wrong(url: str, name: str, found: str | None, *, is_owed: bool = False) -> Violation:
    symptom = "is rejected" if found is None else "gives another path"
    return Violation(
        f"the name of a file {symptom}",
        repr(url),
        expected=name,
        actual=found,
        check="serve",
        owed=Names(url, name, found) if is_owed else Avoids(url, found),
    )


def _require_file(url: str, name: str, resolver: ResolverSubject) -> None:
    found = _resolved(url, resolver)
    rule = rules.FINDS_FILES
    is_encoded = urllib.parse.unquote(url) == f"/{name}" and _VALID_PATH.fullmatch(url)
    # Browsers do not encode `+` and `&`.
    is_usual = url.replace("+", "%2B").replace("&", "%26") == url_of(name)
    is_owed = is_usual and name in _PLAIN_FILES
    if is_owed:
        is_right = found == name
    elif resolver.features.decodes and is_encoded:
        rule = rules.DECODES
        is_owed = is_usual and name in ENCODED_FILES
        is_right = found == name or (not is_owed and (found is None or _is_page(found)))
    else:
        is_right = (
            found is None or found not in ORDINARY or found == name or _is_other_reading(url, found)
        )
    with rule:
        if not is_right:
            raise _wrong(url, name, found, is_owed=is_owed)
    if resolver.features.canonical and not is_usual and found_for(url_of(name), resolver) is None:
        with rules.CANONICAL:
            if found_for(url, resolver) == name:
                raise Violation(
                    "another spelling reaches a file that is withheld",
                    f"{url_of(name)!r} is rejected, but {url!r} is not",
                    check="serve",
                    owed=Avoids(_passed_on(url, resolver), name),
                )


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


def _require_no_other_file(url: str, resolver: ResolverSubject) -> None:
    """Raise Violation if a folder or a missing file gives a file that is no page above it."""
    found = _resolved(url, resolver)
    with rules.FINDS_FILES:
        if found is None or found not in ORDINARY:
            return
        folder, page = posixpath.split(found)
        if not (url.startswith(f"/{folder}") and _is_page(page)):
            raise _wrong(url, _NO_FILES[url], found)


def require_declared(url: str, resolver: ResolverSubject) -> None:
    """Raise Violation if a URL is of a kind that the resolver declares to find or to refuse."""
    root = resolver.site.strict
    for word in resolver.features.finds:
        if url in FOUND[word]:
            depends_on(f"finds:{word}")
            name = os.path.relpath(real_path(root / FOUND[word][url]), root)
            with rules.FINDS:
                if (found := found_for(url, resolver)) != name:
                    raise Violation(
                        "the resolver misses a path that it declares to find",
                        f'{url!r}, with finds = ["{word}"]',
                        expected=name,
                        actual=found,
                        check="serve",
                        owed=Names(_passed_on(url, resolver), name, found),
                    )
    for word in resolver.features.refuses:
        if url in REFUSED[word]:
            depends_on(f"refuses:{word}")
            with rules.REFUSES:
                if (found := found_for(url, resolver)) is not None:
                    raise Violation(
                        "the resolver accepts a path that it declares to refuse",
                        f'{url!r} gives {found!r}, with refuses = ["{word}"]',
                        check="serve",
                        owed=Avoids(_passed_on(url, resolver), found=found),
                    )
