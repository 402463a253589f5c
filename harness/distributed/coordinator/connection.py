"""Connects to a cluster, and turns each way in which that fails into one clear line."""

from __future__ import annotations

import contextlib
import logging
import os
import pathlib
import socket
import ssl
import sys
import time
import warnings
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final

from fuzzfarm.harness.distributed.coordinator import local_cluster
from fuzzfarm.harness.distributed.coordinator.address import LOCAL, Address, parse, require_safe
from fuzzfarm.harness.distributed.coordinator.nodes import Nodes
from fuzzfarm.harness.planning.request import RunRequest
from fuzzfarm.harness.support import extras
from fuzzfarm.targets.support import deadlines
from fuzzfarm.targets.support.errors import FarmError, MissingError, one_line
from fuzzfarm.targets.support.platform import host, require_linux

if TYPE_CHECKING:
    from distributed import Security

NODES_S: Final = deadlines.scaled(6.0)
"""The time to wait for the first node of a cluster, which may have been started just now."""
MANAGED_NODES_S: Final = 600.0
"""The further time for a cluster manager, which may have to boot a machine or wait in a queue."""
PROBE_S: Final = deadlines.scaled(2.0)
_TLS_OPTIONS: Final = "--tls-ca-file, --tls-cert and --tls-key"


@contextlib.contextmanager
def connect(request: RunRequest) -> Iterator[Nodes]:
    """Yield the nodes of `request.cluster`, of which there is at least one.

    Only the request's fields for the cluster and `jobs` matter, so
    the values of `distributed_options`
    make a sufficient request. Raise FarmError for a wrong option, and MissingError if the cluster
    cannot be used.
    """
    require_linux("a distributed run")
    with contextlib.ExitStack() as stack:
        stack.enter_context(_quiet())
        if request.cluster == LOCAL:
            count = request.jobs or len(host.cores())
            address, security = stack.enter_context(local_cluster.started(count))
        else:
            address, security = _secured(parse(request.cluster or ""), request)
        from fuzzfarm.harness.distributed.coordinator.dask_nodes import DaskNodes

        nodes = stack.enter_context(contextlib.closing(DaskNodes()))
        try:
            nodes.open(str(address), security)
        except Exception as error:  # a server that is not a scheduler can cause any error in dask
            cause = _diagnosis(address, security) or one_line(error) or type(error).__name__
            raise MissingError(f"cannot use the scheduler at {address}: {cause}") from error
        _await_node(nodes, address, is_managed=nodes.is_managed)
        yield nodes


def _await_node(nodes: Nodes, address: Address, *, is_managed: bool) -> None:
    """Wait for the first node, and for longer if a cluster manager may be starting one."""
    if _has_node_within(nodes, NODES_S):
        return
    fix = f"start one with `dask worker {address}`"
    if is_managed:
        limit = f"{MANAGED_NODES_S / 60:g} minutes"
        print(
            f"waiting up to {limit} for the cluster at {address} to start a node", file=sys.stderr
        )
        if _has_node_within(nodes, MANAGED_NODES_S):
            return
        fix = "call `scale` or `adapt` on its manager, and check that it can start a worker"
    raise MissingError(
        f"the cluster at {address} has no nodes: {fix} in an environment that has fuzzfarm with "
        "its extra `distributed`"
    )


def _has_node_within(nodes: Nodes, limit_s: float) -> bool:
    until_s = time.monotonic() + limit_s
    while not nodes.members():
        if time.monotonic() > until_s:
            return False
        time.sleep(0.1)
    return True


@contextlib.contextmanager
def _quiet() -> Iterator[None]:
    """Suppress dask's log lines and warnings. The coordinator reports each failure itself."""
    logging.disable(logging.CRITICAL)
    try:
        with warnings.catch_warnings(action="ignore"):
            yield
    finally:
        for name in ("distributed", "tornado"):  # their finalizers may still log
            logging.getLogger(name).handlers = [logging.NullHandler()]
        logging.disable(logging.NOTSET)


def _secured(address: Address, request: RunRequest) -> tuple[Address, Security]:
    """Return the address with its scheme, and the credentials from the options or from dask."""
    files = {
        "tls_ca_file": ("--tls-ca-file", request.tls_ca_file),
        "tls_client_cert": ("--tls-cert", request.tls_cert),
        "tls_client_key": ("--tls-key", request.tls_key),
    }
    given = {name: os.fspath(path) for name, (_, path) in files.items() if path is not None}
    for option, path in files.values():
        if path is not None and not (os.access(path, os.R_OK) and pathlib.Path(path).is_file()):
            raise FarmError(f"{option} {path}: cannot read this file; name a file in PEM format")
    if address.scheme == "tcp" and given:
        raise FarmError(f"--distribute {address}: tcp:// does not use {_TLS_OPTIONS}; write tls://")
    try:
        with extras.needed("distributed", "--distribute"):
            from distributed import Security

        # dask has no type annotations for this call.
        security: Any = Security(**given)  # type: ignore[no-untyped-call]
    except (ValueError, TypeError) as error:
        raise FarmError(f"dask's configuration is invalid: {one_line(error)}") from error
    has_tls = bool(security.tls_ca_file and security.tls_client_cert)
    address = address._replace(scheme=address.scheme or ("tls" if has_tls or given else "tcp"))
    require_safe(address, is_insecure_allowed=request.insecure_cluster)
    if address.scheme == "tls" and not has_tls:
        raise FarmError(
            f"--distribute {address} needs a certificate: give {_TLS_OPTIONS}, or set "
            "distributed.comm.tls in dask's configuration"
        )
    try:
        security.get_connection_args("client")
    except OSError as error:
        raise FarmError(
            f"cannot load the TLS files ({one_line(error)}): {_TLS_OPTIONS} must name the "
            "authority's certificate, your certificate and its key, in PEM format"
        ) from error
    return address, security


def _diagnosis(address: Address, security: Security) -> str:
    """Return the cause and the fix of a failed connection, or "" if a plain one shows none.

    dask reports nearly all of these causes as a timeout.
    """
    try:
        link = socket.create_connection((address.host, address.port), PROBE_S)
    except OSError as error:
        return f"{error.strerror or error}; check the address, and that `dask scheduler` runs there"
    is_tls = address.scheme == "tls"
    try:
        if is_tls:
            # dask has no type annotations for this call.
            arguments = security.get_connection_args("client")  # type: ignore[no-untyped-call]
            link = arguments["ssl_context"].wrap_socket(link)
        greeting = link.recv(1)  # a scheduler speaks first, once it has accepted the certificate
    except ssl.SSLCertVerificationError as error:
        return f"its certificate is not trusted ({error.verify_message}); check --tls-ca-file"
    except TimeoutError:
        other = "" if is_tls else ", or write tls:// if it uses TLS"
        return f"it does not answer; check that it is a running dask scheduler{other}"
    except OSError as error:
        if getattr(error, "reason", "") in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
            return "it does not use TLS; start it with TLS, or write tcp://"
        greeting = b""
    finally:
        link.close()
    if is_tls and not greeting:
        return "it rejected your certificate; check that its authority signed --tls-cert"
    return "" if greeting else "it closed the connection; check that it is a dask scheduler"
