"""The adapter of the user's own resolver, which is selected as `path@MODULE:NAME`."""

from __future__ import annotations

import contextlib
import dataclasses
import itertools
import os
import pathlib
from collections.abc import Mapping
from typing import Any, Final

from fuzzfarm.targets.frontends.pyfunction.as_subject.code import Code, sampling
from fuzzfarm.targets.path.inputs import mount_prefixes, site
from fuzzfarm.targets.path.interface import Features, ResolverSubject
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.values import parts

SHAPES: Final = (
    "resolve(root, url_path), which returns the file's path, and None or an error to reject",
)
_SAMPLES: Final = ("hello.txt", "docs/guide.txt", "index.html")


@dataclasses.dataclass(frozen=True, slots=True)
class _Shape:
    """One way to call a resolver."""

    code: Code
    root: pathlib.Path
    root_type: type
    has_slash: bool
    """Whether it takes the path with its leading slash."""
    is_root_first: bool

    def __call__(self, path: str) -> pathlib.Path | None:
        try:
            result = self.result_for(path)
        except RejectionError as rejection:
            note("rejected with", rejection.error)
            return None
        # A resolver may return more than the path, such as the file's status.
        for found in (result, *parts(result)):
            if isinstance(found, os.PathLike) or (
                isinstance(found, str) and self._is_path(found, result)
            ):
                return self.root / os.fsdecode(found)
        return None

    def _is_path(self, text: str, result: object) -> bool:
        return bool(text) and (text is result or text.startswith("/"))

    def result_for(self, path: str) -> object:
        """Call the code. A method's class takes the root, unless the method does."""
        root, given = self.root_type(self.root), path if self.has_slash else path[1:]
        if not self.is_root_first:
            if self.code.is_method:
                return self.code.call(self.code.bound(root), given)
            return self.code(given, root)
        return self.code(root, given)


@sampling
def adapt(settings: Mapping[str, Any]) -> ResolverSubject:
    """Return the user's resolver as a subject. Raise FarmError if it has no known shape."""
    code = Code(settings)
    test_site = site.Site(site.make().base.resolve())
    mount_prefixes.announce([b""])
    root = test_site.strict
    for is_root_first, has_slash, root_type in itertools.product(
        (True, False), (True, False), _root_types(code)
    ):
        shape = _Shape(code, root, root_type, has_slash, is_root_first)
        if any(_finds(shape, name) for name in _SAMPLES):
            return ResolverSubject(shape, test_site, code.features(Features))
    code.attempt(f"{code.name.qualname}(root, '/hello.txt')", lambda: code(root, "/hello.txt"))
    raise code.wrong_shape("path", SHAPES, code.missing_method())


def _root_types(code: Code) -> tuple[type, ...]:
    """Return the types of a root in the order to try them, because samples may pass with both."""
    if any("Path" in hint for name, hint in code.hints.items() if name != "return"):
        return (pathlib.Path, str)
    return (str, pathlib.Path)


def _finds(shape: _Shape, name: str) -> bool:
    with contextlib.suppress(Exception):  # a wrong shape can fail in any way
        file = shape(f"/{name}")
        return file is not None and file.samefile(shape.root / name)
    return False
