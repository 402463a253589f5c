"""Founds a cluster, and lets nodes join and leave it, with the user's commands."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from fuzzfarm.targets.frontends.cluster.interfaces import Cluster, Event, Node, Unreachable
from fuzzfarm.targets.frontends.cluster.nodes.commands import Commands
from fuzzfarm.targets.frontends.cluster.nodes.hosts import Host
from fuzzfarm.targets.frontends.cluster.nodes.placeholders import Placeholders
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.toolkit.servers.starting import SHOWN_CHARACTERS
from fuzzfarm.targets.toolkit.world.hang_detection import Undecided

COMMAND_S: Final = 10.0
"""The seconds that one attempt of a command may take. `setup` gets `start_seconds`."""
RETRY_S: Final = 0.25
SIDECAR_S: Final = 0.5
"""The seconds for which the start waits for a sidecar that does not listen."""
PROBATION_S: Final = 10.0
"""The seconds of an undisturbed cluster for which a joining node must run to count as a member."""


class LifeCycle:
    """The starts and departures of a cluster's nodes. A failed command is retried."""

    def __init__(self, cluster: Cluster, commands: Commands) -> None:
        self._cluster, self._settings, self._commands = cluster, cluster.settings, commands
        self._members: set[Node] = set()
        self.has_cuts = False

    def values(
        self, node: Node, peers: Sequence[Node] | None = None, attempt: int = 0, state: str = ""
    ) -> Placeholders:
        """Return a node's placeholders. Each `attempt` gets another `{contact}`."""
        nodes = self._cluster.nodes
        peers = [it for it in nodes if it.state != "left"] if peers is None else peers
        others = [it for it in peers if it is not node]
        running = [it for it in others if it.state == "running"]
        contacts = [it for it in running if it in self._members] or running or others or [node]
        more = {"first": nodes[0].address, "contact": contacts[attempt % len(contacts)].address}
        return Placeholders(self._settings, node, peers, state=state or "existing", **more)

    def found(self, hosts: Sequence[Host]) -> None:
        """Start the first nodes, wait until they listen, and introduce them to each other."""
        settings = self._settings
        for host in hosts:
            role = "first" if host is hosts[0] and "first" in settings.arguments else "found"
            host.spawn(self.values(host.node, state="new"), role)
            host.node.state = "running"
        self._await_listening(hosts)
        for host in hosts:
            if host is hosts[0] and settings.setup:
                self._insist("setup", host, hosts)
            elif host is not hosts[0] and settings.join and not settings.setup:
                self._insist("join", host, hosts)
            host.is_admitted = host.is_joined = True
            self._members.add(host.node)

    def start(self, host: Host, peers: Sequence[Node] | None) -> None:
        """Start a node. One without data is admitted and joins in the background."""
        with host.lock:
            if host.node.state == "left":
                host.end(politely=False)
                host.is_admitted = host.is_joined = False
            ended = host.ended = threading.Event()
            host.node.state = "running"
            if host.is_joined:
                host.spawn(self.values(host.node, peers), "restart")
                return
            self._members.discard(host.node)
            host.is_on_probation = True
            if host.is_admitted or not self._settings.admit:
                host.spawn(self.values(host.node, peers), "join")
        _in_background(host, lambda: self._join(host, peers, ended))

    def leave(self, host: Host) -> None:
        """Run `leave` and stop the node. The node keeps running until the command succeeds."""
        with host.lock:
            host.examine()
            host.ended.set()
            ended = host.ended = threading.Event()
            host.node.state = "left"

        def finish(*, retries: bool) -> None:
            if not retries or self._retry("leave", host, None, ended):
                with host.lock:
                    if not ended.is_set():
                        host.end(politely=True)

        if self._settings.leave and self._attempt("leave", self.values(host.node)):
            _in_background(host, lambda: finish(retries=True))
        else:
            finish(retries=False)

    def _await_listening(self, hosts: Sequence[Host]) -> None:
        for host in hosts:
            server = host.programs[0]
            for _ in waits.polls(self._settings.start_seconds):
                _require_started(hosts)
                if server.listens():
                    break
            else:
                raise host.not_started(server)
        sidecars = [program for host in hosts for program in host.programs[1:]]
        for _ in waits.polls(SIDECAR_S):
            if all(sidecar.listens() for sidecar in sidecars):
                break
        _require_started(hosts)

    def _insist(self, setting: str, host: Host, founders: Sequence[Host]) -> None:
        """Repeat a command of the founding until it succeeds, or raise MissingError."""
        seconds = self._settings.start_seconds
        deadline_s = self._cluster.now_s() + seconds
        for attempt in itertools.count():
            values = self.values(host.node, attempt=attempt, state="new")
            problem = self._attempt(setting, values, seconds if setting == "setup" else COMMAND_S)
            _require_started(founders)
            if not problem:
                return
            if self._cluster.now_s() > deadline_s:
                raise MissingError(
                    f"cluster {self._settings.name}: `{setting}` still failed after {seconds:g} s "
                    f"({problem}): correct the command, or raise start_seconds"
                )
            host.ended.wait(RETRY_S)

    def _join(self, host: Host, peers: Sequence[Node] | None, ended: threading.Event) -> None:
        """Admit a node, and restart it until it has joined, as a service manager would."""
        if not host.is_admitted and not self._retry("admit", host, peers, ended):
            return
        host.is_admitted = True
        problem, stable_s, has_joined = "", 0.0, not self._settings.join
        for attempt, calm_s in enumerate(self._rounds(ended)):
            with host.lock:
                host.examine()
                if ended.is_set() or host.failure:
                    return
                if host.node.state == "paused":
                    continue
                if any(it.has_ended() or not it.is_started for it in host.programs):
                    if calm_s > self._settings.start_seconds:
                        break
                    host.spawn(self.values(host.node, peers, attempt), "join")
                    stable_s = calm_s
            if not has_joined:
                problem = self._attempt("join", self.values(host.node, peers, attempt))
                has_joined = not problem
            if has_joined and not ended.is_set():
                host.is_joined = True
                self._members.add(host.node)
                stable_s = min(stable_s, calm_s)
                if calm_s > stable_s + PROBATION_S:
                    break
            elif calm_s > self._settings.start_seconds:
                raise self._gave_up("join", host, problem)
        with host.lock:
            host.is_on_probation &= ended.is_set()

    def _retry(
        self, setting: str, host: Host, peers: Sequence[Node] | None, ended: threading.Event
    ) -> bool:
        """Repeat a command until it succeeds. Return False if the node's run ends first."""
        for attempt, calm_s in enumerate(self._rounds(ended)):
            problem = self._attempt(setting, self.values(host.node, peers, attempt))
            if not problem:
                return True
            if calm_s > self._settings.start_seconds and not ended.is_set():
                raise self._gave_up(setting, host, problem)
        return False

    def _rounds(self, ended: threading.Event) -> Iterator[float]:
        """Yield the seconds for which the cluster has been free of faults, until `ended` is set."""
        disturbed_s = self._cluster.now_s()
        while not ended.is_set():
            if self.has_cuts or any(it.state in ("down", "paused") for it in self._cluster.nodes):
                disturbed_s = self._cluster.now_s()
            yield self._cluster.now_s() - disturbed_s
            ended.wait(RETRY_S)

    def _attempt(self, setting: str, values: Placeholders, seconds: float = COMMAND_S) -> str:
        """Run the command of a setting once. Return why it failed, or "" if it did not."""
        words = getattr(self._settings, setting)
        if not words:
            return ""
        try:
            code, stdout, stderr = self._commands.run(values.launch(words), seconds)
        except Unreachable as error:
            return str(error)
        last = " ".join(f"{stdout} {stderr}".split())[-SHOWN_CHARACTERS:]
        return (last or f"exit code {code}") if code else ""

    def _gave_up(self, setting: str, host: Host, problem: str) -> Undecided:
        name = host.node.name
        text = f"`{setting}` keeps failing for {name}: {problem}"
        self._cluster.timeline.append(Event(self._cluster.now_s(), text, (name,)))
        error = Undecided(
            f"trials in which `{setting}` kept failing",
            f"`{setting}` kept failing without any fault: correct it, or raise start_seconds",
        )
        error.add_note(text)
        return error


def _require_started(hosts: Sequence[Host]) -> None:
    for host in hosts:
        for program in host.programs:
            if program.has_ended():
                raise host.not_started(program)


def _in_background(host: Host, task: Callable[[], object]) -> None:
    def run() -> None:
        try:
            task()
        except Exception as error:  # `require_alive` raises it in the main thread
            host.failure = host.failure or error

    threading.Thread(target=run, daemon=True).start()
