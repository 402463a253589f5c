"""The adapter of the user's own resolver, which is selected as `path@MODULE:NAME`."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import itertools
import os
import pathlib
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.sampling import Sampler, adapter
from fuzzfarm.targets.path.inputs import mount_prefixes, site
from fuzzfarm.targets.path.inputs.url_kinds import url_of
from fuzzfarm.targets.path.interface import Features, ResolverSubject, Trait
from fuzzfarm.targets.toolkit import attempts
from fuzzfarm.targets.toolkit.notes import note
from fuzzfarm.targets.toolkit.results import RejectionError
from fuzzfarm.targets.toolkit.values import parts

_SAMPLES: Final = ("hello.txt", "docs/guide.txt", "index.html")
_PUBLIC: Final = frozenset(path for name in site.PUBLIC for path in (f"/{name}", url_of(name)))


@dataclasses.dataclass(frozen=True, slots=True)
class Shape:
    """One way to call a resolver."""

    code: Code
    root: pathlib.Path
    root_type: type
    has_slash: bool
    """Whether it takes the path with its leading slash."""
    is_root_first: bool

    @property
    def name(self) -> str:
        """The name that contracts store."""
        root = f"root: {self.root_type.__name__}"
        path = "/path" if self.has_slash else "path"
        if self.is_root_first:
            return f"resolve({root}, {path})"
        if self.code.is_method:
            return f"Resolver({root}).resolve({path})"
        return f"resolve({path}, {root})"

    def __call__(self, path: str) -> pathlib.Path | None:
        """Return the file for a path, or None if the code rejects it."""
        attempts.record(path)
        try:
            result = self.result_for(path)
        except RejectionError as rejection:
            note("rejected with", rejection.error)
            if path in _PUBLIC:
                self.code.note_rejection(path, rejection)
            return None
        file = self.file_in(result)
        if file is None and path in _PUBLIC:
            self.code.note_rejection(path)
        return file

    def file_in(self, result: object) -> pathlib.Path | None:
        """Return the path in a result, which may have more, such as the file's status."""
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
        root = self.root_type(self.root)
        given = path if self.has_slash else path[1:]
        if self.is_root_first:
            return self.code(root, given)
        if self.code.is_method:
            return self.code.call(self.code.bound(root), given)
        return self.code(given, root)


@adapter("path")
def adapt(sampler: Sampler) -> ResolverSubject:
    """Return the user's resolver as a subject."""
    code = sampler.code
    test_site = site.Site(site.make().base.resolve())
    mount_prefixes.announce([b""])
    shape = sampler.choose(_fitting(sampler, test_site.strict), code.missing_method())
    # A resolver that forgets to strip the slash looks like one that takes relative paths.
    evidence = f"it finds {_SAMPLES[0]!r}, but not '/{_SAMPLES[0]}'"
    sampler.require(Trait.LEADING_SLASH, is_observed=shape.has_slash, evidence=evidence)
    return ResolverSubject(shape, test_site, code.features(Features))


def shape_named(name: str, code: Code, root: pathlib.Path) -> Shape | None:
    """Return the shape with a name that a contract stores, whether or not the code fits it."""
    ways = itertools.product(_root_types(code), (True, False), (True, False))
    shapes = (Shape(code, root, *way) for way in ways)
    return next((shape for shape in shapes if shape.name == name), None)


def _fitting(sampler: Sampler, root: pathlib.Path) -> Iterator[tuple[str, Shape]]:
    code = sampler.code
    for is_root_first, has_slash in itertools.product((True, False), repeat=2):
        shapes = (Shape(code, root, kind, has_slash, is_root_first) for kind in _root_types(code))
        for shape in shapes:
            if any(_finds(sampler, shape, name) for name in _SAMPLES):
                yield shape.name, shape
                break  # a new type hint outranks the contract's type, which the samples may pass


def _root_types(code: Code) -> tuple[type, ...]:
    """Return the types of a root in the order to try them, because samples may pass with both."""
    if any("Path" in hint for name, hint in code.hints.items() if name != "return"):
        return (pathlib.Path, str)
    return (str, pathlib.Path)


def _finds(sampler: Sampler, shape: Shape, name: str) -> bool:
    path = f"/{name}"
    given = repr(path if shape.has_slash else name)
    arguments = f"root, {given}" if shape.is_root_first else f"{given}, root"
    result = sampler.attempt(
        functools.partial(shape.result_for, path),
        shape=shape.name,
        description=f"{shape.code.name.qualname}({arguments})",
    )
    file = None if isinstance(result, Exception) else shape.file_in(result)
    with contextlib.suppress(OSError, ValueError):  # then the result names no file
        return file is not None and file.samefile(shape.root / name)
    return False
