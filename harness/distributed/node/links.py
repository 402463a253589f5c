"""The dask worker's side of its sessions: it starts one for each run, and forwards orders to it."""

from __future__ import annotations

import contextlib
import json
import os
import select
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from typing import Final

from fuzzfarm.harness.distributed.messages import NodeError, Order, decode, decode_order
from fuzzfarm.harness.distributed.node import frames, isolation, lease
from fuzzfarm.harness.support import early_start
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.platform import host
from fuzzfarm.targets.support.processes import python_children

REPLY_S: Final = deadlines.scaled(60.0)
"""The time that a session may take for a report, in addition to the slice."""
REMEMBER_S: Final = deadlines.scaled(60.0)
"""The time after the end of a session in which its last report can be requested again."""
CANCEL_CHECK_MS: Final = 200
_PROGRAM: Final = """\
import sys
if (root := sys.argv.pop(1)) not in sys.path:
    sys.path.insert(0, root)
from fuzzfarm.harness.distributed.node.session_process import main
main()
"""
_links: dict[tuple[str, str, str], _Link] = {}
_lock = threading.Lock()


def answer(message: bytes, folder: str, cores: int, is_cancelled: Callable[[], bool]) -> bytes:
    """Return the report for an order. Raise NodeError if the run cannot continue on this node."""
    order = decode_order(message)
    key = (folder, order.run, order.workspace)
    with _lock:
        # A node that the coordinator has set up again counts its orders from 0.
        if key not in _links or (order.number == 0 and _links[key].is_over):
            _links[key] = _Link(folder, order.workspace, cores)
            threading.Thread(target=_forget, args=(key, _links[key]), daemon=True).start()
        link = _links[key]
    header, parts = decode(link.exchange(order, message, is_cancelled))
    if "error" in header:
        raise NodeError(header["error"])
    return parts[0]


def _forget(key: tuple[str, str, str], link: _Link) -> None:
    link.process.wait()
    time.sleep(REMEMBER_S)
    with _lock:
        if _links.get(key) is link:
            del _links[key]
    link.close()


class _Link:
    """The connection to the process of one session, and the session's latest reply."""

    def __init__(self, folder: str, workspace: str, cores: int) -> None:
        self._lock = threading.Lock()
        self._number = -1
        self._reply = b""
        guarded = json.dumps(isolation.of_dask_worker())
        self._log = host.memory_file("log")
        self._socket, theirs = socket.socketpair()
        with theirs:
            arguments = (early_start.ROOT, theirs.fileno(), os.getpid(), folder, workspace, cores)
            self.process = python_children.start(
                [sys.executable, "-P", "-c", _PROGRAM, *map(str, arguments), guarded],
                env={name: it for name, it in os.environ.items() if not name.startswith("DASK_")},
                stdout=self._log,
                stderr=self._log,
                pass_fds=[theirs.fileno()],
                # A signal for the worker's process group must leave the session able to clean up.
                start_new_session=True,
            )

    @property
    def is_over(self) -> bool:
        """Whether the session has ended, and its first order is not the one to be repeated."""
        return self._number > 0 and self.process.returncode is not None

    def exchange(self, order: Order, message: bytes, is_cancelled: Callable[[], bool]) -> bytes:
        """Return the session's reply to an order, or its earlier reply to the same order."""
        with self._lock:
            if order.number < self._number:
                raise NodeError(f"order {order.number} came after order {self._number}")
            if order.number > self._number:
                self._reply = self._ask(message, order.slice_s + REPLY_S, is_cancelled)
                self._number = order.number
            return self._reply

    def _ask(self, message: bytes, timeout_s: float, is_cancelled: Callable[[], bool]) -> bytes:
        try:
            self._socket.settimeout(timeout_s)
            frames.send(self._socket, message)
            self._await_reply(timeout_s, is_cancelled)
            return frames.receive(self._socket)
        except TimeoutError as error:
            self.process.kill()  # the supervisor stops when its parent is gone
            raise NodeError(f"its session did not reply within {timeout_s:.0f} s") from error
        except OSError as error:
            raise NodeError(self._cause()) from error

    def _await_reply(self, timeout_s: float, is_cancelled: Callable[[], bool]) -> None:
        """Wait until the reply begins. End the session if nobody wants the reply any more."""
        poller = select.poll()
        end_s = time.monotonic() + timeout_s
        poller.register(self._socket, select.POLLIN)
        while not poller.poll(CANCEL_CHECK_MS):
            if is_cancelled():
                self.process.terminate()
                raise NodeError("its task was cancelled")
            if time.monotonic() > end_s:
                raise TimeoutError

    def _cause(self) -> str:
        """Return the reason why the session takes no more orders."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(deadlines.scaled(1.0))
        if not (code := self.process.returncode):
            return (
                "it has left the run, which happens after the last order or after "
                f"{lease.EXPIRE_S:g} s without an order"
            )
        if code < 0:
            return f"its session was killed by signal {-code}"
        printed = os.pread(self._log, 1 << 16, 0).decode(errors="replace").strip()
        return f"its session exited with code {code}: {printed.rpartition(chr(10))[2]}"

    def close(self) -> None:
        """Release the descriptors of a session that has ended."""
        with self._lock:
            self._socket.close()
            os.close(self._log)
