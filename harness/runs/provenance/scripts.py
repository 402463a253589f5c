"""Traces the scripts that Node.js has loaded back to their sources, and finds the stale ones.

A source map names a script's sources, and often has their text. Without one, the script's tokens
are compared with those of the source before and after the change, because most survive a compiler.
"""

from __future__ import annotations

import base64
import collections
import enum
import functools
import json
import pathlib
import re
import urllib.parse
from collections.abc import Collection, Sequence
from typing import Final

from fuzzfarm.targets.toolkit.harvest.files import text_in

OUTPUTS: Final = frozenset((".js", ".mjs", ".cjs"))
"""The suffixes that a generated script may have."""
SUFFIXES: Final = OUTPUTS | {".jsx", ".ts", ".mts", ".cts", ".tsx"}
_RUN_LENGTH: Final = 4
"""The number of consecutive tokens that are compared at a time."""
_CONCLUSIVE_RUNS: Final = 6
"""The number of runs that three tokens are part of. Inlining a constant can restore fewer."""
_SIMILAR: Final = 0.3
"""The share of some code's runs that even a compiler with many types to remove leaves intact."""
_LEAST_SPACES: Final = 0.06
"""The share of spaces among the characters of any code that has kept its layout."""
_STRING: Final = r""""(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\.|[^`\\])*`"""
STRING_OR_COMMENT: Final = re.compile(rf"({_STRING}|\\.)|//[^\n]*|/\*.*?\*/", re.DOTALL)
_TOKEN: Final = re.compile(r"[\w$]+|[^\s(){},;'\"`]")
"""A word or an operator. Compilers and formatters add and remove the other characters."""
_DECLARATIONS: Final = frozenset(("const", "let", "var", "export"))
"""The keywords that a compiler replaces for an older runtime, or in a bundle."""
_STATEMENTS: Final = frozenset(("if", "return", "throw", "await", "for", "while", "case"))
"""Keywords that are no part of a type."""
_TYPING: Final = frozenset(
    (*":<?!|", "as", "satisfies", "type", "interface", "implements", "private", "readonly")
)
"""Tokens of which a change that only adds types usually has one."""
_PHRASE: Final = re.compile(r"(?!use strict)[A-Za-z]{2,}(?: [A-Za-z]{2,})+")
_TYPE_EXPORT: Final = re.compile(r"\bexport\s+(?:type|interface|declare)\b")
_VALUE: Final = re.compile(r"\b(?:export|function|class|const|let|var|enum)\b")
_COMMONJS: Final = re.compile(
    r'(?m)^(?:"use strict"|Object\.defineProperty\(exports, "__esModule".*|exports\.(\w+) = \1);'
)
"""The lines that a compiler adds to each CommonJS module, which outweigh a short source."""
_MAP_COMMENT: Final = re.compile(r"^//[#@] sourceMappingURL=(\S+)\s*\Z", re.MULTILINE)

_Runs = set[tuple[str, ...]]


class Freshness(enum.Enum):
    """The relation of something that has run to a changed source."""

    CURRENT = enum.auto()
    STALE = enum.auto()
    UNKNOWN = enum.auto()
    """Nothing shows that it has the change, and no `build` command has run."""


class Code:
    """One version of a file in JavaScript or TypeScript."""

    def __init__(self, text: str) -> None:
        self.text = STRING_OR_COMMENT.sub(lambda found: found[1] or " ", text)
        """The text without its comments."""

    def equals(self, other: Code) -> bool:
        """Return whether two versions differ only in their comments and layout."""
        return self.text.split() == other.text.split()

    @functools.cached_property
    def tokens(self) -> list[str]:
        """The tokens that a compiler usually keeps."""
        return [token for token in _TOKEN.findall(self.text) if token not in _DECLARATIONS]

    @functools.cached_property
    def counts(self) -> collections.Counter[str]:
        """The number of occurrences of each token."""
        return collections.Counter(self.tokens)

    @functools.cached_property
    def runs(self) -> _Runs:
        """All sequences of `_RUN_LENGTH` tokens."""
        return set(zip(*(self.tokens[start:] for start in range(_RUN_LENGTH)), strict=False))

    @functools.cached_property
    def phrases(self) -> set[str]:
        """The sequences of words in strings, which even a minifier keeps."""
        return set(_PHRASE.findall("\n".join(re.findall(_STRING, self.text))))

    @property
    def has_only_types(self) -> bool:
        """Whether the file exports types, and declares nothing that exists at run time."""
        rest, count = _TYPE_EXPORT.subn("", self.text)
        return not self.tokens or (count > 0 and not _VALUE.search(rest))


class Source:
    """A changed file, before and after the change."""

    def __init__(self, path: pathlib.Path, before: bytes) -> None:
        self.path = path
        self.old = Code(before.decode(errors="replace"))
        self.new = Code(text_in(path))

    @property
    def changes_behavior(self) -> bool:
        """Whether more has changed than comments, or than a file of types."""
        has_only_types = self.old.has_only_types and self.new.has_only_types
        return not (has_only_types or self.old.equals(self.new))


class Script:
    """A file that Node.js has loaded. `unignored` are the files that Git does not ignore."""

    def __init__(self, path: pathlib.Path, unignored: Collection[pathlib.Path]) -> None:
        self.path = path
        self._text = text_in(path)
        self._unignored = unignored
        self.mapped = _mapped_sources(path, self._text)
        """The sources that its map names, with the text that the map embeds."""
        # A bundle's map may only lead to the output of another compiler.
        own = [file for file in self.mapped if "node_modules" not in file.parts]
        self._has_whole_map = bool(own) and all(file in unignored for file in own)

    @functools.cached_property
    def code(self) -> Code:
        """The content of the file."""
        return Code(self._text)

    @property
    def is_opaque(self) -> bool:
        """Whether it is a minified bundle, in which nothing shows its sources."""
        is_minified = self._text.count(" ") < _LEAST_SPACES * len(self._text)
        return is_minified and not self.mapped and self.path not in self._unignored

    def is_made_from(self, source: Source) -> bool:
        """Return whether the script was generated from some version of a source."""
        if source.path in self.mapped:
            return True
        if self._has_whole_map:
            return False
        runs = source.old.runs | source.new.runs
        if not self._resembles(source, runs):
            return False
        # A project may have two variants of a file, of which the script is the unchanged one.
        stems = (self.path.stem, source.path.stem)
        namesakes = {file for file in self._unignored if file.stem in stems}
        others = namesakes - {self.path, source.path}
        variants = (Code(text_in(file)) for file in others if file.suffix in SUFFIXES)
        shared = runs & self.code.runs
        return not (shared and any(shared <= variant.runs for variant in variants))

    def _resembles(self, source: Source, runs: _Runs) -> bool:
        is_ignored = self.path not in self._unignored
        may_be_output = is_ignored or source.path.suffix not in OUTPUTS
        if may_be_output and source.path.stem == self.path.stem:
            # Most of a source may be types, and most of a script may be the compiler's helpers.
            own = Code(_COMMONJS.sub("", self._text)).runs
            overlap = max(_share(runs, own), _share(own, runs))
            return overlap >= _SIMILAR or self._bundles(source.old) or self._bundles(source.new)
        return is_ignored and (self._bundles(source.old) or self._bundles(source.new))

    def _bundles(self, code: Code) -> bool:
        if len(code.runs) >= _CONCLUSIVE_RUNS and _share(code.runs, self.code.runs) >= 0.5:
            return True
        return _share(code.phrases, self.code.phrases) >= 0.8

    def freshness(
        self, source: Source, changed: Sequence[Source], *, is_older: bool, was_built: bool
    ) -> Freshness:
        """Judge a script that is made from a source, which is one of the `changed` ones.

        Times alone prove little. A build may leave an output alone that it would not change, and a
        cache or a checkout may give a stale file a new time.
        """
        if not source.changes_behavior:
            return Freshness.CURRENT
        if (embedded := self.mapped.get(source.path)) is not None:
            if Code(embedded).equals(source.new):
                return Freshness.CURRENT
            if Code(embedded).equals(source.old):
                return Freshness.STALE
        # Code that has moved between two sources is in either version of a bundle.
        added = source.new.runs.difference(*(one.old.runs for one in changed))
        dropped = source.old.runs.difference(*(one.new.runs for one in changed))
        outdated = dropped & self.code.runs
        new_share, old_share = _share(added, self.code.runs), _share(dropped, self.code.runs)
        if is_older and not was_built:
            return Freshness.CURRENT if new_share == 1 and not outdated else Freshness.STALE
        is_legible = _share(source.new.runs, self.code.runs) >= _SIMILAR  # it is not minified
        has_lost_old = is_legible and bool(dropped) and not outdated
        if old_share > 2 * new_share and old_share >= _SIMILAR:
            # A new type annotation also separates tokens that stay together in the script.
            removed = source.old.counts - source.new.counts
            inserted = source.new.counts - source.old.counts
            leftovers = sum(any(token in removed for token in run) for run in outdated)
            may_be_types = _STATEMENTS.isdisjoint(inserted) and not _TYPING.isdisjoint(inserted)
            if was_built and not is_older:
                return Freshness.STALE if leftovers >= _CONCLUSIVE_RUNS else Freshness.CURRENT
            # Code that moved to another module may still be next to its old place in a bundle.
            is_seam = not added and len(outdated) < _RUN_LENGTH
            lacks_code = not may_be_types and (is_legible or is_older)
            if (leftovers or lacks_code) and not is_seam:
                return Freshness.STALE
        elif new_share >= _SIMILAR or (has_lost_old and (new_share or not added)):
            return Freshness.CURRENT
        return Freshness.CURRENT if was_built else Freshness.UNKNOWN


def _share(part: Collection[object], whole: Collection[object]) -> float:
    return sum(member in whole for member in part) / max(len(part), 1)


def _mapped_sources(script: pathlib.Path, text: str) -> dict[pathlib.Path, str | None]:
    """Return the existing files that a script's source map names, with the text that it embeds."""
    comment = _MAP_COMMENT.search(text)
    url = urllib.parse.unquote(comment[1]) if comment else f"{script.name}.map"
    file = script if url.startswith("data:") else script.parent / url
    found: dict[pathlib.Path, str | None] = {}
    try:
        record = json.loads(
            base64.b64decode(url.partition(",")[2]) if file is script else text_in(file)
        )
        contents = dict(enumerate(record.get("sourcesContent") or ()))
        for index, name in enumerate(record["sources"]):
            if path := _located(name or "", record.get("sourceRoot") or "", file):
                content = contents.get(index)
                found[path] = content if isinstance(content, str) else None
    except (OSError, ValueError, LookupError, TypeError, AttributeError):
        return {}
    return found


def _located(name: str, source_root: str, source_map: pathlib.Path) -> pathlib.Path | None:
    """Return the file for a name in a map. webpack's names start at a folder that it leaves out."""
    name = re.sub(r"^webpack://[^.]*/(?=\.)|^file://", "", name)
    candidates = [source_map.parent / source_root / name]
    candidates += (folder / name for folder in source_map.parents)
    return next((path.resolve() for path in candidates if path.is_file()), None)
