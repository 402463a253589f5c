"""The calls with which a coordinator examines a node and sends it a project. Each is short."""

from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import sys
import threading
import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from fuzzfarm.harness.distributed.messages import NodeError, decode, encode
from fuzzfarm.harness.distributed.project import abilities, environments, preparation
from fuzzfarm.harness.distributed.project.cache import Cache
from fuzzfarm.harness.distributed.project.machine import this_machine
from fuzzfarm.harness.distributed.project.workspace import READY, folder_of
from fuzzfarm.harness.support import early_start
from fuzzfarm.harness.support.home import write_atomic
from fuzzfarm.targets.support.errors import FarmError
from fuzzfarm.targets.support.processes import python_children
from fuzzfarm.targets.support.removal import remove_tree

WAIT_S: Final = 1.0
"""The time for which one call waits for a preparation."""
UNUSED_S: Final = 3600.0
"""The age at which a workspace is removed if no run has started in it."""
_Folder = str | os.PathLike[str]
_PROGRAM: Final = f"""\
import sys
if (root := sys.argv.pop(1)) not in sys.path:
    sys.path.insert(0, root)
from {preparation.__name__} import main
main()
"""
_preparing: dict[pathlib.Path, threading.Thread] = {}
"""For each workspace, the thread that waits for the process that makes it."""


def _describe(_message: bytes, _folder: _Folder) -> bytes:
    return encode(dataclasses.asdict(this_machine()))


def _examine(message: bytes, _folder: _Folder) -> bytes:
    header, _ = decode(message)
    try:
        python = environments.named_python(header["python"]) if header["python"] else None
        return encode(abilities.answer_in(python, header["question"], pathlib.Path("/")))
    except FarmError as error:
        raise NodeError(str(error)) from error


def _lacking(message: bytes, _folder: _Folder) -> bytes:
    return encode({"digests": Cache().lacking(decode(message)[0]["digests"])})


def _store(message: bytes, _folder: _Folder) -> bytes:
    cache = Cache()
    for piece in decode(message)[1]:
        cache.store(piece)
    return encode({})


def _prepare(message: bytes, folder: _Folder) -> bytes:
    """Start to make a workspace, or renew the lease. The reply is empty until it is made."""
    header, _ = decode(message)
    workspace = folder_of(folder, header["workspace"])
    if not workspace.exists():
        _start(workspace, header)
    os.utime(workspace / preparation.TASK)
    if waiter := _preparing.get(workspace):
        waiter.join(WAIT_S)
        if waiter.is_alive():
            return encode({})
        _preparing.pop(workspace, None)
    result = _result(workspace)
    if "error" in result:
        remove_tree(workspace)
        raise NodeError(result["error"])
    return encode(result["answer"])


def _assign(message: bytes, folder: _Folder) -> bytes:
    """Complete a workspace with the facts about its jobs."""
    header, _ = decode(message)
    workspace = folder_of(folder, header["workspace"])
    write_atomic(workspace / preparation.ASSIGNMENT, json.dumps(header["jobs"]).encode(), False)
    write_atomic(workspace / READY, json.dumps(_result(workspace)["workspace"]).encode(), False)
    return encode({})


def _start(workspace: pathlib.Path, task: Mapping[str, Any]) -> None:
    workspace.mkdir(0o700, parents=True)
    _sweep(workspace.parent)
    (workspace / preparation.TASK).write_text(json.dumps(task), encoding="utf-8")
    with (workspace / preparation.LOG).open("wb") as log:
        child = python_children.start(
            [sys.executable, "-P", "-c", _PROGRAM, early_start.ROOT, str(workspace)],
            cwd="/",
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    _preparing[workspace] = threading.Thread(target=_reap, args=(child,), daemon=True)
    _preparing[workspace].start()


def _reap(child: python_children.Child) -> None:
    """Wait for a preparation, and end any process that its installers left."""
    with contextlib.suppress(ChildProcessError, ProcessLookupError):
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)  # this keeps the group's ID in use
        os.killpg(child.pid, signal.SIGKILL)
    child.wait()


def _result(workspace: pathlib.Path) -> dict[str, Any]:
    with contextlib.suppress(OSError, ValueError):
        return dict(json.loads((workspace / preparation.RESULT).read_bytes()))
    last = "it was stopped"
    with contextlib.suppress(OSError, IndexError):
        last = (workspace / preparation.LOG).read_text("utf-8", "replace").splitlines()[-1]
    return {"error": f"the preparation of the project ended early: {last}"}


def _sweep(folder: pathlib.Path) -> None:
    """Remove the workspaces of coordinators that ended between their delivery and their run."""
    for task in folder.glob(f"*/{preparation.TASK}"):
        with contextlib.suppress(OSError):
            is_old = time.time() - task.stat().st_mtime > UNUSED_S
            if is_old and not any(task.parent.glob("home/runs/*")):
                remove_tree(task.parent)


HANDLERS: Final[Mapping[str, Callable[[bytes, _Folder], bytes]]] = {
    "describe": _describe,
    "examine": _examine,
    "lacking": _lacking,
    "store": _store,
    "prepare": _prepare,
    "assign": _assign,
}
