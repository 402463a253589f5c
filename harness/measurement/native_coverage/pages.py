"""Writes the HTML view of line counts: an index, and a page for each source file."""

from __future__ import annotations

import collections
import hashlib
import pathlib
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from fuzzfarm.harness.engines.hit_counts import FileHits
from fuzzfarm.harness.measurement.blockers.source import short_path

_TEMPLATES: Final = pathlib.Path(__file__).with_name("templates")


class CoveredShare(NamedTuple):
    """The number of lines, branches or functions that ran, and the number of all."""

    some: int
    all: int


class _Line(NamedTuple):
    """One row of a file's page. `hits` is None for a line without code."""

    number: int
    text: str
    hits: int | None
    branches: CoveredShare


def write(files: Sequence[FileHits], notes: Sequence[str], folder: pathlib.Path) -> None:
    """Write `index.html` and the pages of the files. `notes` are shown above the index."""
    import jinja2

    templates = jinja2.Environment(
        loader=jinja2.FileSystemLoader(_TEMPLATES),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
    )

    def render(template: str, name: str, **values: object) -> None:
        text = templates.get_template(template).render(values)
        (folder / name).write_text(text, encoding="utf-8", errors="replace")

    rows = [(short_path(it.path), _page_name(it.path), _parts([it])) for it in files]
    for file, (title, page, parts) in zip(files, rows, strict=True):
        render("file.html", page, title=title, parts=parts, lines=[*_lines(file)])
    render(
        "index.html", "index.html", title="Coverage", rows=rows, total=_parts(files), notes=notes
    )


def _page_name(path: str) -> str:
    digest = hashlib.sha256(path.encode(errors="replace")).hexdigest()[:12]
    return f"{re.sub(r'[^A-Za-z0-9]', '_', pathlib.Path(path).name)[:100]}-{digest}.html"


def _parts(files: Sequence[FileHits]) -> dict[str, CoveredShare]:
    return {
        "lines": _part([count for it in files for count in it.lines.values()]),
        "branches": _part([count for it in files for count in it.branches.values()]),
        "functions": _part([function.calls for it in files for function in it.functions]),
    }


def _part(counts: Sequence[int]) -> CoveredShare:
    return CoveredShare(sum(map(bool, counts)), len(counts))


def _lines(file: FileHits) -> Iterator[_Line]:
    branches = collections.defaultdict[int, list[int]](list)
    for (line, _), count in file.branches.items():
        branches[line].append(count)
    source = pathlib.Path(file.path).read_text(encoding="utf-8", errors="replace")
    for number, text in enumerate(source.removesuffix("\n").split("\n"), 1):
        yield _Line(number, text, file.lines.get(number), _part(branches[number]))
