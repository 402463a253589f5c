"""Writes the program that offers code in another language to a built-in target."""

from __future__ import annotations

import dataclasses
import importlib.resources
import os
import pathlib
import shlex
import textwrap
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import content_of
from fuzzfarm.targets.toolkit.program import languages, wire
from fuzzfarm.targets.toolkit.program.operations import CONSTRUCTORS, Interface, Kind, Operation
from fuzzfarm.targets.toolkit.program.stand_ins import PARSERS_TIME_MS

FOLDER: Final = "fuzz"
_BINARIES: Final = "bin"
"""The folder below `FOLDER` for the programs of the languages that have no place of their own."""
_COLUMNS: Final = 100
_C_FLAGS: Final = "-g -O1 -fsanitize=address,undefined -fno-omit-frame-pointer -fno-inline -I."


class Syntax(NamedTuple):
    """The patterns with which a language declares and decodes each kind of argument."""

    parameters: Mapping[Kind, str]
    arguments: Mapping[Kind, str]


def _by_kind(text: str, data: str, number: str, texts: str) -> dict[Kind, str]:
    numbers = dict.fromkeys((Kind.NUMBER, Kind.TIME), number)
    return {Kind.TEXT: text, Kind.BYTES: data, Kind.TEXTS: texts, **numbers}


_SYNTAX: Final = {
    "rust": Syntax(
        _by_kind("{}: &str", "{}: &[u8]", "{}: i64", "{}: &[&str]"),
        _by_kind("&text_in(words[{}])", "&bytes_in(words[{}])", "number_in(words[{}])", "&texts"),
    ),
    "go": Syntax(
        _by_kind("{} string", "{} []byte", "{} int64", "{} []string"),
        _by_kind(
            "textIn(words[{}])", "bytesIn(words[{}])", "numberIn(words[{}])", "textsIn(words[{}:])"
        ),
    ),
    "c": Syntax(
        _by_kind("fuzz_data {}", "fuzz_data {}", "int64_t {}", "fuzz_data *{}, size_t count"),
        _by_kind(
            "arguments[{}]", "arguments[{}]", "atoll(words[{}])", "arguments + {0}, count - {0}"
        ),
    ),
    "javascript": Syntax(
        _by_kind("{}", "{}", "{}", "{}"),
        _by_kind(
            "textIn(words[{}])",
            "bytesIn(words[{}])",
            "Number(words[{}])",
            "words.slice({}).map(textIn)",
        ),
    ),
}


@dataclasses.dataclass(frozen=True, slots=True)
class Glue:
    """The files of one program, and the entry of the settings that builds and runs it."""

    files: Mapping[pathlib.Path, str]
    """The content of each file. The user fills in the first."""
    entry: Mapping[str, object]
    ignored: pathlib.Path | None = None
    """The folder of the built program, unless the language's own tools keep that out of Git."""


@dataclasses.dataclass(frozen=True, slots=True)
class _Request:
    target: str
    interface: Interface
    language: str
    name: str
    here: pathlib.Path
    project: pathlib.Path
    """The folder of the settings, from which all paths of the entry start."""

    def relative(self, path: pathlib.Path) -> str:
        return os.path.relpath(path, self.project)


def settings_folder(here: pathlib.Path) -> pathlib.Path:
    """Return the folder for a project's first `pyproject.toml`. CI looks in the repository's."""
    top = git.output_or_empty(here, "rev-parse", "--show-toplevel").rstrip("\n")
    return pathlib.Path(top) if top else here


def planned(
    target: str,
    interface: Interface,
    language: str,
    name: str,
    here: pathlib.Path,
    project: pathlib.Path,
) -> Glue:
    """Return the glue for the code in the folder `here`. Raise FarmError if it has no place."""
    return _LAYOUTS[language](_Request(target, interface, language, name, here, project))


def write(glue: Glue) -> None:
    """Write the files. Raise FarmError, and write none, if one exists."""
    for file in glue.files:
        if os.path.lexists(file):
            raise FarmError(f"{os.path.relpath(file)} already exists: edit it, or remove it")
    try:
        for file, text in glue.files.items():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
        if glue.ignored is not None:
            _ignore(glue.ignored)
    except OSError as error:
        raise FarmError(
            f"{error.filename} cannot be written: {error.strerror}: correct that"
        ) from error


def _ignore(folder: pathlib.Path) -> None:
    file = folder.with_name(".gitignore")
    line = f"/{folder.name}/".encode()
    content = file.read_bytes() if file.exists() else b""
    if line not in content.splitlines():
        if content and not content.endswith(b"\n"):
            content += b"\n"
        file.write_bytes(content + line + b"\n")


def _rust(request: _Request) -> Glue:
    crate = _folder_with("Cargo.toml", request.here, "crate", "cargo init --lib")
    if "package" not in content_of(crate / "Cargo.toml"):
        raise FarmError(
            f"{os.path.relpath(crate / 'Cargo.toml')} is only a workspace: run this command in the "
            "folder of the crate with your code"
        )
    words = ["cargo", "build", "--example", request.name]
    if crate != request.project:
        words += ("--manifest-path", request.relative(crate / "Cargo.toml"))
    # Otherwise the place of the program would depend on the workspace and the user's variables.
    words += ("--target-dir", "target")
    file = crate / "examples" / f"{request.name}.rs"
    entry = {"command": [f"target/debug/examples/{request.name}"], "build": shlex.join(words)}
    return Glue({file: _rendered("rust", request, file)}, entry)


def _go(request: _Request) -> Glue:
    module = _folder_with("go.mod", request.here, "module", "go mod init")
    package = f"{FOLDER}/{request.name}"
    binaries = module / FOLDER / _BINARIES
    file = module / package / "main.go"
    verb = ["build"]
    files = {file: _rendered("go", request, file)}
    if request.interface.is_object and request.interface.has_clock:
        files[file.with_name("clock_test.go")] = _rendered("go_clock", request, file)
        verb = ["test", "-c"]
    # The stamp of the commit would make each build another program.
    output = f"{FOLDER}/{_BINARIES}/{request.name}"
    build = shlex.join(["go", *verb, "-buildvcs=false", "-o", output, f"./{package}"])
    if module != request.project:
        build = f"cd {shlex.quote(request.relative(module))} && {build}"
    entry = {"command": [request.relative(binaries / request.name)], "build": build}
    return Glue(files, entry, binaries)


def _c(request: _Request) -> Glue:
    file = request.here / FOLDER / f"{request.name}.c"
    binaries = request.here / FOLDER / _BINARIES
    program = request.relative(binaries / request.name)
    source = request.relative(file)
    folder = shlex.quote(request.relative(binaries))
    build = f"mkdir -p {folder} && cc {_C_FLAGS} -o {shlex.join([program, source])}"
    entry = {"command": [program], "build": build}
    return Glue({file: _rendered("c", request, file)}, entry, binaries)


def _javascript(request: _Request) -> Glue:
    file = request.here / FOLDER / f"{request.name}.mjs"
    entry = {"command": ["node", request.relative(file)]}
    files = {file: _rendered("javascript", request, file)}
    if request.interface.has_clock:
        clock = file.with_name(f"{request.name}_clock.mjs")
        files[clock] = _rendered("javascript_clock", request, file)
    return Glue(files, entry)


_LAYOUTS: Final[Mapping[str, Callable[[_Request], Glue]]] = {
    "rust": _rust,
    "go": _go,
    "c": _c,
    "javascript": _javascript,
}


def _folder_with(manifest: str, here: pathlib.Path, kind: str, command: str) -> pathlib.Path:
    for folder in (here, *here.parents):
        if (folder / manifest).is_file():
            return folder
    raise FarmError(
        f"there is no {manifest} here: run this command in the folder of your {kind}, or make one "
        f"with `{command}`"
    )


def _rendered(template: str, request: _Request, file: pathlib.Path) -> str:
    import jinja2  # only this command needs it

    interface = request.interface
    syntax = _SYNTAX[request.language]
    language = languages.named(request.language)

    def parameters(operation: Operation, *first: str) -> str:
        names = operation.parameters.items()
        declared = (syntax.parameters[kind].format(language.name_of(name)) for name, kind in names)
        return ", ".join((*first, *declared))

    def arguments(operation: Operation, *first: str) -> str:
        # The words before the arguments are the operation, the time and any object's number.
        kinds = enumerate(operation.parameters.values(), 3 if operation.owner else 2)
        return ", ".join((*first, *(syntax.arguments[kind].format(at) for at, kind in kinds)))

    environment = jinja2.Environment(
        trim_blocks=True, keep_trailing_newline=True, undefined=jinja2.StrictUndefined
    )
    environment.filters |= {
        "parameters": parameters,
        "arguments": arguments,
        "spelled": language.name_of,
        "doc": _comment,
    }
    folder = importlib.resources.files(__package__) / "templates" / "glue"
    text = (folder / f"{template}.txt").read_text(encoding="utf-8")
    required = [operation for operation in interface.operations if not operation.is_optional]
    values = {
        "target": request.target,
        "name": request.name,
        "interface": interface,
        "class": interface.name.title(),
        "constructors": CONSTRUCTORS,
        "listed": " ".join(operation.name for operation in required),
        "optional": len(required) < len(interface.operations),
        "has_clock": interface.has_clock,
        "first_time_ms": PARSERS_TIME_MS,
        "version": wire.VERSION,
        "file": request.relative(file),
    }
    return environment.from_string(text).render(values)


def _comment(operation: Operation, prefix: str) -> str:
    text = operation.task
    if operation.is_optional:
        text += f" It is optional: list {operation.name} above to use it."
    return textwrap.fill(text, _COLUMNS, initial_indent=prefix, subsequent_indent=prefix)
