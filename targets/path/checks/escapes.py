"""The part of `contain` for a resolver: no path leads out of the root."""

from __future__ import annotations

import functools
import os
import pathlib
import re
import urllib.parse
from collections.abc import Iterator

from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.checks.expectations import Inside
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import LINKS
from fuzzfarm.targets.path.interface import REFUSE, ResolverSubject
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.rules import watches


def resolve_all(data: bytes, resolver: ResolverSubject) -> list[tuple[str, pathlib.Path]]:
    """Resolve each spelling of the input's path, and return those that were not rejected."""
    resolved = []
    for path in spellings(data, resolver):
        note("sent", _shown(path, resolver))
        if (file := resolver.resolve(path)) is not None:
            resolved.append((path, file))
    return resolved


def spellings(data: bytes, resolver: ResolverSubject) -> Iterator[str]:
    """Yield the path as it is sent, and as a framework passes it on unless the subject decodes."""
    target = parse(data, resolver.site).target
    if not target.startswith(b"/"):
        target = b"/" + target
    sent = target.decode("utf-8", "replace")
    yield sent
    if resolver.features.decodes:
        return
    decoded = urllib.parse.unquote(sent)
    if decoded != sent:
        yield decoded


def require_contained(data: bytes, resolver: ResolverSubject) -> None:
    """Raise Violation if a path resolves to something outside the root."""
    root = str(resolver.site.strict)
    refuses_links = resolver.features.links == REFUSE
    if watches and refuses_links and _names_link(next(spellings(data, resolver)), root):
        rules.REFUSES_LINKS.count()  # the loop does not see the right answer, a rejection
    for path, file in resolve_all(data, resolver):
        if "\0" in str(file):  # no such file can be opened
            continue
        spelled = os.path.normpath(file)
        real = real_path(file)
        with rules.CONTAINED:
            if _is_below(real, root):
                continue
            is_linked = _is_behind_link(path, spelled, real, root)
            if not is_linked and not _is_below(spelled, root):
                raise _escape("", path, spelled, resolver)
            if not is_linked and _exists(file):  # `..` after a link starts from the link's target
                raise _escape(" through a symbolic link", path, real, resolver)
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
    return _is_below(str(file), root) and _exists(file) and not _is_below(real_path(file), root)


def _exists(file: pathlib.Path) -> bool:
    return os.path.exists(file)  # noqa: PTH110 - `Path.exists` raises for a long name


def real_path(file: pathlib.Path) -> str:
    """Return the path that the system would open for a file."""
    try:
        return os.path.realpath(file)
    except (OSError, ValueError):  # such a name reaches no file
        return os.path.normpath(file)


def _is_below(path: str, root: str) -> bool:
    return f"{path}/".startswith(f"{root}/")


def _is_behind_link(path: str, spelled: str, real: str, root: str) -> bool:
    """Return whether a file lies at or below the target of a link that was asked for.

    A resolver that may follow links may also return where they lead. The request must then have
    the link's name, apart from the characters that a resolver may remove.
    """
    asked = _letters(urllib.parse.unquote(urllib.parse.unquote(path)))
    return any(
        _is_below(real, target) and (_is_below(spelled, root) or _letters(link) in asked)
        for link, target in _link_targets(root).items()
    )


def _letters(text: str) -> str:
    return re.sub("[^a-z]", "", text.lower())


@functools.cache
def _link_targets(root: str) -> dict[str, str]:
    return {link: real_path(pathlib.Path(root, link)) for link in LINKS}


def _escape(way: str, path: str, file: str, resolver: ResolverSubject) -> Violation:
    owed = Inside(path, file)
    if _is_below(file, str(resolver.site.base)):
        file = os.path.relpath(file, resolver.site.strict)
    return Violation(
        f"a path leaves the root{way}",
        f"{_shown(path, resolver)!r} gives {file!r}",
        check="contain",
        owed=owed,
    )


def _shown(path: str, resolver: ResolverSubject) -> str:
    """Return a path without the site's temporary folder, which differs in each process."""
    return path.replace(str(resolver.site.base), "{base}")
