"""Writes the overlay that adds the files in `hooks/` to Go's `testing` and `internal/fuzz`.

`go test -overlay` reads the changed copies in place of the originals, so neither Go's files nor the
user's are modified.
"""

from __future__ import annotations

import json
import pathlib
from typing import Final

from fuzzfarm.harness.support.home import write_atomic

_HOOKS: Final = pathlib.Path(__file__).with_name("hooks")
_EDITS: Final = {
    "testing/fuzz.go": (
        ("f.inFuzzFn = true, true", "{}; farmBegin()"),
        ("f.inFuzzFn = false, false", "{}; farmEnd(t)"),
    ),
    "testing/testing.go": (("func (c *common) Fail() {", "{} farmFail(c);"),),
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
        ("type fuzzArgs struct {", "{} FarmNeeds map[int]byte"),
        ("10*time.Second", "farmDeadline({})"),
        ("canMinimize = false", "{}; resp.Err = farmDied(resp.Err)"),
        ("setWorkerComm(cmd, ", "farmStartWorker(cmd); {}"),
        (
            "args fuzzArgs) (resp fuzzResponse) {",
            "{} farmBeginBatch(args); defer farmEndBatch(args, &resp);",
        ),
        ("w.client.fuzz(ctx, input.entry, args)", "w.farmFuzz(ctx, input.entry, args)"),
        ("canMinimize:   canMinimize,\n\t\t\t}", "{}; w.farmCheck(&result)"),
    ),
}
"""For each file, a text that must occur once, and its replacement. Line numbers stay the same."""


def write(goroot: pathlib.Path, folder: pathlib.Path) -> pathlib.Path | None:
    """Write the overlay for a Go installation into `folder`, and return the path of its JSON file.

    Return None if the sources of this version of Go are not as expected.
    """
    source = goroot / "src"
    has_exit_hooks = (source / "internal/runtime/exithook").is_dir()
    added = {
        "testing/fuzzfarm.go": "testing.go",
        "testing/fuzzfarm_exit.go": "exit_hook.go" if has_exit_hooks else "no_exit_hook.go",
        "internal/fuzz/fuzzfarm.go": "fuzz.go",
        **{f"internal/fuzz/fuzzfarm_{it}": it for it in ("batch.go", "counters.go", "trim.go")},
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
