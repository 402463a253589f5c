"""The loop of a template, which turns each request into a child of the command; see `templates`.

A request arrives on stdin, which is a socket, with descriptors: a socket for the reply, the working
directory, and those that the child keeps. The child sends its ID and waits for `BEGIN`, so that it
never runs without the command knowing it.
"""

from __future__ import annotations

import contextlib
import fcntl
import gc
import importlib
import io
import marshal
import mmap
import os
import random
import socket
import sys
from collections.abc import Sequence
from typing import Final, NamedTuple

from fuzzfarm.targets.support.platform import host

OPTION: Final = "--template"
BEGIN: Final = b"b"
MAX_BYTES: Final = 1 << 16
MAX_FDS: Final = 16
_ARENA_BYTES: Final = 1 << 20
_FILLER_BYTES: Final = 448
"""The length of a `bytes` object that still fits into the 512 bytes which an arena serves."""
_padding: Final[list[object]] = []


class ForkRequest(NamedTuple):
    """The ways in which a child differs from its template."""

    arguments: list[str]
    numbers: list[int]
    """The numbers of the child's descriptors."""
    group: int
    """The process group to join, or 0 for a new one."""
    tag: int | None


def serve(modules: Sequence[str]) -> list[str]:
    """Import the modules, fork for each request, and return the child's arguments in the fork.

    The child thus has the stack and the exit of a new interpreter. The template itself exits when
    the command closes its socket.
    """
    for name in modules:
        importlib.import_module(name)
    # A `sitecustomize` or a .pth file may have started a thread, or opened a file for one process.
    if host.thread_count() > 1 or host.descriptors() != {0, 1, 2}:
        os._exit(0)
    command = os.getppid()
    control = socket.socket(fileno=0)
    gc.freeze()  # a collection in a fork would copy the pages of all these objects
    while True:
        data, descriptors, _, _ = socket.recv_fds(control, MAX_BYTES, MAX_FDS)
        if not data:
            os._exit(0)
        if _fork_orphan():
            break
        for descriptor in descriptors:
            os.close(descriptor)
    control.detach()
    if os.getppid() != command:  # the command is gone, or this kernel has no subreapers
        os._exit(0)
    request = ForkRequest(*marshal.loads(data))
    _become_child(request, descriptors)
    return request.arguments


def _fork_orphan() -> bool:
    """Fork twice. Return True in the grandchild once it is adopted, and False in this process."""
    adopted, adopting = os.pipe()
    middle = os.fork()
    if middle == 0:
        if os.fork():
            os._exit(0)
        os.close(adopting)
        os.read(adopted, 1)
    else:
        os.waitpid(middle, 0)
        os.close(adopting)
    os.close(adopted)
    return middle == 0


def _become_child(request: ForkRequest, descriptors: Sequence[int]) -> None:
    reply, folder, *kept = descriptors
    os.setpgid(0, request.group)
    os.fchdir(folder)
    if request.tag is not None:
        host.tag(os.getpid(), request.tag)
    os.write(reply, str(os.getpid()).encode())
    if os.read(reply, 1) != BEGIN:
        os._exit(0)
    os.close(reply)
    os.close(folder)
    _renumber(kept, request.numbers)
    _reopen_streams()
    _move_heap()
    sys.argv[1:] = request.arguments
    sys.orig_argv[sys.orig_argv.index(OPTION) :] = request.arguments
    importlib.invalidate_caches()  # the command may have created modules in the meantime


def _renumber(descriptors: Sequence[int], numbers: Sequence[int]) -> None:
    # A descriptor may have the number that another one needs, so all of them move aside first.
    copies = [fcntl.fcntl(each, fcntl.F_DUPFD, max(numbers) + 1) for each in descriptors]
    for descriptor in descriptors:
        os.close(descriptor)
    for copy, number in zip(copies, numbers, strict=True):
        os.dup2(copy, number)
        os.close(copy)


def _move_heap() -> None:
    """Give later objects random addresses, so that a crash which depends on them is seen as flaky.

    A gap of up to 64 MiB, which uses no memory, moves Python's next arenas. The template's last
    arena is then filled. The objects that the template has made keep their addresses.
    """
    with contextlib.suppress(OSError):  # the address space may be limited
        _padding.append(mmap.mmap(-1, random.randrange(1, 64 << 20), mmap.MAP_PRIVATE, prot=0))
    _padding.extend(bytes(_FILLER_BYTES) for _ in range(_ARENA_BYTES // _FILLER_BYTES))


def _reopen_streams() -> None:
    """Replace the standard streams, which remember whether their former files were seekable."""
    for number, name in enumerate(("stdin", "stdout", "stderr")):
        former = getattr(sys, f"__{name}__")
        raw = io.FileIO(number, former.mode, closefd=False)
        raw.name = former.name
        is_unbuffered = isinstance(former.buffer, io.FileIO)
        buffer = raw if is_unbuffered else type(former.buffer)(raw)
        stream = io.TextIOWrapper(
            buffer,
            former.encoding,
            former.errors,
            newline="\n",
            line_buffering=former.line_buffering,
            write_through=former.write_through,
        )
        vars(stream)["mode"] = former.mode
        if getattr(sys, name) is former:
            setattr(sys, name, stream)
        setattr(sys, f"__{name}__", stream)
