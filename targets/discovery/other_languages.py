"""Finds the public functions and types of a project in Rust, Go, JavaScript, TypeScript or C."""

from __future__ import annotations

import contextlib
import pathlib
import re
from collections.abc import Iterator
from typing import Final, NamedTuple

from fuzzfarm.targets.support import foreign_folders
from fuzzfarm.targets.support.foreign_folders import Foreign
from fuzzfarm.targets.support.inventory import roles

_MOST_BYTES: Final = 500_000
"""The size above which a file is taken for generated code."""
_NOT_A_LIBRARY: Final = re.compile(
    r"fuzz|benches|benchmarks?|__tests__|third_?party|deps|.*[._](?:test|spec|min|pb)\.\w+"
)
_COMMENTS: Final = r"(?P<comments>(?:^[ \t]*(?://|/?\*|#\[).*\n){0,12})"


class Language(NamedTuple):
    """A value of `fuzz new --language`, and the patterns of its public declarations."""

    name: str
    suffixes: tuple[str, ...]
    manifests: tuple[str, ...]
    """The patterns for the files that mark the top folder of a crate, module or package."""
    function: str
    type: str


LANGUAGES: Final = (
    Language(
        "rust",
        (".rs",),
        ("Cargo.toml",),
        r"[ \t]*pub (?:async |const )*fn (?P<function>\w+)",
        r"pub struct (?P<type>\w+)",
    ),
    Language(
        "go",
        (".go",),
        ("go.mod", "go.work"),
        r"func (?:\([^)\n]*\) )?(?P<function>[A-Z]\w*)",
        r"type (?P<type>[A-Z]\w*)(?:\[.*\])? struct",
    ),
    Language(
        "javascript",
        (".js", ".mjs", ".cjs", ".ts", ".mts", ".cts"),
        ("package.json",),
        r"(?:(?:export (?:default )?)?(?:async )?function\*? |export const |(?:module\.)?exports\."
        r"|[ \t]+(?:public |static |async )*(?=\w+ ?\(.*\).* \{$))(?P<function>[A-Za-z]\w*)",
        r"[ \t]*(?:export (?:default )?|module\.exports = )?class (?P<type>\w+)",
    ),
    Language(
        "c",
        (".c",),
        ("*.c", "src/*.c", "lib/*.c"),
        r"(?!static)\w[\w *]*[ *](?P<function>\w+)(?=\([^;{]*\{)",
        r"(?:typedef )?struct (?P<type>\w+) \{",
    ),
)


class Declaration(NamedTuple):
    """A public function or type."""

    name: str
    is_type: bool
    line: int
    text: str
    """Its comments and its signature."""


class SourceFile(NamedTuple):
    """A file of the project's library."""

    path: pathlib.Path
    language: Language
    text: str

    def declarations(self) -> Iterator[Declaration]:
        """Yield the public functions, methods and types."""
        pattern = rf"{_COMMENTS}^(?:{self.language.type}|{self.language.function})[^{{;]{{0,300}}"
        for found in re.finditer(pattern, self.text, re.MULTILINE):
            line = self.text.count("\n", 0, found.end("comments")) + 1
            name = found["type"] or found["function"]
            yield Declaration(name, bool(found["type"]), line, found[0])

    def home(self, root: pathlib.Path) -> pathlib.Path:
        """Return the folder of the file's crate, module or package, in which `fuzz new` runs."""
        inner = (folder for folder in self.path.parents if folder.is_relative_to(root))
        manifest = self.language.manifests[0]
        return next((folder for folder in inner if (folder / manifest).is_file()), root)


def language_at(folder: pathlib.Path) -> str:
    """Return the language of the project whose top folder this is, or "" if it is none of ours."""
    for language in LANGUAGES:
        if any(any(folder.glob(manifest)) for manifest in language.manifests):
            return language.name
    return ""


def source_files(root: pathlib.Path) -> Iterator[SourceFile]:
    """Yield the sources below a folder, without tests, examples and copies of other projects."""
    reasons = foreign_folders.NO_SOURCES | Foreign.VENDORED | Foreign.SAMPLES
    by_suffix = {suffix: language for language in LANGUAGES for suffix in language.suffixes}
    for folder, below, names in foreign_folders.walk(root, reasons):
        below[:] = filter(_may_be_library, below)
        for path in (folder / name for name in names if _may_be_library(name)):
            with contextlib.suppress(OSError):
                if (
                    path.suffix in by_suffix
                    and path.is_file()
                    and path.stat().st_size < _MOST_BYTES
                ):
                    text = path.read_text(encoding="utf-8", errors="replace")
                    yield SourceFile(path, by_suffix[path.suffix], text)


def _may_be_library(name: str) -> bool:
    return not (_NOT_A_LIBRARY.fullmatch(name) or roles.names_tests(name.partition(".")[0]))
