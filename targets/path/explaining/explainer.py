"""Assesses the failures of `path`, and writes those of the user's resolver as calls."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import urllib.parse
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit import writing
from fuzzfarm.targets.kit.call_writer import CallWriter
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.path.checks.expectations import Avoids, Inside, Names
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import LINKS, Site, make
from fuzzfarm.targets.path.interface import ResolverSubject
from fuzzfarm.targets.path.subjects.code import Shape, shape_named
from fuzzfarm.targets.toolkit.calls import Call
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import (
    Assessment,
    Explainer,
    Explanation,
    FailedCase,
    InputClass,
)
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Owed
from fuzzfarm.targets.toolkit.values import parts

MOST_ENTRIES: Final = 12
_SEPARATOR: Final = re.compile(r"[/\\]")
LONGEST_USUAL: Final = 255
"""The length of the longest file name."""
_VALID_TARGET: Final = re.compile(rb"(?:[A-Za-z0-9._~!$&'()*+,;=:@/?{}-]|%[0-9A-Fa-f]{2})*")
"""The targets of RFC 3986, and the braces of the placeholder for the site's folder."""
_SAMPLE: Final = "hello.txt"
_FILE_IN: Final = """\
def file_in(result):
    is_sequence = isinstance(result, (tuple, list))
    parts = result if is_sequence else getattr(result, "__dict__", {}).values()
    paths = (part for part in parts if isinstance(part, os.PathLike) or str(part).startswith("/"))
    return next(paths, None)"""


def assess(failed: FailedCase) -> Assessment:
    """Classify a request by its target. An escape convinces if it reaches a file that exists."""
    target = parse(failed.data).target
    owed = failed.owed
    input_class = InputClass.VALID
    if not _VALID_TARGET.fullmatch(target) or b"%00" in target:
        input_class = InputClass.MALFORMED
    elif len(target) > LONGEST_USUAL:
        input_class = InputClass.EXTREME
    if isinstance(owed, Inside):
        return Assessment(input_class, is_convincing=os.path.isfile(owed.escape))  # noqa: PTH113 - `Path.is_file` raises for a long name
    return Assessment(input_class)


def explain(failed: FailedCase) -> Explanation | None:
    """Return the call that has failed. A server's finding is its request instead."""
    resolver = failed.subject
    if not isinstance(resolver, ResolverSubject) or not isinstance(resolver.resolve, Shape):
        return None
    writer = _Writer(resolver.site, resolver.resolve, failed.calls)
    owed = failed.owed
    if isinstance(owed, Inside | Names | Avoids):
        return dataclasses.replace(writer.for_file(owed), needs=tuple(_needs(owed, resolver)))
    if not isinstance(failed.attempt, str):
        return Explanation(function=writer.spelling.function)
    if owed is None:
        owed = Answers(failed.error, may_reject=True, wording="a path or a rejection")
    else:  # it has begun to reject the path
        owed = Holds("file", wording="a path, as before")
    return writer.explanation(failed.attempt, owed)


def explain_sample(code: Code, broken: BrokenSampleError) -> Explanation | None:
    """Return the call for an ordinary file, in the shape that the resolver has had."""
    site = Site(make().base.resolve())
    shape = shape_named(broken.shape, code, site.strict)
    if shape is None:
        return None
    return _Writer(site, shape, broken.calls).for_file(Names(f"/{_SAMPLE}", _SAMPLE, None))


class _Writer(CallWriter):
    """The writer of calls to one resolver, on a site in the script's temporary folder."""

    def __init__(self, site: Site, shape: Shape, made: Sequence[Call]) -> None:
        super().__init__(shape.code, made)
        self._site = site
        self._shape = shape
        self._gives_record = bool(made) and _is_record(made[-1].value)

    def value(self, value: object) -> str:
        """Return the expression for the root, or for a path, which may contain its folder."""
        if isinstance(value, os.PathLike):
            return "root"
        if value == str(self._shape.root):
            return "str(root)"
        base = str(self._site.base)
        spellings = {base: "str(tmp_path)", base[1:]: "str(tmp_path)[1:]"}
        spellings[base.replace("/", "%2f")] = 'str(tmp_path).replace("/", "%2f")'
        pieces = re.split(f"({'|'.join(map(re.escape, spellings))})", str(value))
        terms = [spellings.get(piece) or literal(piece) for piece in pieces if piece]
        return " + ".join(terms) or '""'

    def explanation(self, path: str, owed: Owed, *files: str) -> Explanation:
        """Return the call for a path, after the code that creates the files which it needs."""
        statements = site_statements(self._site, [path], files)
        setting = self.spelling.setting(statements=statements, definitions=[_FILE_IN])
        call = self.planned(lambda: self._shape.result_for(path))
        file = f"file_in({call})" if self._gives_record else call
        calls = call if isinstance(owed, Answers) else {"file": file}
        script = writing.script(setting, calls, owed, shown=[call])
        return Explanation(function=self.spelling.function, expected=owed.words, script=script)

    def for_file(self, owed: Inside | Names | Avoids) -> Explanation:
        """Return the call that has given the wrong file."""
        root = self._site.strict
        real = "(root / file).resolve()"
        files = []
        if isinstance(owed, Inside):
            words = "a path below the root, or a rejection"
            files = [owed.escape]
            condition = f"not file or {real}.is_relative_to(root)"
        elif isinstance(owed, Names):
            words = f"the path of {owed.name!r}"
            files = [str(root / name) for name in (owed.name, owed.found) if name]
            condition = f"file and {real} == (root / {literal(owed.name)}).resolve()"
        elif owed.name is None:
            words = "a rejection"
            files = [str(root / owed.found)] if owed.found else []
            condition = "not file"
        else:
            words = f"a rejection, or another path than {owed.name!r}"
            files = [str(root / owed.name)]
            condition = f"not file or {real} != root / {literal(owed.name)}"
        holds = Holds(condition, may_reject=not isinstance(owed, Names), wording=words)
        return self.explanation(owed.path, holds, *files)


def _is_record(result: object) -> bool:
    return not isinstance(result, os.PathLike | Exception) and bool(parts(result))


def _needs(owed: Inside | Names | Avoids, resolver: ResolverSubject) -> Iterator[str]:
    """Yield the way in which a path has misled the resolver."""
    decoded = urllib.parse.unquote(urllib.parse.unquote(owed.path))
    site = resolver.site
    if isinstance(owed, Inside) and owed.escape.startswith(str(site.strict)):
        yield "a sibling whose name begins like the root's"
    elif any(link in decoded for link in LINKS):
        yield "a symbolic link"
    elif isinstance(owed, Inside) and ".." not in decoded:
        yield "an absolute path"
    elif ".." in owed.path:
        yield "a parent segment"
    elif ".." in decoded:
        yield "an encoded parent segment"
    elif decoded != owed.path:
        yield "percent-encoding"


EXPLAINER: Final = Explainer(assess, explain, explain_sample)


def site_statements(site: Site, paths: Iterable[str], results: Iterable[str]) -> list[str]:
    """Return the code that makes `root`, and the entries on the way to URL paths and files."""
    entries: dict[pathlib.Path, None] = {}
    for path in paths:
        once = urllib.parse.unquote(path)
        for spelling in (path, once, urllib.parse.unquote(once)):
            entries |= dict.fromkeys(_visited(site.strict, _SEPARATOR.split(spelling)))
    for result in results:
        entries |= dict.fromkeys(_visited(site.base, os.path.relpath(result, site.base).split("/")))
    inside = [entry for entry in entries if site.base in entry.parents and entry != site.strict]
    lines = [f"root = tmp_path / {literal(site.strict.name)}", "root.mkdir()"]
    return lines + [_creation(entry, site) for entry in sorted(inside[:MOST_ENTRIES])]


def _visited(folder: pathlib.Path, names: Iterable[str], links: int = 4) -> Iterator[pathlib.Path]:
    """Yield the existing entries that a walk from a folder meets, each after its parent."""
    for name in names:
        entry = folder.parent if name == ".." else folder / name
        if not os.path.lexists(entry):
            continue  # a resolver may remove this name with a later `..`
        yield entry
        if entry.is_symlink() and links:
            yield from _visited(folder, entry.readlink().parts, links - 1)
        if os.path.isdir(entry):  # noqa: PTH112 - `Path.is_dir` raises for a loop of links
            folder = entry.resolve()


def _creation(entry: pathlib.Path, site: Site) -> str:
    if site.strict in entry.parents:
        place = f"(root / {literal(str(entry.relative_to(site.strict)))})"
    else:
        place = f"(tmp_path / {literal(str(entry.relative_to(site.base)))})"
    if entry.is_symlink():
        return f"{place}.symlink_to({literal(str(entry.readlink()))})"
    return f"{place}.mkdir()" if entry.is_dir() else f"{place}.touch()"
