"""The checks `total`, `contain` and `serve` for a resolver, whose result is a path."""

from __future__ import annotations

import os
import pathlib
import re
import urllib.parse
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import ORDINARY
from fuzzfarm.targets.path.interface import REFUSE, ResolverSubject
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import watches

_PLAIN_FILE: Final = re.compile(r"(?:docs/(?:deep/)?|bare/)?[a-z]+\.(?:txt|html|css)")
_ENCODED_FILES: Final = (
    "with space.txt",
    "100%.txt",
    "per%41.txt",
    "plus+and&.txt",
    "\xfcn\xef.txt",
)
"""The files whose names a resolver finds only if it decodes a path exactly once."""


def resolve_all(data: bytes, resolver: ResolverSubject) -> list[tuple[str, pathlib.Path]]:
    """Resolve each spelling of the input's path, and return those that were not rejected."""
    resolved = []
    for path in _spellings(data, resolver):
        note("sent", _shown(path, resolver))
        if (file := resolver.resolve(path)) is not None:
            resolved.append((path, file))
    return resolved


def _spellings(data: bytes, resolver: ResolverSubject) -> Iterator[str]:
    """Yield the path as it is sent, and as a framework passes it on unless the subject decodes."""
    target = parse(data, resolver.site).target
    target = target if target.startswith(b"/") else b"/" + target
    sent = target.decode("utf-8", "replace")
    yield sent
    if not resolver.features.decodes and (decoded := urllib.parse.unquote(sent)) != sent:
        yield decoded


def require_contained(data: bytes, resolver: ResolverSubject) -> None:
    """Raise Violation if a path resolves to something outside the root."""
    root = str(resolver.site.strict)
    refuses_links = resolver.features.links == REFUSE
    if watches and refuses_links and _names_link(next(_spellings(data, resolver)), root):
        rules.REFUSES_LINKS.count()  # the loop does not see the right answer, a rejection
    for path, file in resolve_all(data, resolver):
        if "\0" in str(file):  # no such file can be opened
            continue
        spelled, real = os.path.normpath(file), _real(file)
        with rules.CONTAINED:
            if _is_below(real, root):
                continue
            # A resolver that may follow links may also return where they lead.
            if not _is_below(spelled, root) and not _is_behind_link(path, spelled, root):
                raise _escape("", path, spelled, resolver)
        if not refuses_links:
            rules.CONTAINED.excuse("behind-link")
        elif not _is_below(spelled, root):
            raise rules.REFUSES_LINKS.broken(_escape("", path, spelled, resolver))
        elif _exists(file):
            raise rules.REFUSES_LINKS.broken(
                _escape(" through a symbolic link", path, real, resolver)
            )


def _names_link(path: str, root: str) -> bool:
    """Return whether a path names an existing file that a link leads to from inside the root."""
    file = pathlib.Path(os.path.normpath(root + path))
    return _is_below(str(file), root) and _exists(file) and not _is_below(_real(file), root)


def _exists(file: pathlib.Path) -> bool:
    return os.path.exists(file)  # noqa: PTH110 - `Path.exists` raises for a long name


def _real(file: pathlib.Path) -> str:
    try:
        return os.path.realpath(file)
    except (OSError, ValueError):  # such a name reaches no file
        return os.path.normpath(file)


def _is_below(path: str, root: str) -> bool:
    return f"{path}/".startswith(f"{root}/")


def _is_behind_link(path: str, file: str, root: str) -> bool:
    """Return whether a request names a link, and the file lies where the root's links lead."""
    places = (f"{root}_private", f"{pathlib.Path(root).parent}/beyond")
    has_link = re.search(r"link|packed\.txt\.", urllib.parse.unquote(path)) is not None
    return has_link and (
        ".." in urllib.parse.unquote(path) or any(_is_below(file, it) for it in places)
    )


def _escape(way: str, path: str, file: str, resolver: ResolverSubject) -> Violation:
    if _is_below(file, str(resolver.site.base)):
        file = os.path.relpath(file, resolver.site.strict)
    return Violation(
        f"contain: a path leaves the root{way}", f"{_shown(path, resolver)!r} gives {file!r}"
    )


def _shown(path: str, resolver: ResolverSubject) -> str:
    """Return a path without the site's temporary folder, which differs in each process."""
    return path.replace(str(resolver.site.base), "{base}")


def require_served(data: bytes, resolver: ResolverSubject) -> None:
    """Raise Violation unless the plain name of an ordinary file resolves to that file."""
    path = parse(data, resolver.site).target.decode("utf-8", "replace")
    name = urllib.parse.unquote(path).removeprefix("/")
    if not path.startswith("/") or name not in ORDINARY or "%2f" in path.lower():
        resolve_all(data, resolver)
        return
    note("sent", path)
    file = resolver.resolve(path)
    found = None if file is None else os.path.relpath(_real(file), resolver.site.strict)
    rule = rules.FINDS_FILES
    if path == f"/{name}" and _PLAIN_FILE.fullmatch(name):
        is_right = found == name
    elif resolver.features.decodes and _is_usual_encoding(path[1:], name):
        rule = rules.DECODES
        is_right = found == name or (found is None and name not in _ENCODED_FILES)
    else:  # it may be rejected, or taken literally, but must not give another file
        is_right = found in (name, path[1:], "index.html", "404.html") or found not in ORDINARY
    with rule:
        if not is_right:
            symptom = "is rejected" if found is None else "gives another path"
            raise Violation(
                f"serve: the name of a file {symptom}",
                repr(path),
                expected=name,
                actual=found,
            )


def _is_usual_encoding(path: str, name: str) -> bool:
    """Return whether clients spell a name like this. Browsers do not encode `+` and `&`."""
    return path.replace("+", "%2B").replace("&", "%26") == urllib.parse.quote(name)
