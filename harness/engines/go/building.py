"""Builds the test binary of a Go package, with fuzzfarm's hooks if this Go accepts them."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import os
import pathlib
import sys
import time
from typing import Any, Final

from fuzzfarm.harness.engines.go import overlay
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.frontends.gofuzz import source
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings
from fuzzfarm.targets.support.user_code import corpus_name, portable
from fuzzfarm.targets.toolkit.binaries import builds

NO_HOOKS: Final = "FUZZ_GO_NO_HOOKS"
"""The environment variable that selects Go's unchanged fuzzer."""
KEPT_S: Final = 24 * 3600.0
"""The time for which an earlier binary is kept, because another run may still use it."""
_INSTALL: Final = "install Go 1.18 or later, or add its bin folder to PATH"

_latest: dict[tuple[pathlib.Path, pathlib.Path], tuple[set[str], dict[str, Any]]] = {}
"""The latest build of each package in each state directory, and the selections that received it."""


def prepare(selected: Selected, home: pathlib.Path) -> Selected:
    """Return the selection with the settings `binary`, `digest` and `has_hooks`.

    The functions of one package share a build. A function that is prepared a second time starts a
    new one, because its code may have changed.
    """
    described = selected.subject.described
    if described is None:
        return selected
    key = (pathlib.Path(GoSettings.of(described.settings).folder), home.absolute())
    if key not in _latest or selected.name in _latest[key][0]:
        _latest[key] = (set(), _build(*key))
    receivers, built = _latest[key]
    receivers.add(selected.name)
    return selected.with_settings(**built)


def for_coverage(package: pathlib.Path, home: pathlib.Path, module: str) -> dict[str, Any]:
    """Build a test binary that counts the statements of a module, and return its settings."""
    flags = ("-cover", "-covermode=atomic", f"-coverpkg={module}/...")
    return _build(package, home.absolute(), flags, "coverage")


def _build(
    package: pathlib.Path,
    home: pathlib.Path,
    flags: tuple[str, ...] = ("-fuzz=.",),
    subfolder: str = "",
) -> dict[str, Any]:
    name = f"the Go package {portable(package)}"
    folder = home / builds.FOLDER / "go" / corpus_name(package.name, str(package))
    output = folder / subfolder / "latest"
    command = ["go", "test", "-c", *flags, "-vet=off", "-o", str(output)]
    plain = builds.Build(name, [*command, "."], package, install=_INSTALL)
    hooked = None if os.environ.get(NO_HOOKS) else _with_hooks(plain, home)
    if hooked is not None:
        try:
            builds.run(hooked, home)
        except builds.BuildError:
            hooked = None  # if the user's code is at fault, the plain build reports that
    if hooked is None:
        builds.run(plain, home)
        if not os.environ.get(NO_HOOKS) and not subfolder:
            print(
                f"{name}: fuzzfarm's hooks do not fit this version of Go, so the fuzzer is "
                "restarted after each failure",
                file=sys.stderr,
            )
    if not output.is_file():
        raise builds.BuildError(f"{name} has no tests in this build: {source.TAGS_ADVICE}")
    return {**_stored(output), "has_hooks": hooked is not None}


def _with_hooks(plain: builds.Build, home: pathlib.Path) -> builds.Build | None:
    """Return the build with the overlay, or None if the overlay does not fit this Go."""
    query = dataclasses.replace(
        plain, command=["go", "env", "GOROOT", "GOMODCACHE"], has_result=True
    )
    goroot, modules = map(pathlib.Path, builds.run(query, home).split("\n")[:2])
    folder = home / builds.FOLDER / "go" / corpus_name("hooks", str(goroot))
    command, variables = list(plain.command), {}
    if modules.is_absolute() and goroot.is_relative_to(modules):
        # Go rejects overlays in the module cache, which holds the toolchains that go.mod asks for.
        link = folder / "goroot"
        folder.mkdir(parents=True, exist_ok=True)
        with contextlib.suppress(FileExistsError):
            link.symlink_to(goroot)
        goroot, command[0] = link, str(link / "bin/go")
        variables = {"GOROOT": str(link), "GOTOOLCHAIN": "local"}
    file = overlay.write(goroot, folder)
    if file is None:
        return None
    command.insert(-1, f"-overlay={file}")
    return dataclasses.replace(plain, command=command, variables=variables)


def _stored(output: pathlib.Path) -> dict[str, str]:
    """Copy a binary to a path that no later build changes, and return its settings."""
    data = output.read_bytes()
    digest = hashlib.sha256(data).hexdigest()[:12]
    binary = output.with_name(f"{digest}.test")
    if not binary.exists():
        write_atomic(binary, data)
    binary.chmod(0o755)
    binary.touch()
    for old in output.parent.glob("*.test"):
        with contextlib.suppress(OSError):  # another run has removed it
            if time.time() - old.stat().st_mtime > KEPT_S:
                old.unlink()
    return {"binary": str(binary), "digest": digest}
