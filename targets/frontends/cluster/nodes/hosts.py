"""The processes and the folder of one node."""

from __future__ import annotations

import pathlib
import signal
import threading
from typing import Final

from fuzzfarm.targets.frontends.cluster.interfaces import Node
from fuzzfarm.targets.frontends.cluster.nodes.placeholders import Placeholders
from fuzzfarm.targets.frontends.cluster.nodes.programs import Program
from fuzzfarm.targets.frontends.cluster.settings import ClusterSettings
from fuzzfarm.targets.support.errors import MissingError
from fuzzfarm.targets.support.processes import waits
from fuzzfarm.targets.support.removal import remove_tree
from fuzzfarm.targets.toolkit.servers.starting import NotStarted

STOP_S: Final = 5.0
"""The seconds between SIGTERM and SIGKILL."""


class Host:
    """A node's server and sidecar, in the network namespace of the thread that creates it.

    Threads hold `lock` while they use it.
    """

    def __init__(self, settings: ClusterSettings, node: Node, root: pathlib.Path) -> None:
        self._settings, self.node = settings, node
        self.programs = [Program(settings, root) for _ in range(1 + bool(settings.sidecar))]
        self.lock = threading.RLock()
        self.ended = threading.Event()
        """Set when the current run is ended on purpose. Each start replaces it."""
        self.is_admitted = self.is_joined = False
        self.is_on_probation = False
        """Whether the node is still joining, so that it is restarted after an ordinary error."""
        self.failure: Exception | None = None
        """The first unexpected end of a program, or the error of a background task."""
        self._has_files = False
        node.folder.mkdir()

    def spawn(self, values: Placeholders, role: str) -> None:
        """Start the programs that are not running. `role` is a key of `arguments`."""
        settings = self._settings
        # Only an empty folder gets the files, so that a node may rewrite its own configuration.
        if not self._has_files:
            for name, text in settings.files.items():
                (self.node.folder / name).parent.mkdir(parents=True, exist_ok=True)
                (self.node.folder / name).write_text(values.text(text), encoding="utf-8")
            self._has_files = True
        lines = ((*settings.command, *settings.arguments.get(role, ())), settings.sidecar)
        for program, words in zip(self.programs, lines, strict=False):
            if not program.is_started or program.has_ended():
                try:
                    program.start(values.launch(words))
                except NotStarted as problem:
                    raise self.not_started(program, problem) from None

    def not_started(self, program: Program, problem: NotStarted | None = None) -> MissingError:
        """Return the error for a program that did not start."""
        problem = problem or program.problem()
        what = "node" if program is self.programs[0] else "the sidecar of"
        return MissingError(
            f"cluster {self._settings.name}: {what} {self.node.name} did not start "
            f"({problem.cause}): {problem.fix}"
        )

    def examine(self, *, expects_exit: bool = False) -> None:
        """Set `failure` if a program has ended. With `expects_exit`, only a crash counts."""
        # Many programs exit when they cannot reach the cluster that they should join.
        is_lenient = expects_exit or self.is_on_probation or self.node.state == "left"
        for program in self.programs:
            if (
                self.failure is None
                and (program.has_crashed if is_lenient else program.has_ended)()
            ):
                self.failure = program.death()
                what = "Node" if program is self.programs[0] else "The sidecar of"
                self.failure.add_note(f"{what} {self.node.name} ended without being asked to.")

    def send(self, number: signal.Signals) -> None:
        """Send a signal to all processes, including those that are forked meanwhile."""
        for program in self.programs:
            members = program.tree.members()
            program.tree.send(number)
            if number == signal.SIGSTOP and program.tree.members() != members:
                program.tree.send(number)

    def end(self, *, politely: bool) -> None:
        """End all processes, and keep the failure of one that had ended or that crashes now."""
        self.ended.set()
        self.examine()
        if politely:
            self.send(signal.SIGTERM)
            self.send(signal.SIGCONT)
            trees = [program.tree for program in self.programs if program.is_started]
            for _ in waits.polls(STOP_S):
                if all(tree.exit_code() is not None and not tree.members() for tree in trees):
                    break
            self.examine(expects_exit=True)
        for program in self.programs:
            program.kill()
        self.is_on_probation = False

    def wipe(self) -> None:
        """Empty the folder, after which the node has to join again."""
        remove_tree(self.node.folder)
        self.node.folder.mkdir(exist_ok=True)
        self._has_files = self.is_admitted = self.is_joined = False
