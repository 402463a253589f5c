"""What the operating system enforces on a child: memory, core files, death of the parent."""

from __future__ import annotations

import ctypes
import os
import pathlib
import resource
import signal

_PR_SET_PDEATHSIG = 1
_limits_address_space = True


def configure(memory_limit: str) -> None:
    """Choose the kind of memory limit. The supervisor enforces a `resident` one from outside."""
    global _limits_address_space  # noqa: PLW0603 - a limit holds for the whole process
    _limits_address_space = memory_limit == "address-space"


def die_with_parent() -> None:
    """Ask Linux to kill this process when the supervisor dies, and notice if it already did."""
    parent = os.getppid()
    ctypes.CDLL(None, use_errno=True).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    # A supervisor that died even before is noticed at the first message. Process 1 is no sign of
    # it: in a container the supervisor is process 1.
    if os.getppid() != parent:
        os._exit(0)


def orders_apart() -> int:
    """Descriptor of what comes by standard input, which is at its end from now on: code under test
    that reads it must neither wait nor take what is meant for this process."""
    orders = os.dup(0)
    nothing = os.open(os.devnull, os.O_RDONLY)
    os.dup2(nothing, 0)
    os.close(nothing)
    return orders


def no_core_file() -> None:
    """A native death is expected; its core file is not."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def lift_memory_limit() -> None:
    """Undo `limit_memory`."""
    hard = resource.getrlimit(resource.RLIMIT_AS)[1]
    resource.setrlimit(resource.RLIMIT_AS, (hard, hard))


def limit_memory(more_mib: int) -> None:
    """Bound the address space to what is mapped now and `more_mib` MiB; beyond: MemoryError.

    Only the soft limit changes: a server that this process starts may have more (`world/process`).
    """
    if not _limits_address_space:
        return
    pages = int(pathlib.Path("/proc/self/statm").read_text(encoding="ascii").split()[0])
    limit = pages * resource.getpagesize() + more_mib * 1024 * 1024
    soft, hard = resource.getrlimit(resource.RLIMIT_AS)
    if soft != resource.RLIM_INFINITY:
        limit = min(limit, soft)
    resource.setrlimit(resource.RLIMIT_AS, (limit, hard))
