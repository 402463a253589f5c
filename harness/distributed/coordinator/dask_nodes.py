"""The nodes of a dask cluster. One thread runs the client and all calls."""

from __future__ import annotations

import asyncio
import contextlib
import threading
import uuid
from collections.abc import Sequence
from concurrent.futures import Future
from typing import Any, Final

from distributed import Client, Security

from fuzzfarm.harness.distributed.coordinator.nodes import (
    ClusterMember,
    NoReplyError,
    SchedulerLostError,
)
from fuzzfarm.harness.distributed.messages import NodeError, decode
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.output_streams import printable

CONNECT_S: Final = deadlines.scaled(5.0)
LIST_S: Final = 1.0
"""The interval between two requests for the list of nodes, which also test the scheduler."""
SILENCE_S: Final = deadlines.scaled(15.0)
"""The time without an answer after which the scheduler counts as lost."""
CLOSE_S: Final = deadlines.scaled(1.0)
MAX_TEXT: Final = 1000
"""The most characters of a node's error message that are shown."""
_MANAGER: Final = "cluster-manager-info"
"""The key in the scheduler's metadata under which a cluster manager describes itself."""

# A pickled function would need the same Python version on both sides, and a reference to one of
# fuzzfarm's functions would need fuzzfarm on the scheduler. Source code for `eval` needs neither.
_EXPRESSION: Final = b"exec(program, scope) or scope['run'](handler, message)"
_PROGRAM: Final = b"""
def run(handler, message):
    import json, os, distributed
    try:
        worker = distributed.get_worker()
        distributed.secede()  # frees the thread, so that other runs on this node need not wait
        from fuzzfarm.harness.distributed.node.entry import call
        folder = os.path.join(worker.local_directory, "fuzzfarm")
        os.makedirs(folder, 0o700, exist_ok=True)
        task = worker.state.tasks[worker.get_current_task()]
        cores, is_cancelled = worker.state.nthreads, lambda: task.state == "cancelled"
        return call(handler, message, folder=folder, cores=cores, is_cancelled=is_cancelled)
    except BaseException as error:
        text = f"{type(error).__name__}: {error}"
        if isinstance(error, ImportError):
            fix = "install it there from the same source as here, with its extra `distributed`"
            text = f"fuzzfarm is missing or too old ({error}): {fix}"
        return json.dumps({"header": {"error": text}, "sizes": []}).encode() + b"\\n"
"""


class _Client(Client):
    """A client that ignores the pickles which dask passes on from nodes."""

    def _handle_task_erred(self, key: Any = None, *_pickles: Any, **_named: Any) -> None:
        # dask has no type annotations for this call.
        super()._handle_task_erred(key, "the task failed", None)  # type: ignore[no-untyped-call]

    def subscribe_topic(self, topic: str, handler: Any) -> None:
        """Subscribe to nothing. By default, nodes could print here and send pickled warnings."""


class DaskNodes:
    """The implementation of `Nodes` for a real cluster. Call `open` first, and `close` last."""

    def __init__(self) -> None:
        self._loop = asyncio.new_event_loop()
        self._loop.set_exception_handler(lambda _loop, _context: None)
        self._thread = threading.Thread(target=self._loop.run_forever, name="dask", daemon=True)
        self._thread.start()
        self._client: Any = None
        self._members: Sequence[ClusterMember] = ()
        self.is_managed = False
        """Whether a cluster manager, such as dask-jobqueue, starts the nodes."""
        self._demand: Any = None
        self._loss = ""
        self._calls: dict[asyncio.Task[Any], str] = {}
        """The calls in flight, with the addresses of their nodes."""
        self._watcher: asyncio.Task[None] | None = None
        self._lock = threading.Lock()
        self._is_closed = False

    def open(self, address: str, security: Security) -> None:
        """Connect to the scheduler. Raise dask's own error if that fails."""
        opening = asyncio.run_coroutine_threadsafe(self._open(address, security), self._loop)
        opening.result(CONNECT_S + 1)

    def members(self) -> Sequence[ClusterMember]:
        """Return the latest list of nodes. Raise SchedulerLostError if the scheduler is gone."""
        if self._loss:
            raise SchedulerLostError(self._loss)
        return self._members

    def submit(self, address: str, handler: str, message: bytes, timeout_s: float) -> Future[bytes]:
        """Start a call on one node. The future has its reply or a NodeError after `timeout_s`."""
        with self._lock:
            if not self._is_closed:
                call = self._call(address, handler, message, timeout_s)
                return asyncio.run_coroutine_threadsafe(call, self._loop)
        failed: Future[bytes] = Future()
        failed.set_exception(NoReplyError("the connection to the scheduler was closed"))
        return failed

    def close(self) -> None:
        """End all calls and the connection, without waiting long for a frozen scheduler."""
        with self._lock:
            self._is_closed = True
        with contextlib.suppress(Exception):  # the run has its result, whatever dask raises here
            asyncio.run_coroutine_threadsafe(self._close(), self._loop).result(2 * CLOSE_S)
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(CLOSE_S)
        if not self._thread.is_alive():
            self._loop.close()

    async def _open(self, address: str, security: Security) -> None:
        # dask has no type annotations for this call.
        self._client = _Client(  # type: ignore[no-untyped-call]
            address,
            security=security,
            timeout=CONNECT_S,
            asynchronous=True,
            set_as_default=False,
            name="fuzzfarm",
            deserializers=["msgpack"],  # dask's own format for bytes contains a pickle
        )
        await self._client
        # An adaptive cluster starts a node only for a waiting task, and stops it when none is left.
        # No node has this resource, so the task waits for as long as the connection lasts.
        key = f"fuzzfarm-demand-{uuid.uuid4().hex}"
        self._demand = self._client.submit(int, key=key, resources={"fuzzfarm-demand": 1})
        manager = await self._client.scheduler.get_metadata(keys=[_MANAGER], default=None)
        self.is_managed = bool(manager)
        await self._list()
        self._watcher = asyncio.create_task(self._watch(address))

    async def _close(self) -> None:
        for task in (*self._calls, *filter(None, [self._watcher])):
            task.cancel()
        try:
            if self._client is not None:
                await asyncio.wait_for(self._client.close(), CLOSE_S)
        finally:
            if self._client is not None:
                self._client.status = "closed"  # or dask would try again at exit
            for task in asyncio.all_tasks() - {asyncio.current_task()}:
                task.cancel()
            await asyncio.sleep(0)

    async def _list(self) -> None:
        """Update the members. The scheduler's long description is only read after a change."""
        cores = await self._client.scheduler.ncores()
        if cores.keys() == {member.address for member in self._members}:
            return
        workers = (await self._client.scheduler.identity())["workers"]
        self._members = tuple(
            ClusterMember(address, _name(address, worker["name"]), max(1, int(worker["nthreads"])))
            for address, worker in sorted(workers.items())
        )
        for task, address in self._calls.items():
            if address not in workers:  # dask would keep the task until the node comes back
                task.cancel()

    async def _watch(self, address: str) -> None:
        """Keep the list of members current, until the scheduler is lost."""
        stream = self._client.scheduler_comm
        cause = "closed the connection"
        try:
            # After a reconnection, the scheduler has forgotten the calls in flight.
            while self._client.scheduler_comm is stream:
                listing = asyncio.ensure_future(self._list())
                # Counting short waits keeps a pause of this process from looking like silence.
                for _ in range(round(SILENCE_S / LIST_S)):
                    await asyncio.sleep(LIST_S)
                    if listing.done() or self._client.scheduler_comm is not stream:
                        break
                else:
                    cause = f"did not answer for {SILENCE_S:g} s"
                    break
                if listing.done():
                    listing.result()
        except Exception:  # dask raises many kinds of errors for a broken connection
            cause = "closed the connection"
        self._loss = f"the scheduler at {address} {cause}"
        for task in self._calls:
            task.cancel()

    async def _call(self, address: str, handler: str, message: bytes, timeout_s: float) -> bytes:
        task = asyncio.ensure_future(self._run(address, handler, message))
        self._calls[task] = address
        try:
            await asyncio.wait([task], timeout=timeout_s)
            is_late = not task.done()
        finally:
            del self._calls[task]
            task.cancel()
        if not is_late and task.cancelled():
            raise NoReplyError(self._loss or "it left the cluster")
        if is_late or task.exception() is not None:
            await self._await_scheduler()
            late = f"it did not answer within {timeout_s:.0f} s"
            raise NoReplyError(self._loss or (late if is_late else "dask could not run its task"))
        header, parts = decode(task.result())
        if "error" in header or len(parts) != 1:
            raise NodeError(_shown(header.get("error", "it sent a malformed message")))
        return parts[0]

    async def _await_scheduler(self) -> None:
        """Wait until the scheduler answers or counts as lost, so that no node gets its blame."""
        while not self._loss:
            with contextlib.suppress(Exception):  # `_watch` decides whether it is lost
                await asyncio.wait_for(self._client.scheduler.ncores(workers=[]), SILENCE_S / 3)
                return
            await asyncio.sleep(LIST_S)

    async def _run(self, address: str, handler: str, message: bytes) -> object:
        """Run one task on a node, and return its result."""
        if self._loss or all(member.address != address for member in self._members):
            raise asyncio.CancelledError
        names = {"program": _PROGRAM, "scope": {}, "handler": handler, "message": message}
        key = f"fuzzfarm-{uuid.uuid4().hex}"
        future = self._client.submit(eval, _EXPRESSION, names, key=key, workers=[address])
        try:
            await future._state.wait()
            # `Client.gather` joins requests, so one frozen node would hold up the others' replies.
            return (await self._client.scheduler.gather(keys=[key]))["data"][key]
        finally:
            future.release()


def _name(address: str, name: object) -> str:
    """Return the name of a node for the user. Deployment tools often just number their workers."""
    return _shown(name if isinstance(name, str) and name and not name.isdigit() else address)


def _shown(text: object) -> str:
    """Return a node's text as one printable line of limited length."""
    return printable(" ".join(str(text)[:MAX_TEXT].split()))
