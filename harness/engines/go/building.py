"""Builds the test binary of a Go package, with fuzzfarm's hooks if this Go accepts them."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import json
import os
import pathlib
import sys
import time
from typing import Any, Final

from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.discovery.selection import Selected
from fuzzfarm.targets.frontends.gofuzz import source
from fuzzfarm.targets.frontends.gofuzz.settings import GoSettings
from fuzzfarm.targets.support.user_code import corpus_name, portable
from fuzzfarm.targets.toolkit.binaries import builds

_HOOKS: Final = pathlib.Path(__file__).with_name("hooks")
_FUZZ_HOOKS: Final = ("batch.go", "counters.go", "trim.go", "turns.go")
_EDITS: Final = {
    "testing/fuzz.go": (
        ("f.inFuzzFn = true, true", "{}; farmBegin()"),
        ("f.inFuzzFn = false, false", "{}; farmEnd(t)"),
    ),
    "testing/testing.go": (
        ("func (c *common) Fail() {", "{} farmFail(c);"),
        ("func (c *common) SkipNow() {", "{} farmSkip(c);"),
    ),
    "internal/fuzz/fuzz.go": (
        ("c.updateStats(result)", "{}; c.farmResult(&result)"),
        ("var inputC chan fuzzInput", "c.farmPrint(false); {}"),
        ("warmup:  c.warmupRun()", "{} || farmIsDeferred(entry)"),
        ("defer c.logStats()", "{}; defer c.farmPrint(true)"),
        ("type fuzzResult struct {", "{} farmKey string; farmWasAnnounced, farmIsFalse bool"),
    ),
    "internal/fuzz/coverage.go": (
        ("func SnapshotCoverage() {", "{} farmSnapshot(); return;"),
        ("snapshot []byte) int {", "{} return farmNewBits(base, snapshot);"),
    ),
    "internal/fuzz/worker.go": (
        ("type fuzzResponse struct {", "{} FarmHasAll bool"),
        ("type fuzzArgs struct {", "{} FarmNeeds map[int]byte; FarmIsFed bool"),
        ("10*time.Second", "farmDeadline({})"),
        ("canMinimize = false", "{}; resp.Err = farmDied(resp.Err)"),
        ("setWorkerComm(cmd, ", "farmStartWorker(cmd); {}"),
        (
            "args fuzzArgs) (resp fuzzResponse) {",
            "{} farmBeginBatch(args); defer ws.farmEndBatch(args, &resp);",
        ),
        ("w.client.fuzz(ctx, input.entry, args)", "w.farmFuzz(ctx, input.entry, args)"),
        ("canMinimize:   canMinimize,\n\t\t\t}", "{}; w.farmCheck(&result)"),
    ),
}
"""For each file, a text that must occur once, and its replacement. Line numbers stay the same."""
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
    file = write_overlay(goroot, folder)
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


# `go test -overlay` reads the changed copies in place of the originals, so neither Go's files nor
# the user's are modified.
def write_overlay(goroot: pathlib.Path, folder: pathlib.Path) -> pathlib.Path | None:
    """Write the overlay for a Go installation into `folder`, and return the path of its JSON file.

    Return None if the sources of this version of Go are not as expected.
    """
    source = goroot / "src"
    has_exit_hooks = (source / "internal/runtime/exithook").is_dir()
    added = {
        "testing/fuzzfarm.go": "testing.go",
        "testing/fuzzfarm_exit.go": "exit_hook.go" if has_exit_hooks else "no_exit_hook.go",
        "internal/fuzz/fuzzfarm.go": "fuzz.go",
        **{f"internal/fuzz/fuzzfarm_{it}": it for it in _FUZZ_HOOKS},
    }
    texts = {name: (_HOOKS / file).read_text(encoding="utf-8") for name, file in added.items()}
    for name, edits in _EDITS.items():
        try:
            texts[name] = (source / name).read_text(encoding="utf-8")
        except OSError:
            return None
        for old, new in edits:
            if texts[name].count(old) != 1:
                return None
            texts[name] = texts[name].replace(old, new.format(old))
    folder.mkdir(parents=True, exist_ok=True)
    # Without the suffix `.go`, no tool takes the copies for a package of the user's module.
    copies = {name: folder / f"{name.replace('/', '-')}.txt" for name in texts}
    for name, copy in copies.items():
        write_atomic(copy, texts[name].encode())
    replace = {str(source / name): str(copy) for name, copy in copies.items()}
    write_atomic(folder / "overlay.json", json.dumps({"Replace": replace}).encode())
    return folder / "overlay.json"
