"""The limits that the kernel enforces on a child: memory, core files, and exit with the parent."""

from __future__ import annotations

import ctypes
import os
import resource
import signal

from fuzzfarm.targets.support.processes import procfs

_PR_SET_PDEATHSIG = 1
SANITIZER_MIB = 256
"""The resident memory that a Python process with AddressSanitizer has in addition to its limit."""
_limits_address_space = True
_resident_mib = 0


def configure(memory_limit: str) -> None:
    """Choose the kind of memory limit. The supervisor enforces a `resident` one from outside."""
    global _limits_address_space  # noqa: PLW0603 - a limit applies to the whole process
    _limits_address_space = memory_limit == "address-space"


def die_with_parent() -> None:
    """Ask Linux to kill this process when its parent dies.

    Exit if the parent dies during this call.
    """
    parent = os.getppid()
    ctypes.CDLL(None, use_errno=True).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    # A supervisor that died earlier is noticed at the first message. A parent PID of 1 does not
    # prove its death, because in a container the supervisor is process 1.
    if os.getppid() != parent:
        os._exit(0)


def orders_apart() -> int:
    """Move stdin to a new descriptor and return it, leaving /dev/null as stdin.

    Code under test that reads stdin must neither block nor consume the supervisor's commands.
    """
    orders = os.dup(0)
    nothing = os.open(os.devnull, os.O_RDONLY)
    os.dup2(nothing, 0)
    os.close(nothing)
    return orders


def no_core_file() -> None:
    """Disable core files, because native crashes are expected during fuzzing."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))


def lift_memory_limit() -> None:
    """Undo `limit_memory`."""
    hard = resource.getrlimit(resource.RLIMIT_AS)[1]
    resource.setrlimit(resource.RLIMIT_AS, (hard, hard))


def allocatable(limit_mib: int) -> int:
    """Return the bytes that fit into a memory limit. A sanitizer pads each block several times."""
    return (limit_mib << 20) // (1 if _limits_address_space else 4)


def memory_left(used_bytes: int) -> int:
    """Return how many more bytes this process may allocate under `limit_memory`."""
    if _resident_mib:
        return allocatable(_resident_mib)
    limit = resource.getrlimit(resource.RLIMIT_AS)[0]
    return limit - used_bytes if limit >= 0 else 1 << 62


def limit_memory(more_mib: int) -> None:
    """Limit the address space to its current size plus `more_mib` MiB. Allocations beyond that
    raise MemoryError.

    Only the soft limit changes, so a server that this process starts can raise it.
    """
    global _resident_mib  # noqa: PLW0603 - a limit applies to the whole process
    if not _limits_address_space:
        _resident_mib = more_mib
        return
    limit = procfs.address_space_bytes() + more_mib * 1024 * 1024
    soft, hard = resource.getrlimit(resource.RLIMIT_AS)
    if soft != resource.RLIM_INFINITY:
        limit = min(limit, soft)
    resource.setrlimit(resource.RLIMIT_AS, (limit, hard))
