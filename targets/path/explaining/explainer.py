"""Assesses the failures of `path`, and writes those of the user's resolver as calls."""

from __future__ import annotations

import os
import re
import urllib.parse
from collections.abc import Iterator, Sequence
from typing import Final

from fuzzfarm.targets.kit.code import Code
from fuzzfarm.targets.kit.spelling import Spelling
from fuzzfarm.targets.path.checks.expectations import Avoids, Inside, Names
from fuzzfarm.targets.path.explaining import site_files
from fuzzfarm.targets.path.inputs.request import parse
from fuzzfarm.targets.path.inputs.site import LINKS, Site, make
from fuzzfarm.targets.path.interface import ResolverSubject
from fuzzfarm.targets.path.subjects.code import Shape, shape_named
from fuzzfarm.targets.toolkit import scripts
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
from fuzzfarm.targets.toolkit.values import parts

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
    facts = failed.facts
    input_class = InputClass.VALID
    if not _VALID_TARGET.fullmatch(target) or b"%00" in target:
        input_class = InputClass.MALFORMED
    elif len(target) > LONGEST_USUAL:
        input_class = InputClass.EXTREME
    if isinstance(facts, Inside):
        return Assessment(input_class, is_convincing=os.path.isfile(facts.escape))  # noqa: PTH113
    return Assessment(input_class)


def explain(failed: FailedCase) -> Explanation | None:
    """Return the call that has failed. A server's finding is its request instead."""
    resolver = failed.subject
    if not isinstance(resolver, ResolverSubject) or not isinstance(resolver.resolve, Shape):
        return None
    writer = _Writer(
        resolver.site, resolver.resolve, Spelling.of(resolver.resolve.code, failed.calls)
    )
    function = writer.spelling.function
    facts = failed.facts
    if isinstance(facts, Inside | Names | Avoids):
        expected, script = writer.for_wrong_answer(facts, failed.calls)
        needs = tuple(_needs(facts, resolver))
        return Explanation(function=function, expected=expected, needs=needs, script=script)
    path = failed.attempt
    if not isinstance(path, str) or failed.violation is not None:
        return Explanation(function=function)
    script = scripts.raising(writer.setting(path), writer.call(path), failed.error, may_reject=True)
    return Explanation(function=function, expected="a path or a rejection", script=script)


def explain_sample(code: Code, broken: BrokenSampleError) -> Explanation | None:
    """Return the call for an ordinary file, in the shape that the resolver has had."""
    site = Site(make().base.resolve())
    shape = shape_named(broken.shape, code, site.strict)
    if shape is None:
        return None
    writer = _Writer(site, shape, Spelling.of(code, broken.calls))
    expected, script = writer.for_wrong_answer(Names(f"/{_SAMPLE}", _SAMPLE, None), broken.calls)
    return Explanation(function=writer.spelling.function, expected=expected, script=script)


class _Writer:
    """The writer of calls to one resolver."""

    def __init__(self, site: Site, shape: Shape, spelling: Spelling) -> None:
        self._site = site
        self._shape = shape
        self.spelling = spelling

    def setting(self, path: str, *files: str) -> scripts.Setting:
        """Return the code that creates the entries of the site that a call needs."""
        statements = site_files.statements(self._site, [path], files)
        return scripts.Setting((*self.spelling.imports, "import os"), statements, [_FILE_IN])

    def call(self, path: str) -> str:
        """Return the call for a path."""
        root = "str(root)" if self._shape.root_type is str else "root"
        given = self._text(path if self._shape.has_slash else path[1:])
        if self._shape.is_root_first:
            return self.spelling.call(root, given)
        if self.spelling.is_method:
            return self.spelling.call(given, for_instance=[root])
        return self.spelling.call(given, root)

    def _text(self, path: str) -> str:
        """Return an expression for a path, which may contain the folder of the site."""
        base = str(self._site.base)
        spellings = {base: "str(tmp_path)", base[1:]: "str(tmp_path)[1:]"}
        spellings[base.replace("/", "%2f")] = 'str(tmp_path).replace("/", "%2f")'
        pieces = re.split(f"({'|'.join(map(re.escape, spellings))})", path)
        terms = [spellings.get(piece) or literal(piece) for piece in pieces if piece]
        return " + ".join(terms) or '""'

    def for_wrong_answer(
        self, facts: Inside | Names | Avoids, made: Sequence[Call]
    ) -> tuple[str, scripts.Script]:
        """Return the right outcome in words, and the script."""
        root = self._site.strict
        real = "(root / file).resolve()"
        may_reject = True
        files = []
        if isinstance(facts, Inside):
            expected = "a path below the root, or a rejection"
            files = [facts.escape]
            assertion = f"not file or {real}.is_relative_to(root)"
        elif isinstance(facts, Names):
            expected = f"the path of {facts.name!r}"
            may_reject = False
            files = [str(root / name) for name in (facts.name, facts.found) if name]
            assertion = f"file and {real} == (root / {literal(facts.name)}).resolve()"
        elif facts.name is None:
            expected = "a rejection"
            assertion = "not file"
        else:
            expected = f"a rejection, or another path than {facts.name!r}"
            files = [str(root / facts.name)]
            assertion = f"not file or {real} != root / {literal(facts.name)}"
        setting = self.setting(facts.path, *files)
        call = self.call(facts.path)
        is_record = bool(made) and _is_record(made[-1].value)
        results = {"file": f"file_in({call})" if is_record else call}
        script = scripts.asserting(setting, results, assertion, may_reject=may_reject, shown=[call])
        return expected, script


def _is_record(result: object) -> bool:
    return not isinstance(result, os.PathLike | Exception) and bool(parts(result))


def _needs(facts: Inside | Names | Avoids, resolver: ResolverSubject) -> Iterator[str]:
    """Yield the way in which a path has misled the resolver."""
    decoded = urllib.parse.unquote(urllib.parse.unquote(facts.path))
    site = resolver.site
    if isinstance(facts, Inside) and facts.escape.startswith(str(site.strict)):
        yield "a sibling whose name begins like the root's"
    elif any(link in decoded for link in LINKS):
        yield "a symbolic link"
    elif isinstance(facts, Inside) and ".." not in decoded:
        yield "an absolute path"
    elif ".." in facts.path:
        yield "a parent segment"
    elif ".." in decoded:
        yield "an encoded parent segment"
    elif decoded != facts.path:
        yield "percent-encoding"


EXPLAINER: Final = Explainer(assess, explain, explain_sample)
