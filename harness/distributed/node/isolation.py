"""Keeps the code under test away from the dask worker's keys and from the cluster's ports.

A key that is written into a dask configuration file is not hidden. The dashboards and the ports of
other dask workers stay reachable.
"""

from __future__ import annotations

import contextlib
import json
import os
import pathlib
import socket
import sys
import urllib.parse
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

EXPOSED: Final = "FUZZ_KEYS_EXPOSED"
"""Internal variable that is set if the key files could not be hidden."""


class Guarded(NamedTuple):
    """The parts of a cluster that the code under test must not get at."""

    keys: Sequence[str] = ()
    """The files that hold private keys."""
    addresses: Sequence[str] = ()
    """The addresses of the scheduler, the worker and its nanny, such as `tls://host:8786`."""


def of_dask_worker() -> Guarded:
    """Return the keys and addresses of the dask worker that runs the current task, if one does."""
    try:
        worker = sys.modules["distributed"].get_worker()
    except (KeyError, ValueError):
        return Guarded()
    # Without a key file, the key is in the certificate's file.
    keys = (
        getattr(worker.security, f"tls_{role}_key") or getattr(worker.security, f"tls_{role}_cert")
        for role in ("worker", "scheduler", "client")
    )
    listening = [listener.listen_address for listener in worker.listeners]
    addresses = (worker.scheduler.address, worker.address, worker.nanny, *listening)
    return Guarded(
        [os.path.realpath(key) for key in keys if key and "\n" not in os.fspath(key)],
        [address for address in addresses if address],
    )


def apply(guarded: Guarded) -> None:
    """Hide the keys from this process's descendants, and close the addresses for their sandboxes.

    The process must have one thread.
    """
    from fuzzfarm.harness.jobs import permissions  # the dask worker does not need these modules
    from fuzzfarm.harness.sandbox import mounts

    if not mounts.hide([key for key in set(guarded.keys) if pathlib.Path(key).is_file()]):
        os.environ[EXPOSED] = "1"
    if closed := {pair for address in guarded.addresses for pair in _spellings(address)}:
        os.environ[permissions.CLOSED] = json.dumps(sorted(closed))


def warnings() -> Iterator[str]:
    """Yield a line for each protection that the supervisor of this node lacks."""
    from fuzzfarm.harness.jobs import sandbox_probe  # as above

    for finding in sandbox_probe.protections():
        if finding.state != "ok" or "guard only" in finding.detail:
            remedy = f"; {finding.remedy}" if finding.remedy else ""
            yield f"{finding.what} on this node: {finding.detail}{remedy}"
    if os.environ.get(EXPOSED):
        yield (
            "the code under test can read the dask worker's TLS key, because this node cannot "
            "create a mount namespace; allow user namespaces there"
        )


def _spellings(address: str) -> Iterator[tuple[str, int]]:
    """Yield the numeric addresses under which this machine reaches a dask address."""
    from fuzzfarm.harness.sandbox import addresses  # as above

    with contextlib.suppress(OSError, ValueError):  # such as `inproc://`, which has no port
        url = urllib.parse.urlsplit(address)
        if not (port := url.port):
            return
        for family, *_, (host, *_) in socket.getaddrinfo(url.hostname, port):
            yield addresses.host_of(socket.inet_pton(family, str(host))), port
            # Only an address of this machine can be bound. Its server may listen on loopback too.
            with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
                probe.bind((host, 0))
                yield addresses.LOOPBACK, port
