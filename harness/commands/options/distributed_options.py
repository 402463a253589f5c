"""The options that choose a dask scheduler and its credentials, for distributed runs."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

import click

_Command = TypeVar("_Command", bound=Callable[..., Any])

_ALIAS = "fuzzfarm.cluster"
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
    # Click cannot hide one spelling of an option, so the earlier one is an option of its own.
    alias = click.option(
        "--cluster", "alias", hidden=True, expose_value=False, callback=_keep_alias, is_eager=True
    )
    option = click.option(
        "--distribute", "cluster", metavar="ADDRESS", help=DISTRIBUTE, callback=_or_alias
    )
    return option(alias(connection_options(command)))


def _keep_alias(context: click.Context, _option: click.Parameter, address: str | None) -> None:
    context.meta[_ALIAS] = address


def _or_alias(context: click.Context, _option: click.Parameter, address: str | None) -> str | None:
    return context.meta.get(_ALIAS) if address is None else address
