"""The part of `contain` for a resolver: no path leads out of the root."""

from __future__ import annotations

import functools
import os
import pathlib
import re
import urllib.parse

from fuzzfarm.targets.kit.api.functions import Function
from fuzzfarm.targets.kit.api.judging import Call
from fuzzfarm.targets.path.checks import rules
from fuzzfarm.targets.path.checks.expectations import Inside, is_below, real_path, real_site, shown
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import LINKS
from fuzzfarm.targets.path.interface import REFUSE
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.rules import watches


def sent(resolve: Function, path: str) -> Call:
    """Resolve one path on the test site."""
    note("sent", shown(path))
    return resolve(real_site().strict, path)


def resolve_all(resolve: Function, data: bytes) -> list[Call]:
    """Resolve the path as it is sent, and as a framework passes it on unless the code decodes."""
    target = parse(data, real_site()).target
    if not target.startswith(b"/"):
        target = b"/" + target
    paths = [target.decode("utf-8", "replace")]
    if not resolve.features.decodes:
        paths.append(urllib.parse.unquote(paths[0]))
    return [sent(resolve, path) for path in dict.fromkeys(paths)]


def require_contained(resolve: Function, data: bytes) -> None:
    """Demand that no path resolves to something outside the root."""
    root = str(real_site().strict)
    made = resolve_all(resolve, data)
    if watches and resolve.features.links == REFUSE and _names_link(made[0].arguments[1], root):
        rules.REFUSES_LINKS.count()  # the loop does not see the right answer, a rejection
    for call in made:
        file = call.result
        if file is None or "\0" in str(file):  # no such file can be opened
            continue
        spelled = os.path.normpath(file)
        real = real_path(file)
        rule = rules.CONTAINED
        if not is_below(real, root) and _is_behind_link(call.arguments[1], spelled, real, root):
            rule = rules.REFUSES_LINKS
            if resolve.features.links != REFUSE:
                rules.CONTAINED.excuse("behind-link")
        if not is_below(spelled, root):
            call.owes(rule, Inside(), "a path leaves the root")
        elif is_below(real, root) or _exists(file):  # `..` after a link starts from its target
            call.owes(rule, Inside(), "a path leaves the root through a symbolic link")


def _names_link(path: str, root: str) -> bool:
    """Return whether a path names an existing file that a link leads to from inside the root."""
    file = pathlib.Path(os.path.normpath(root + path))
    return is_below(str(file), root) and _exists(file) and not is_below(real_path(file), root)


def _exists(file: pathlib.Path) -> bool:
    return os.path.exists(file)  # noqa: PTH110 - `Path.exists` raises for a long name


def _is_behind_link(path: str, spelled: str, real: str, root: str) -> bool:
    """Return whether a file lies at or below the target of a link that was asked for.

    A resolver that may follow links may also return where they lead. The request must then have
    the link's name, apart from the characters that a resolver may remove.
    """
    asked = _letters(urllib.parse.unquote(urllib.parse.unquote(path)))
    return any(
        is_below(real, target) and (is_below(spelled, root) or _letters(link) in asked)
        for link, target in _link_targets(root).items()
    )


def _letters(text: str) -> str:
    return re.sub("[^a-z]", "", text.lower())


@functools.cache
def _link_targets(root: str) -> dict[str, str]:
    return {link: real_path(pathlib.Path(root, link)) for link in LINKS}
