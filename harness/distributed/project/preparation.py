"""The process that makes a workspace on a node. Its argument is the workspace's folder.

It leads a process group, and kills that group once the coordinator has stopped asking for the
result. A cancelled dask task would otherwise leave the installers running.
"""

from __future__ import annotations

import json
import os
import pathlib
import shutil
import signal
import sys
import threading
import time
from typing import Any, Final

from fuzzfarm.harness.distributed.messages import NodeError
from fuzzfarm.harness.distributed.project import abilities, environments
from fuzzfarm.harness.distributed.project.cache import Cache
from fuzzfarm.harness.distributed.project.manifest import Manifest
from fuzzfarm.harness.distributed.project.workspace import mirrored
from fuzzfarm.harness.jobs.environments import essence
from fuzzfarm.harness.planning import assignment
from fuzzfarm.harness.support.home import open_home, write_atomic
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError, one_line
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.support.user_code import MIRROR

TASK: Final = "task.json"
"""The file with the manifest's pieces and the question. Touching it renews the lease."""
RESULT: Final = "result.json"
LOG: Final = "preparation.log"
ASSIGNMENT: Final = "assignment.json"
LEASE_S: Final = deadlines.scaled(10.0)


def main() -> None:
    """Make the workspace, and write the result or the error."""
    workspace = pathlib.Path(sys.argv[1])
    threading.Thread(target=_watch_lease, args=(workspace,), daemon=True).start()
    try:
        result = _prepare(workspace)
    except FarmError as error:
        log = (workspace / LOG).read_text("utf-8", "replace").strip()
        cause, _, _ = str(error).partition(f": {environments.FIX}")
        detail = f"{cause}: {_cause(log)}: {environments.FIX}" if cause != str(error) else cause
        result = {"error": detail.replace(str(workspace / "files"), "")}
    except (NodeError, OSError) as error:
        result = {"error": f"cannot make its copy of the project: {one_line(error)}"}
    write_atomic(workspace / RESULT, json.dumps(result).encode(), durable=False)


def unpack(manifest: Manifest, workspace: pathlib.Path, cache: Cache) -> None:
    """Write the files and links of a manifest."""
    for name, (mode, digests) in manifest.files.items():
        path = mirrored(workspace, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(cache.joined(digests))
        path.chmod(mode & 0o777 | 0o400)
    # Links come last, so that no file is written through one.
    for name, destination in manifest.links.items():
        path = mirrored(workspace, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        if not os.path.lexists(path):
            path.symlink_to(os.path.relpath(mirrored(workspace, destination), path.parent))
    for name in (manifest.root, manifest.cwd, *manifest.folders):
        mirrored(workspace, name).resolve().mkdir(parents=True, exist_ok=True)
    # This marks the project's root, from which the paths in job names start.
    (mirrored(workspace, manifest.root) / ".git").mkdir(exist_ok=True)


def _prepare(workspace: pathlib.Path) -> dict[str, Any]:
    task = json.loads((workspace / TASK).read_bytes())
    cache = Cache()
    manifest = Manifest.from_bytes(cache.joined(task["manifest"]))
    unpack(manifest, workspace, cache)
    cache.trim()
    home = open_home(workspace / "home")
    for build in (mirrored(workspace, name) for name in manifest.builds):
        shutil.copytree(build, home.instrumented / build.name)
    for record in manifest.build_records:
        (home.instrumented / f"{record['package']}.json").write_text(json.dumps(record), "utf-8")
    python = environments.provide(manifest, workspace)
    for link in (mirrored(workspace, name) for name in manifest.environments):
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(pathlib.Path(python or sys.executable).parent.parent)
    variables = {MIRROR: str(workspace / "files"), assignment.VARIABLE: str(workspace / ASSIGNMENT)}
    searched = {"LD_LIBRARY_PATH": manifest.libraries, "PYTHONPATH": manifest.import_folders}
    for variable, names in searched.items():
        if folders := [str(mirrored(workspace, name)) for name in names]:
            variables[variable] = os.pathsep.join(filter(None, (*folders, os.getenv(variable))))
    cwd = mirrored(workspace, manifest.cwd)
    return {
        "workspace": {"cwd": str(cwd), "python": python, "environment": variables},
        "answer": abilities.answer_in(python, task["question"], cwd),
    }


def _cause(log: str) -> str:
    """Return the last error in the installers' output, as one line."""
    lines = log.splitlines()
    starts = [at for at, line in enumerate(lines) if line.lstrip().startswith(("error:", "×"))]
    return essence("\n".join(lines[starts[-1] :] if starts else lines[-5:]))


def _watch_lease(workspace: pathlib.Path) -> None:
    renewed_s = time.monotonic()
    seen = 0
    while time.monotonic() - renewed_s < LEASE_S:
        try:
            stamp = (workspace / TASK).stat().st_mtime_ns
        except OSError:
            break
        if stamp != seen:
            renewed_s = time.monotonic()
            seen = stamp
        time.sleep(0.2)
    remove_tree(workspace)
    os.killpg(0, signal.SIGKILL)


if __name__ == "__main__":
    main()
