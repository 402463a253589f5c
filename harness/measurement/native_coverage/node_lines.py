"""Turns the reports of `NODE_V8_COVERAGE` into the lines of JavaScript and TypeScript sources."""

from __future__ import annotations

import bisect
import collections
import itertools
import json
import pathlib
import re
import string
import urllib.parse
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, NamedTuple

from fuzzfarm.harness.engines.hit_counts import FileHits, FunctionHits
from fuzzfarm.harness.runs.provenance.scripts import STRING_OR_COMMENT

_DIGITS: Final = f"{string.ascii_uppercase}{string.ascii_lowercase}{string.digits}+/"
_WORD: Final = re.compile(r"[\w$]+")


class _Point(NamedTuple):
    """A position in the script that has run, and the line of source that it comes from."""

    offset: int
    path: str
    line: int


def files_in(folder: pathlib.Path, is_own: Callable[[str], bool]) -> Iterator[FileHits]:
    """Yield the coverage of the own sources in each report of a folder."""
    for file in folder.glob("*.json"):
        try:
            report = json.loads(file.read_bytes())
        except ValueError:  # its process was killed while it wrote the report
            continue
        for script in report["result"]:
            path = _path(script["url"])
            mapped = report.get("source-map-cache", {}).get(script["url"], {})
            if mapped.get("data") and mapped.get("lineLengths"):
                points = [*_mapped_points(mapped["data"], mapped["lineLengths"])]
            else:
                points = [*_words(path)] if path and is_own(path) else []
            yield from _files(script["functions"], points, is_own)


def _files(
    functions: Sequence[Mapping[str, Any]], points: list[_Point], is_own: Callable[[str], bool]
) -> Iterator[FileHits]:
    """Yield the sources of one script. A line has run if any code on it has."""
    paths = filter(is_own, {point.path for point in points})
    with_code = {path: {word.line for word in _words(path)} for path in paths}
    points = sorted(point for point in points if point.line in with_code.get(point.path, ()))
    counts = [0] * len(points)
    ranges = (each for function in functions for each in function["ranges"])
    for each in sorted(ranges, key=lambda it: (it["startOffset"], -it["endOffset"])):
        first, end = (bisect.bisect(points, (each[key],)) for key in ("startOffset", "endOffset"))
        counts[first:end] = [each["count"]] * (end - first)  # an inner range overrides an outer one
    lines = collections.defaultdict[str, dict[int, int]](dict)
    for (_, path, line), count in zip(points, counts, strict=True):
        lines[path][line] = max(lines[path].get(line, 0), count)
    named = collections.defaultdict[str, list[FunctionHits]](list)
    for function in functions:
        name, whole = function["functionName"], function["ranges"][0]
        first = bisect.bisect(points, (whole["startOffset"],))
        if name and first < len(points) and points[first].offset < whole["endOffset"]:
            named[points[first].path].append(FunctionHits(points[first].line, name, whole["count"]))
    return (FileHits(path, lines[path], {}, tuple(named[path])) for path in lines)


def _words(path: str) -> Iterator[_Point]:
    """Yield the start of each word outside comments. V8 counts the code units of UTF-16."""
    text = pathlib.Path(path).read_bytes().decode("utf-8-sig", errors="replace")
    text = re.sub("[\U00010000-\U0010ffff]", "  ", text)
    text = STRING_OR_COMMENT.sub(lambda found: found[1] or re.sub(r"\S", " ", found[0]), text)
    start = 0
    for number, line in enumerate(text.split("\n"), 1):
        yield from (_Point(start + word.start(), path, number) for word in _WORD.finditer(line))
        start += len(line) + 1


def _mapped_points(source_map: Mapping[str, Any], lengths: Sequence[int]) -> Iterator[_Point]:
    paths = [*map(_path, source_map.get("sources", ()))]
    starts = itertools.accumulate((length + 1 for length in lengths), initial=0)
    source = line = 0
    for start, segments in zip(starts, source_map.get("mappings", "").split(";"), strict=False):
        offset = start
        for numbers in map(_numbers, filter(None, segments.split(","))):
            offset += numbers[0]
            if len(numbers) > 1:
                source += numbers[1]
                line += numbers[2]
                yield _Point(offset, paths[source], line + 1)


def _numbers(segment: str) -> list[int]:
    """Return the numbers in a segment of a source map, which are Base64 VLQs.

    >>> _numbers("AAgBD")
    [0, 0, 16, -1]
    """
    numbers = []
    value = shift = 0
    for digit in map(_DIGITS.index, segment):
        value |= (digit & 31) << shift
        shift += 5
        if digit < 32:
            numbers.append(-(value >> 1) if value & 1 else value >> 1)
            value = shift = 0
    return numbers


def _path(url: str) -> str:
    """Return the path of a file's URL, or "" for any other."""
    parts = urllib.parse.urlsplit(url or "")
    return urllib.parse.unquote(parts.path) if parts.scheme == "file" else ""
