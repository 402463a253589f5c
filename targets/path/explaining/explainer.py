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
from fuzzfarm.targets.kit.api import findings
from fuzzfarm.targets.kit.api.functions import FunctionWriter
from fuzzfarm.targets.kit.api.judging import Call, Case
from fuzzfarm.targets.kit.api.kit import KitSubject
from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.path.checks.expectations import (
    Avoids,
    Inside,
    Names,
    is_below,
    name_of,
    real_path,
    real_site,
)
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import LINKS, Site
from fuzzfarm.targets.path.subjects.code import SAMPLES, Shape, shape_named
from fuzzfarm.targets.toolkit import calls
from fuzzfarm.targets.toolkit.contracts import BrokenSampleError
from fuzzfarm.targets.toolkit.explanations import (
    Assessment,
    Explainer,
    Explanation,
    FailedCase,
    InputClass,
)
from fuzzfarm.targets.toolkit.literals import literal
from fuzzfarm.targets.toolkit.oracles import Violation
from fuzzfarm.targets.toolkit.owed import Answers, Holds, Owed
from fuzzfarm.targets.toolkit.scripts import Setting
from fuzzfarm.targets.toolkit.values import parts

MOST_ENTRIES: Final = 12
_SEPARATOR: Final = re.compile(r"[/\\]")
LONGEST_USUAL: Final = 255
"""The length of the longest file name."""
_VALID_TARGET: Final = re.compile(rb"(?:[A-Za-z0-9._~!$&'()*+,;=:@/?{}-]|%[0-9A-Fa-f]{2})*")
"""The targets of RFC 3986, and the braces of the placeholder for the site's folder."""
_FILE_IN: Final = """\
def file_in(result):
    is_sequence = isinstance(result, (tuple, list))
    parts = result if is_sequence else getattr(result, "__dict__", {}).values()
    paths = (part for part in parts if isinstance(part, os.PathLike) or str(part).startswith("/"))
    return next(paths, None)"""


def assessment(data: bytes, error: BaseException) -> Assessment:
    """Classify a request by its target. An escape convinces if it reaches a file that exists."""
    target = parse(data).target
    input_class = InputClass.VALID
    if not _VALID_TARGET.fullmatch(target) or b"%00" in target:
        input_class = InputClass.MALFORMED
    elif len(target) > LONGEST_USUAL:
        input_class = InputClass.EXTREME
    if isinstance(error, Violation) and isinstance(error.owed, Inside):
        assert isinstance(error.facts, Call), "a kit's violation has its call"
        return Assessment(input_class, is_convincing=os.path.isfile(_escape(error.facts)))  # noqa: PTH113 - `Path.is_file` raises for a long name
    return Assessment(input_class)


def explain(failed: FailedCase) -> Explanation | None:
    """Return the call that has failed. A server's finding is its request instead."""
    return findings.explain(failed) if isinstance(failed.subject, KitSubject) else None


def explain_sample(code: Code, broken: BrokenSampleError) -> Explanation | None:
    """Return the call for an ordinary file, in the shape that the resolver has had."""
    shape = shape_named(broken.shape, code, real_site().strict)
    if shape is None:
        return None
    call = Case("", None).call("resolve", (shape.root, f"/{SAMPLES[0]}"), lambda *_: None)
    return Writer(shape, broken.calls).explanation(call, Names(SAMPLES[0]))


class Writer(FunctionWriter):
    """The writer of calls to one resolver, on a site in the script's temporary folder."""

    def __init__(self, shape: Shape, made: Sequence[calls.Call]) -> None:
        super().__init__(shape.code, shape, made)
        self._gives_record = bool(made) and _is_record(made[-1].value)

    def value(self, value: object) -> str:
        """Return the expression for the root, or for a path, which may contain its folder."""
        if isinstance(value, os.PathLike):
            return "root"
        if value == str(real_site().strict):
            return "str(root)"
        base = str(real_site().base)
        spellings = {base: "str(tmp_path)", base[1:]: "str(tmp_path)[1:]"}
        spellings[base.replace("/", "%2f")] = 'str(tmp_path).replace("/", "%2f")'
        pieces = re.split(f"({'|'.join(map(re.escape, spellings))})", str(value))
        terms = [spellings.get(piece) or literal(piece) for piece in pieces if piece]
        return " + ".join(terms) or '""'

    def explanation(self, call: Call, owed: Owed | None) -> Explanation:
        """Return the finding, with the way in which the path has misled the resolver."""
        needs = _needs(call, owed) if isinstance(owed, Inside | Names | Avoids) else ()
        return dataclasses.replace(super().explanation(call, owed), needs=tuple(needs))

    def setting(self, call: Call, owed: Owed | None) -> Setting:
        """Return the code that creates the files which a call needs."""
        files = []
        if isinstance(owed, Names):
            files.append(str(real_site().strict / owed.name))
        if call.result is not None:
            files.append(_escape(call) if isinstance(owed, Inside) else real_path(call.result))
        statements = site_statements(real_site(), [call.arguments[1]], files)
        return self.spelling.setting(statements=statements, definitions=[_FILE_IN])

    def translated(self, call: Call, owed: Owed | None, source: str) -> tuple[writing.Calls, Owed]:
        """Return the condition for the right file."""
        named = {"file": f"file_in({source})" if self._gives_record else source}
        real = "(root / file).resolve()"
        match owed:
            case Answers(error=None):  # it has begun to reject the path
                return named, Holds("file", wording="a path, as before")
            case Answers(error):
                return source, Answers(error, may_reject=True, wording="a path or a rejection")
            case Names(name):
                condition = f"file and {real} == (root / {literal(name)}).resolve()"
                return named, Holds(condition, wording=f"the path of {name!r}")
            case Inside():
                words = "a path below the root, or a rejection"
                condition = f"not file or {real}.is_relative_to(root)"
            case Avoids(None):
                words = "a rejection"
                condition = "not file"
            case _:
                found = name_of(call.result)
                words = f"a rejection, or another path than {found!r}"
                condition = f"not file or {real} != root / {literal(found)}"
        return named, Holds(condition, may_reject=True, wording=words)


def _escape(call: Call) -> str:
    """Return the absolute path outside the root that a result leads to."""
    spelled = os.path.normpath(call.result)
    return real_path(call.result) if is_below(spelled, str(real_site().strict)) else spelled


def _is_record(result: object) -> bool:
    return not isinstance(result, os.PathLike | Exception) and bool(parts(result))


def _needs(call: Call, owed: Owed) -> Iterator[str]:
    """Yield the way in which a path has misled the resolver."""
    path = call.arguments[1]
    decoded = urllib.parse.unquote(urllib.parse.unquote(path))
    if isinstance(owed, Inside) and _escape(call).startswith(str(real_site().strict)):
        yield "a sibling whose name begins like the root's"
    elif any(link in decoded for link in LINKS):
        yield "a symbolic link"
    elif isinstance(owed, Inside) and ".." not in decoded:
        yield "an absolute path"
    elif ".." in path:
        yield "a parent segment"
    elif ".." in decoded:
        yield "an encoded parent segment"
    elif decoded != path:
        yield "percent-encoding"


EXPLAINER: Final = Explainer(
    lambda failed: assessment(failed.data, failed.error), explain, explain_sample
)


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
