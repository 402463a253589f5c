"""Reads Go source files: their Fuzz functions, their string literals and their module."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import Final

from fuzzfarm.targets.support.errors import FarmError

_SYSTEMS: Final = (
    "aix|android|darwin|dragonfly|freebsd|illumos|ios|js|linux|netbsd|openbsd|plan9|solaris|wasip1"
    "|windows|zos"
)
_PROCESSORS: Final = (
    "386|amd64|arm|arm64|loong64|mips(?:64)?(?:le)?|ppc64(?:le)?|riscv64|s390x|wasm"
)
_SUFFIX: Final = re.compile(rf"(?:_({_SYSTEMS}))?(?:_({_PROCESSORS}))?_test\.go$")
_LINE: Final = re.compile(r"^//go:build (.+)", re.MULTILINE)
_PROCESSOR_NAMES: Final = {"x86_64": "amd64", "aarch64": "arm64", "i686": "386"}
TAGS_ADVICE: Final = "if its file has a //go:build line, set GOFLAGS=-tags=TAG"
MOST_WORDS: Final = 2000
MOST_WORD_BYTES: Final = 32
MOST_PATH_BYTES: Final = 256
_NOT_CODE: Final = re.compile(
    r"""//[^\n]*|/\*.*?\*/|`[^`]*`|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.DOTALL
)
_FUNCTION: Final = re.compile(
    r"^func\s+(Fuzz\w*)\s*\(\s*(?:\w+\s*)?\*\s*(?:\w+\.)?F\s*,?\s*\)", re.M
)
_DECLARATION: Final = re.compile(
    r"(?ms)^(?:func|var|const)\s+(?:\([^)\n]*\)\s*)?(\w+)"
    r".*?(?=^(?:func|var|const|type|package)\s|\Z)"
)
_IMPORTS: Final = re.compile(r"^import\s*(?:\([^)]*\)|.*)", re.MULTILINE)
_MODULE: Final = re.compile(r"""^\s*module\s+(?:\(\s*)?["`]?([^\s"`]+)""", re.MULTILINE)


def is_test_file(path: pathlib.Path) -> bool:
    """Return whether Go treats a file of this name as a test file."""
    return path.name.endswith("_test.go") and not path.name.startswith(("_", "."))


def functions_in(path: pathlib.Path, *, all_builds: bool = False) -> list[str]:
    """Return the names of the Fuzz functions in a test file, or in those of a folder.

    Files that a build constraint excludes count only with `all_builds`.
    """
    names: list[str] = []
    for file in filter(is_test_file, sorted(path.glob("*_test.go")) or [path]):
        text = _text(file)
        if "Fuzz" in text and (all_builds or is_built(file.name, text)):
            names += _FUNCTION.findall(_NOT_CODE.sub(" ", text))
    return [name for name in dict.fromkeys(names) if not name[4:5].islower()]


def files_with(folder: pathlib.Path, function: str) -> list[pathlib.Path]:
    """Return the test files of a package that define a Fuzz function in this build."""
    return [file for file in sorted(folder.glob("*_test.go")) if function in functions_in(file)]


def adds_seeds(folder: pathlib.Path, function: str) -> bool:
    """Return whether a Fuzz function calls `f.Add`, or passes `f` to a helper that may."""
    return bool(re.search(r"\.Add\(|[(,]\s*f\s*[,)]", _body(str(folder), function)))


def parameters_of(folder: str, function: str) -> str:
    """Return the fuzzed parameters of a Fuzz function, or "" unless its source is plain to see."""
    pattern = r"\.Fuzz\(\s*func\s*\([^,()]*\*[\w.]*T\s*,([^()]*)\)"
    found = re.findall(pattern, _body(folder, function))
    return found[0] if len(found) == 1 else ""


@functools.lru_cache(maxsize=64)
def _body(folder: str, function: str) -> str:
    pattern = rf"(?ms)^func\s+{function}\s*\(.*?(?=^func\s|\Z)"
    texts = (_text(file) for file in pathlib.Path(folder).glob("*_test.go"))
    bodies = [
        body
        for text in texts
        if function in text
        for body in re.findall(pattern, _NOT_CODE.sub(" ", text))
    ]
    return "".join(bodies)


def skipping_source(folder: pathlib.Path, function: str) -> str:
    """Return a Fuzz function and the test code that it names, or "" if none of that can skip.

    Comments, layout and the package's other tests do not affect the result.
    """
    texts = (_text(file) for file in sorted(folder.glob("*_test.go")))
    code = _NOT_CODE.sub(lambda found: "" if found[0][0] == "/" else found[0], "\n".join(texts))
    declarations = [*_DECLARATION.finditer(code)]
    used = [found[0] for found in declarations if found[1] == function]
    for text in used:
        names = set(re.findall(r"\w+", text))
        used += [found[0] for found in declarations if found[1] in names and found[0] not in used]
    whole = " ".join(" ".join(used).split())
    return whole if re.search(r"\.Skip(f|Now)?\b", whole) else ""


def module_of(folder: pathlib.Path) -> tuple[pathlib.Path, str]:
    """Return the root and the path of a package's module. Raise FarmError if there is none."""
    for root in (folder, *folder.parents):
        if found := _MODULE.search(_text(root / "go.mod")):
            return root, found[1]
    raise FarmError(f"the Go package {folder} is in no module: run `go mod init NAME` in its root")


def words_in(folder: pathlib.Path) -> list[bytes]:
    """Return the short string literals in a package's code, without those of its tests."""
    files = (file for file in sorted(folder.glob("*.go")) if not is_test_file(file))
    words = dict.fromkeys(word for file in files for word in _literals(_text(file)))
    return [word for word in words if 1 < len(word) <= MOST_WORD_BYTES][:MOST_WORDS]


def path_names_in(folder: pathlib.Path) -> set[str]:
    """Return the parts of all string literals in a package's tests, which may be paths."""
    words = (word for file in folder.glob("*_test.go") for word in _strings(_text(file)))
    return {name for word in words if len(word) < MOST_PATH_BYTES for name in word[1:-1].split("/")}


def walks_folders(folder: pathlib.Path) -> bool:
    """Return whether a package's tests call `Walk` or `WalkDir` of any package."""
    return any(".Walk" in _text(file) for file in folder.glob("*_test.go"))


def _strings(text: str) -> list[str]:
    return [it for it in _NOT_CODE.findall(_IMPORTS.sub("", text)) if it[0] in '"`']


def _literals(text: str) -> Iterator[bytes]:
    from fuzzfarm.targets.frontends.gofuzz.values import unquote

    for token in _strings(text):
        if not re.search(r"%[#+]?[svdqw]", token):
            with contextlib.suppress(ValueError):  # the compiler reports it
                yield unquote(token)


def _text(file: pathlib.Path) -> str:
    try:
        return file.read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def is_built(name: str, text: str) -> bool:
    """Return whether a test file is part of the build, with the tags in `GOFLAGS`.

    >>> is_built("a_plan9_test.go", ""), is_built("a_test.go", "//go:build go1.18 && !(a || b)")
    (False, True)
    """
    tags, suffix = _tags(), _SUFFIX.search(name)
    if suffix and not tags.issuperset(filter(None, suffix.groups())):
        return False
    line = _LINE.search(text.partition("\npackage ")[0])
    return line is None or _holds(line[1], tags)


def _tags() -> set[str]:
    machine = os.uname().machine
    given = re.findall(r"-tags=(\S*)", os.environ.get("GOFLAGS", ""))[-1:]
    experiments = [f"goexperiment.{it}" for it in os.environ.get("GOEXPERIMENT", "").split(",")]
    own = (sys.platform, _PROCESSOR_NAMES.get(machine, machine), "unix", "gc", "cgo")
    return {*own, *experiments, *"".join(given).split(",")}


def _holds(expression: str, tags: set[str]) -> bool:
    """Evaluate a constraint by reducing it to 0 or 1. A malformed one is left to the compiler."""
    text = re.sub(
        r"[\w.]+", lambda it: str(int(it[0] in tags or it[0].startswith("go1."))), expression
    )
    text, before = "".join(text.split()), ""
    rules = (
        (r"\(([01])\)", r"\1"),
        ("!0", "1"),
        ("!1", "0"),
        (r"(?<!!)1&&1", "1"),
        (r"(?<!!)[01]&&0|(?<!!)0&&1", "0"),
        (r"(?<![!&])0\|\|0(?!&)", "0"),
        (r"(?<![!&])[01]\|\|1(?!&)|(?<![!&])1\|\|0(?!&)", "1"),
    )
    while text != before:
        before = text
        for pattern, result in rules:
            text = re.sub(pattern, result, text)
    return text != "0"
