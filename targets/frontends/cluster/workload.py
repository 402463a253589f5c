"""Runs concurrent clients on all nodes at a bounded rate, and records their operations."""

from __future__ import annotations

import contextlib
import itertools
import random
import secrets
import threading
from collections.abc import Callable
from typing import Final, Literal

from fuzzfarm.targets.frontends.cluster.clients import access
from fuzzfarm.targets.frontends.cluster.clients.bounded import BoundedClient
from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Node, Rejected, Unreachable
from fuzzfarm.targets.frontends.cluster.outcomes import Operation

REGISTERS: Final = 3
RATE: Final = 40.0
"""The most writes in a second, and the most reads, of all clients together."""
ENOUGH: Final = 5
"""The number of successful operations of each kind without which a trial is undecided."""


class Background:
    """Threads that repeat a task until they are stopped, and that keep its first exception."""

    def __init__(self) -> None:
        self.stopping = threading.Event()
        self._threads: list[threading.Thread] = []
        self._errors: list[Exception] = []

    def start(self, task: Callable[[], None]) -> None:
        """Run a task in a new thread. It must end soon after `stopping` is set."""

        def run() -> None:
            try:
                task()
            except Exception as error:  # `require_working` raises it in the main thread
                self._errors.append(error)

        self._threads.append(threading.Thread(target=run, daemon=True))
        self._threads[-1].start()

    def require_working(self) -> None:
        """Raise the exception that ended a thread, if there is one."""
        if self._errors:
            raise self._errors[0]

    def stop(self) -> None:
        """Wait for the threads to end."""
        self.stopping.set()
        for thread in self._threads:
            thread.join()
        self.require_working()


class Workload:
    """A writer on each node, and a separate reader, which keeps reading while writes block."""

    def __init__(self, cluster: Cluster, seed: int, timeout_s: float) -> None:
        self._cluster, self._seed, self._timeout_s = cluster, seed, timeout_s
        self._promises = set(cluster.settings.promises)
        self._served: set[Node] = set()
        self._clients, self._values = itertools.count(1), itertools.count(1)
        # A server that keeps its data outside of `{dir}` still has the keys of earlier trials.
        self._suffix = secrets.token_hex(3)
        self.registers = [f"r{number}-{self._suffix}" for number in range(1, REGISTERS + 1)]
        """The keys that are overwritten. Every other key is written once."""
        self.history: list[Operation] = []
        self.threads = Background()

    def serve_new_nodes(self) -> None:
        """Start the clients of the nodes that have none yet."""
        for node in self._cluster.nodes:
            if node not in self._served:
                self._served.add(node)
                self._start(node, "write")
                if "linearizable" in self._promises:
                    self._start(node, "read")

    def register_history(self) -> list[Operation]:
        """Return the operations on the registers."""
        return [it for it in self.history if it.key in self.registers]

    def unique_writes(self) -> list[Operation]:
        """Return the acknowledged writes of the keys that are written once."""
        return [it for it in self.history if it.outcome == "ok" and it.key not in self.registers]

    def lacking(self) -> list[str]:
        """Return the promises for which too few operations have succeeded."""
        kinds = [it.kind for it in self.register_history() if it.outcome == "ok"]
        counts = {
            "convergence": kinds.count("write") + len(self.unique_writes()),
            "durable": len(self.unique_writes()),
            "linearizable": min(kinds.count("read"), kinds.count("write")),
        }
        return [name for name, count in counts.items() if name in self._promises and count < ENOUGH]

    def _start(self, node: Node, kind: Literal["read", "write"]) -> None:
        client = access.connect(self._cluster, node, self._timeout_s)
        rng = random.Random(f"{self._seed} {node.name} {kind}")

        def run() -> None:
            number = next(self._clients)
            with contextlib.closing(client):
                while not self.threads.stopping.wait(rng.uniform(0, 2 * len(self._served) / RATE)):
                    if node.state not in ("running", "paused"):
                        continue
                    operation = self._perform(client, number, node, kind, rng)
                    self.history.append(operation)
                    if operation.outcome == "unknown":
                        number = next(self._clients)  # the old client's operation is still open

        self.threads.start(run)

    def _perform(
        self,
        client: BoundedClient,
        number: int,
        node: Node,
        kind: Literal["read", "write"],
        rng: random.Random,
    ) -> Operation:
        key, value = rng.choice(self.registers), None
        outcome: Literal["ok", "rejected", "unknown"] = "ok"
        began_s = self._cluster.now_s()
        try:
            if kind == "read":
                value = client.read(key)
            else:
                value = f"v{next(self._values)}"
                if self._promises & {"durable", "convergence"} and rng.random() < 0.5:
                    key = f"k{value[1:]}-{self._suffix}"
                client.write(key, value)
        except Rejected:
            outcome = "rejected"
        except Unreachable:
            outcome = "unknown"
        return Operation(
            number, node.name, kind, key, value, began_s, self._cluster.now_s(), outcome
        )
