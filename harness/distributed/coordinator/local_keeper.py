"""The process that owns a local cluster. Its argument is the number of nodes.

It forks a scheduler and the nodes, and prints their address and credentials as a line of JSON. When
its stdin closes, it kills all of its descendants and removes their temporary folder. The
credentials stay in memory, where neither other users nor the code under test can read them.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import pathlib
import signal
import sys
import tempfile
from collections.abc import Callable, Coroutine
from typing import Any, Final

from fuzzfarm.harness.workers import limits
from fuzzfarm.targets.support import farm_packages, temporary_folders
from fuzzfarm.targets.support.errors import one_line
from fuzzfarm.targets.support.platform import guardian

_CONFIGURATION: Final = {
    # By default, dask samples itself many times a second, which would take time from the fuzzers.
    "distributed.admin.tick.interval": "1s",
    "distributed.admin.system-monitor.interval": "5s",
    "distributed.worker.profile.enabled": False,
    "distributed.scheduler.work-stealing": False,
    "distributed.scheduler.active-memory-manager.start": False,
    "distributed.scheduler.http.routes": [],
    "distributed.worker.http.routes": [],
    # The user's own settings for these are meant for another cluster.
    "distributed.scheduler.preload": [],
    "distributed.worker.preload": [],
    "distributed.scheduler.contact-address": None,
    "distributed.scheduler.idle-timeout": None,
}
_LISTENING: Final[dict[str, Any]] = {
    "host": "127.0.0.1",
    "protocol": "tls",
    "dashboard_address": "127.0.0.1:0",
}


def main(nodes_per_process: int = 1) -> None:
    """Run the cluster until stdin closes."""
    farm_packages.prefer_own_libraries()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    guardian.adopt_orphans()
    try:
        folder = temporary_folders.own_folder("fuzzfarm-nodes-")
        # Killed processes cannot remove their own temporary folders.
        (folder / "t").mkdir()  # the name is short, because the paths of sockets are limited
        os.environ["TMPDIR"] = tempfile.tempdir = str(folder / "t")
        _start(int(sys.argv[-1]), nodes_per_process, folder)
        sys.stdin.buffer.read()
    except Exception as error:  # the coordinator shows the cause, as this process has no stderr
        _print({"error": f"{type(error).__name__}: {one_line(error)}"})
    finally:
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        guardian.end_descendants()


def _start(count: int, nodes_per_process: int, folder: pathlib.Path) -> None:
    import dask.config
    from distributed import Scheduler, Security, Worker

    dask.config.set(_CONFIGURATION)
    # dask has no type annotations for this call.
    security = Security.temporary()  # type: ignore[no-untyped-call]
    fields = ("require_encryption", "tls_ca_file", "tls_client_cert", "tls_client_key")
    credentials = {name: getattr(security, name) for name in fields}
    reader, writer = os.pipe()

    async def schedule() -> None:
        scheduler = Scheduler(port=0, dashboard=False, security=security, **_LISTENING)
        scheduler.http_server.stop()  # dask has no option that turns it off
        await scheduler
        os.write(writer, scheduler.address.encode())
        while len(scheduler.workers) < count:
            await asyncio.sleep(0.02)
        _print({"address": scheduler.address, "security": credentials})
        # dask has no type annotations for this call.
        await scheduler.finished()  # type: ignore[no-untyped-call]

    _fork(schedule)
    os.close(writer)
    address = os.read(reader, 1024).decode()

    async def work(name: str) -> None:
        options: dict[str, Any] = {"local_directory": str(folder), "security": security}
        worker = await Worker(
            address, name=name, nthreads=1, memory_limit=0, **options, **_LISTENING
        )
        worker.http_server.stop()
        await worker.finished()

    async def work_as(*names: str) -> None:
        await asyncio.gather(*map(work, names))

    names = [f"local-{number + 1}" for number in range(count if address else 0)]
    for start in range(0, len(names), nodes_per_process):
        _fork(work_as, *names[start : start + nodes_per_process])


def _fork(serve: Callable[..., Coroutine[Any, Any, None]], *arguments: str) -> None:
    """Run a server in a child process, which dies with this one."""
    if os.fork():
        return
    try:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        limits.die_with_parent()
        asyncio.run(serve(*arguments))
    except Exception as error:  # the coordinator shows the cause
        _print({"error": f"{type(error).__name__}: {one_line(error)}"})
    finally:
        os._exit(0)


def _print(record: dict[str, Any]) -> None:
    with contextlib.suppress(OSError):  # the coordinator may be gone
        os.write(1, f"{json.dumps(record)}\n".encode())


if __name__ == "__main__":
    main()
