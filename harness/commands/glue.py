"""Writes the user's part of the program that offers code in another language to a target."""

from __future__ import annotations

import dataclasses
import json
import os
import pathlib
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from fuzzfarm.harness.jobs.dependencies import node_manifests
from fuzzfarm.targets.support import git
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.project import content_of
from fuzzfarm.targets.toolkit.program import layout
from fuzzfarm.targets.toolkit.program.glue import cargo_files, generated
from fuzzfarm.targets.toolkit.program.glue.rendering import rendered
from fuzzfarm.targets.toolkit.program.operations import Interface

FOLDER: Final = "fuzz"
_BINARIES: Final = "bin"
_C_FLAGS: Final = "-g -O1 -fsanitize=address,undefined -fno-omit-frame-pointer -fno-inline -I."
_CRATE: Final = """[package]
name = "{name}"
version = "0.0.0"
edition = "2021"
publish = false

[[bin]]
name = "{name}"
path = "main.rs"

[dependencies]
{dependencies}
# As a workspace of its own, this crate stays out of the project's builds, tests and lints.
[workspace]
"""


@dataclasses.dataclass(frozen=True, slots=True)
class Glue:
    """The user's files of one program, and the entry of the settings that builds and runs it."""

    folder: pathlib.Path
    """The folder `FOLDER`, which has all of the program's files."""
    files: Mapping[pathlib.Path, str]
    """The content of each file. The user fills in the first."""
    entry: Mapping[str, object]
    ignored: Sequence[pathlib.Path]
    """The generated and the built files, which Git must not have."""
    advice: str = ""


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

    def inside(self, folder: pathlib.Path, command: str) -> str:
        """Return a shell command that runs in a folder."""
        if folder == self.project:
            return command
        return f"cd {shlex.quote(self.relative(folder))} && {command}"

    def calls(self, **values: object) -> str:
        """Return the text of the user's file."""
        values |= {"target": self.target, "name": self.name}
        return rendered(f"{self.language}_calls", self.language, self.interface, **values)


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
    request = _Request(target, interface, language, name, here, project)
    glue = _LAYOUTS[language](request)
    calls = next(iter(glue.files))
    return dataclasses.replace(glue, entry={**glue.entry, "glue": request.relative(calls)})


def write(glue: Glue) -> None:
    """Write the files. Raise FarmError, and write none, if one exists."""
    for file in glue.files:
        if os.path.lexists(file):
            raise FarmError(f"{os.path.relpath(file)} already exists: edit it, or remove it")
    try:
        for file, text in glue.files.items():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
        for path in glue.ignored:
            _ignore(glue.folder / ".gitignore", f"/{path.relative_to(glue.folder)}".encode())
    except OSError as error:
        raise FarmError(
            f"{error.filename} cannot be written: {error.strerror}: correct that"
        ) from error


def _ignore(file: pathlib.Path, line: bytes) -> None:
    content = file.read_bytes() if file.exists() else b""
    if line not in content.splitlines():
        if content and not content.endswith(b"\n"):
            content += b"\n"
        file.write_bytes(content + line + b"\n")


def _rust(request: _Request) -> Glue:
    crate = _folder_with(cargo_files.MANIFEST, request.here, "crate", "cargo init --lib")
    manifest = crate / cargo_files.MANIFEST
    if "package" not in content_of(manifest):
        raise FarmError(
            f"{os.path.relpath(manifest)} is only a workspace: run this command in the folder of "
            "the crate with your code"
        )
    dependencies = f'{content_of(manifest)["package"].get("name")} = {{ path = "../.." }}\n'
    if cargo_files.uses_tokio(manifest):
        dependencies += 'tokio = { version = "1", features = ["rt"] }\n'
    folder = crate / FOLDER
    own = folder / request.name
    calls = own / "main.rs"
    files = {
        calls: request.calls(),
        own / cargo_files.MANIFEST: _CRATE.format(name=request.name, dependencies=dependencies),
    }
    entry = {
        "command": [request.relative(folder / _BINARIES / request.name)],
        # Those messages name the program, whose place depends on the user's configuration.
        "build": request.inside(own, "cargo build --message-format=json-render-diagnostics"),
    }
    for_cargo = (own / cargo_files.LOCK, own / cargo_files.CONFIGURATION)
    ignored = [folder / _BINARIES, *layout.generated(calls).values(), *for_cargo]
    advice = ""
    if "lib" not in content_of(manifest) and not (crate / "src/lib.rs").exists():
        advice = "the adapter can call only a library: declare your modules as `pub` in src/lib.rs"
    return Glue(folder, files, entry, ignored, advice)


def _go(request: _Request) -> Glue:
    module = _folder_with("go.mod", request.here, "module", "go mod init")
    folder = module / FOLDER
    calls = folder / request.name / "main.go"
    verb = "test -c" if layout.needs_bubble(request.interface) else "build"
    # The tag hides the glue from `./...`. The stamp of the commit would change each build.
    build = (
        f"go {verb} -tags fuzzfarm -buildvcs=false -o {FOLDER}/{_BINARIES}/{request.name} "
        f"./{FOLDER}/{request.name}"
    )
    entry = {
        "command": [request.relative(folder / _BINARIES / request.name)],
        "build": request.inside(module, build),
    }
    files = {calls: request.calls(go_version=generated.go_version(calls))}
    return Glue(folder, files, entry, [folder / _BINARIES, *layout.generated(calls).values()])


def _c(request: _Request) -> Glue:
    folder = request.here / FOLDER
    calls = folder / f"{request.name}.c"
    program = request.relative(folder / _BINARIES / request.name)
    words = [program, request.relative(calls)]
    if request.interface.has_clock:
        words += ("-pthread", "-ldl")
    binaries = shlex.quote(request.relative(folder / _BINARIES))
    build = f"mkdir -p {binaries} && cc {_C_FLAGS} -o {shlex.join(words)}"
    entry = {"command": [program], "build": build}
    ignored = [folder / _BINARIES, *layout.generated(calls).values()]
    return Glue(folder, {calls: request.calls()}, entry, ignored)


def _javascript(request: _Request) -> Glue:
    folder = request.here / FOLDER
    calls = folder / f"{request.name}.mjs"
    folders = (request.here, *request.here.parents)
    inside = [each for each in folders if each.is_relative_to(request.project)]
    root = next((each for each in inside if (each / "package.json").is_file()), request.here)
    package = _package_in(root / "package.json")
    entry_point = os.path.relpath(root / _entry_point(package), folder)
    build = _node_build(request, root)
    command = ["node"]
    has_tsx = any("tsx" in node_manifests.dependencies(each) for each in inside)
    if has_tsx and (not _build_script(root) or entry_point.endswith("ts")):
        command = _with_tsx(request, root, inside)
    entry: dict[str, object] = {"command": [*command, request.relative(calls)]}
    if build:
        entry["build"] = build
    files = {calls: request.calls(entry_point=entry_point)}
    return Glue(folder, files, entry, [folder / node_manifests.MODULES])


def _node_build(request: _Request, package: pathlib.Path) -> str:
    """Return the command that builds a package after those of its workspace that it uses, or ""."""
    workspace = node_manifests.root_of(package, request.project)
    folders = [package]
    # The script at the top of a workspace builds its members.
    if package != workspace or not _build_script(package):
        folders = [*_in_build_order(package, workspace, {package})]
    commands = [
        request.inside(folder, f"{node_manifests.manager_of(workspace)} run {script}")
        for folder in folders
        if (script := _build_script(folder))
    ]
    return " && ".join(f"({each})" if len(commands) > 1 else each for each in commands)


def _in_build_order(
    package: pathlib.Path, workspace: pathlib.Path, seen: set[pathlib.Path]
) -> Iterator[pathlib.Path]:
    """Yield the folders of the workspace's packages that a package can use, and then its own."""
    links = node_manifests.packages_in(package / node_manifests.MODULES)
    links += (
        workspace / node_manifests.MODULES / name for name in node_manifests.dependencies(package)
    )
    for folder in (link.resolve() for link in links):
        is_member = folder.is_relative_to(workspace) and node_manifests.MODULES not in folder.parts
        if is_member and folder not in seen:
            seen.add(folder)
            yield from _in_build_order(folder, workspace, seen)
    yield package


def _build_script(package: pathlib.Path) -> str:
    scripts = _package_in(package / node_manifests.MANIFEST).get("scripts") or {}
    return next((name for name in ("build", "compile") if name in scripts), "")


def _with_tsx(
    request: _Request, package: pathlib.Path, folders: Sequence[pathlib.Path]
) -> list[str]:
    """Return the command for Node.js with tsx, which may be installed in one of some folders."""
    command = ["node", "--import", "tsx"]
    # Both Node.js and tsx would look for their files in the folder of the settings.
    places = (folder / node_manifests.MODULES / "tsx" for folder in folders)
    tsx = next(filter(pathlib.Path.exists, places), package / node_manifests.MODULES / "tsx")
    if tsx.parent.parent != request.project:
        command = ["node", f"--import=./{request.relative(tsx / 'dist/loader.mjs')}"]
    if package != request.project and (package / "tsconfig.json").is_file():
        return ["env", f"TSX_TSCONFIG_PATH={request.relative(package / 'tsconfig.json')}", *command]
    return command


def _package_in(file: pathlib.Path) -> dict[str, Any]:
    if not file.is_file():
        return {}
    try:
        return dict(json.loads(file.read_bytes()))
    except (OSError, ValueError, TypeError) as error:
        raise FarmError(f"{os.path.relpath(file)} cannot be read: {error}: correct it") from error


def _entry_point(package: Mapping[str, Any]) -> str:
    """Return the file that an import of a package loads."""
    found = package.get("exports")
    while isinstance(found, dict):
        found = next((found[key] for key in (".", "node", "import", "default") if key in found), "")
    if found and isinstance(found, str):
        return found
    return str(package.get("main") or "index.js")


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
