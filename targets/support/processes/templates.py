"""Keeps a command's templates: processes that have imported what most of its children need.

A template never loads code under test. Its fork replaces a new interpreter only if both would have
the same program, the same environment variables and the same inherited state. The command adopts
the fork, which needs Linux, and then waits for it and kills it like any other child.
"""

from __future__ import annotations

import atexit
import marshal
import os
import socket
import subprocess
import threading
from collections.abc import Hashable, Mapping, Sequence
from typing import Final

from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.platform import IS_LINUX
from fuzzfarm.targets.support.processes import template_server

MAX_TEMPLATES: Final = 4
ANSWER_LIMIT_S: Final = deadlines.scaled(10.0)
"""The wall-clock seconds after which a template that does not answer is given up."""


class Template:
    """The command's end of a template. `program` must call `template_server.serve`."""

    def __init__(
        self, program: Sequence[str], modules: Sequence[str], variables: Mapping[str, str]
    ) -> None:
        self.program = program
        self._control, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            self._process = subprocess.Popen(
                [*program, template_server.OPTION, *modules],
                env=variables,
                stdin=theirs.fileno(),
                # If the start fails, the new interpreter that replaces the fork shows the cause.
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                process_group=0,
            )

    def fork(self, request: template_server.ForkRequest, descriptors: Sequence[int]) -> int | None:
        """Return the ID of a new child, or None if the template cannot provide one.

        `descriptors` are those of its working directory and of `request.numbers`.
        """
        from fuzzfarm.targets.support.platform import guardian

        data = marshal.dumps(tuple(request))
        if len(data) > template_server.MAX_BYTES or len(descriptors) >= template_server.MAX_FDS:
            return None
        # Each request has its own reply socket, so an interrupted one cannot confuse the next.
        reply, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with reply, _lock, guardian.adopting_orphans():
            try:
                with theirs:
                    socket.send_fds(self._control, [data], [theirs.fileno(), *descriptors])
                reply.settimeout(ANSWER_LIMIT_S)
                pid = int(reply.recv(32))
                reply.send(template_server.BEGIN)
            except (OSError, ValueError):
                self.close()
                return None
        return pid

    def close(self) -> None:
        """End the template. Its forks continue."""
        self._control.close()
        self._process.kill()
        self._process.wait()


class _State:
    """The templates of the process that has enabled them."""

    def __init__(self) -> None:
        self.owner = 0
        """The ID of that process. Its own forks inherit this object, and must not use it."""
        self.program: list[str] = []
        self.modules: Sequence[str] = ()
        self.templates: dict[Hashable, Template] = {}
        self.requested: set[Hashable] = set()


_state: Final = _State()
_lock: Final = threading.Lock()


def enable(program: Sequence[str], modules: Sequence[str]) -> None:
    """Let this process fork the children whose commands begin with `program`.

    Templates import `modules`. A process that runs code under test must not call this.
    """
    if IS_LINUX:
        _state.owner = os.getpid()
        _state.program = list(program)
        _state.modules = modules
        atexit.register(close)


def prepare(variables: Mapping[str, str]) -> None:
    """Start a template now, so that its imports are done when the first child is needed."""
    if _is_possible(variables):
        _state.templates[_conditions(variables)] = Template(
            _state.program, _state.modules, variables
        )


def find(command: Sequence[str], variables: Mapping[str, str]) -> Template | None:
    """Return the template for a child, or None if the child has to be a new interpreter."""
    if not _is_possible(variables) or list(command[: len(_state.program)]) != _state.program:
        return None
    conditions = _conditions(variables)
    with _lock:
        # The first child is nearly always followed by similar ones. A later one with another hash
        # seed or search path often is not, and a template for it alone would only cost time.
        is_worthwhile = not _state.requested or conditions in _state.requested
        _state.requested.add(conditions)
        has_room = len(_state.templates) < MAX_TEMPLATES
        if conditions not in _state.templates and is_worthwhile and has_room:
            _state.templates[conditions] = Template(_state.program, _state.modules, variables)
        return _state.templates.get(conditions)


def close() -> None:
    """End the templates of this process."""
    if _state.owner == os.getpid():
        while _state.templates:
            _state.templates.popitem()[1].close()


def _is_possible(variables: Mapping[str, str]) -> bool:
    # A preloaded library, such as a sanitizer's runtime, has state that we know nothing about.
    return _state.owner == os.getpid() and not variables.get("LD_PRELOAD")


def _conditions(variables: Mapping[str, str]) -> Hashable:
    """Return everything that a child would inherit, apart from its folder and descriptors."""
    from fuzzfarm.targets.support.platform import procfs

    # All variables count: any of them may be read at start-up, and a fork would keep a secret in
    # its memory that the command has since removed.
    return frozenset(variables.items()), procfs.inherited_state()
