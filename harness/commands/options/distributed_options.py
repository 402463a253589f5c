"""The options that choose a dask scheduler and its credentials, for distributed runs."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

import click

_Command = TypeVar("_Command", bound=Callable[..., Any])

DISTRIBUTE = (
    "Run on the nodes of the dask scheduler at ADDRESS, such as tls://scheduler:8786. Use 'local' "
    "to start a cluster on this machine. --jobs then limits the workers on each node, or sets the "
    "number of local nodes."
)
CA_FILE = "Trust the scheduler if this authority signed its certificate (default: dask's setting)."
CERT = "Present this certificate to the scheduler (default: dask's setting)."
KEY = "Read the private key of --tls-cert from FILE (default: dask's setting)."
INSECURE = (
    "Allow a scheduler on another machine without TLS. Anyone on the network can then run code."
)


def connection_options(command: _Command) -> _Command:
    """Add the options for the credentials. Their arguments are fields of `RunRequest`."""
    for option in (
        click.option("--insecure-cluster", is_flag=True, help=INSECURE),
        click.option("--tls-key", metavar="FILE", help=KEY),
        click.option("--tls-cert", metavar="FILE", help=CERT),
        click.option("--tls-ca-file", metavar="FILE", help=CA_FILE),
    ):
        command = option(command)
    return command


def distributed_options(command: _Command) -> _Command:
    """Add `--distribute` and the options for the credentials, which are fields of `RunRequest`."""
    option = click.option("--distribute", "cluster", metavar="ADDRESS", help=DISTRIBUTE)
    return option(connection_options(command))
