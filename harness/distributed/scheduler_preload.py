"""Keeps one broken TLS connection from closing all the others of a dask scheduler.

When a peer has gone, OpenSSL 3.6 puts the system's error into a queue that belongs to the thread,
and Python leaves it there. Every later read in that thread that has to wait then fails with the
same error. A scheduler serves all connections in one thread, and a peer goes whenever a node dies
or a nanny has registered.

Name this module in `dask scheduler --preload`. It imports only the standard library, so a
scheduler without fuzzfarm can load a copy of the file.
"""

from __future__ import annotations

import contextlib
import functools
import ssl
from collections.abc import Callable
from typing import Any, Final

SOCKET_METHODS: Final = ("do_handshake", "recv_into", "send")
"""The methods through which tornado, and so dask, uses a TLS socket."""


def dask_setup(_scheduler: object) -> None:
    """Make each TLS socket of this process clear the queue after an error of the system."""
    for name in SOCKET_METHODS:
        setattr(ssl.SSLSocket, name, _clearing_errors(getattr(ssl.SSLSocket, name)))


def _clearing_errors(method: Callable[..., object]) -> Callable[..., object]:
    @functools.wraps(method)
    def call(*arguments: Any, **options: Any) -> object:
        try:
            return method(*arguments, **options)
        except ssl.SSLError:
            raise  # Python clears the queue for these
        except OSError:
            _clear_error_queue()
            raise

    return call


def _clear_error_queue() -> None:
    # Python does not expose `ERR_clear_error`, but calls it when it rejects a list of ciphers.
    with contextlib.suppress(ssl.SSLError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).set_ciphers("no-such-cipher")
