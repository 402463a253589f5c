"""The process of a session. It enforces the lease, and cleans up whatever happens to dask.

Its arguments are a socket to the dask worker, that worker's process ID and folder, the name of the
workspace, the number of cores, and `isolation.Guarded` as JSON.
"""

from __future__ import annotations

import contextlib
import json
import os
import queue
import socket
import sys
import threading
import time
from typing import Final

from fuzzfarm.harness.distributed.messages import decode_order, encode, encode_report
from fuzzfarm.harness.distributed.node import frames, isolation, lease
from fuzzfarm.harness.distributed.node.entry import explain
from fuzzfarm.harness.distributed.node.session import CHECK_S, NodeSession
from fuzzfarm.harness.distributed.project.workspace import open_workspace
from fuzzfarm.harness.support import signals
from fuzzfarm.targets.support import temporary_folders
from fuzzfarm.targets.support.platform import guardian

ORPHANS_S: Final = 1.0
"""The time that the processes of a killed supervisor have to clean up before they are killed."""


class _Worker:
    """The dask worker. A thread does the blocking I/O, so that a frozen worker delays nothing."""

    def __init__(self, descriptor: int, pid: int) -> None:
        os.set_inheritable(descriptor, False)
        self._socket, self._pid = socket.socket(fileno=descriptor), pid
        self.orders: queue.SimpleQueue[bytes] = queue.SimpleQueue()
        self.replies: queue.SimpleQueue[tuple[bytes, bool]] = queue.SimpleQueue()
        """The replies to send, each with whether it is the last one."""
        self._thread = threading.Thread(target=self._relay, daemon=True)
        self._thread.start()

    def is_gone(self) -> bool:
        """Return whether the worker has exited, or a signal has asked this process to end."""
        return os.getppid() != self._pid or not self._thread.is_alive() or signals.received()

    def send_last(self, reply: bytes) -> None:
        """Send the last reply, and wait for that only as long as the lease allows."""
        self.replies.put((reply, True))
        self._thread.join(lease.EXPIRE_S)

    def _relay(self) -> None:
        is_last = False
        with contextlib.suppress(OSError):  # the worker is gone
            while not is_last:
                self.orders.put(frames.receive(self._socket))
                reply, is_last = self.replies.get()
                frames.send(self._socket, reply)


def main() -> None:
    """Serve the orders of one run."""
    signals.run(_run, held=True)


def _run() -> int:
    descriptor, pid, folder, name, cores, guarded = sys.argv[1:]
    isolation.apply(isolation.Guarded(*json.loads(guarded)))  # before the first thread
    worker = _Worker(int(descriptor), int(pid))
    guardian.adopt_orphans()
    try:
        with contextlib.ExitStack() as cleanup:
            workspace = open_workspace(folder, name)
            cleanup.callback(workspace.remove)
            temporary_folders.claim(workspace.folder)
            temporary_folders.sweep("", workspace.folder.parent)  # those of killed sessions
            cleanup.callback(temporary_folders.sweep)
            cleanup.callback(guardian.end_descendants, ORPHANS_S)
            session = NodeSession(workspace, int(cores))
            cleanup.callback(session.stop)
            reply = _serve(session, worker)
    except Exception as error:  # the coordinator reports it
        reply = encode({"error": explain(error)})
    if reply is not None:
        worker.send_last(reply)
    return 0


def _serve(session: NodeSession, worker: _Worker) -> bytes | None:
    """Answer orders. Return the last reply without sending it, or None if nobody waits for one."""
    reported_s = time.monotonic()
    while not worker.is_gone():
        try:
            message = worker.orders.get(timeout=CHECK_S)
        except queue.Empty:
            if time.monotonic() - reported_s > lease.EXPIRE_S:
                break
            if time.monotonic() - reported_s > lease.STOP_S:
                session.stop()
                guardian.end_descendants(ORPHANS_S)
            continue
        report = session.answer(decode_order(message), worker.is_gone)
        reply = encode({}, [encode_report(report)])
        if report.has_ended:
            return reply
        worker.replies.put((reply, False))
        reported_s = time.monotonic()
    return None
