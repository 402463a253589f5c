"""`fuzz bench proxy`: query throughput through the reference proxy, through HAProxy and
directly."""

from __future__ import annotations

import statistics
import time

import click
import pymysql

from fuzzfarm.targets.discovery import requirements
from fuzzfarm.targets.mysql_proxy import stands
from fuzzfarm.targets.mysql_proxy.backends.shared import Backends, backends
from fuzzfarm.targets.support.errors import MissingError


@click.command("proxy")
@click.option(
    "--rounds",
    type=click.IntRange(1),
    default=9,
    show_default=True,
    help="Measure this many rounds. Each round times all three connections in turn.",
)
@click.option(
    "--queries",
    type=click.IntRange(1),
    default=2000,
    show_default=True,
    help="Send this many queries over each connection in a round.",
)
def command(rounds: int, queries: int) -> int:
    """Measure one PyMySQL client's queries per second on MariaDB, directly and through two
    proxies.

    \b
    Examples:
      fuzz bench proxy             # use the usual sizes
      fuzz bench proxy --rounds 1  # measure only once
    """
    missing = [it for it in ("program:mariadbd", "program:haproxy") if not requirements.is_met(it)]
    if missing:
        raise MissingError(requirements.line_of("haproxy", "mysql_proxy", missing))
    servers = backends()
    proxies = {"haproxy": stands.haproxy(servers.ports[0]), "reference": stands.served(servers)}
    ports = {"directly": servers.ports[0], **{name: it.address[1] for name, it in proxies.items()}}
    rates = [[_rate(servers, port, queries) for port in ports.values()] for _ in range(rounds)]
    click.echo(f"{'':10} {'queries/s':>10}  ratio  (medians of {rounds} rounds)")
    for at, name in enumerate(ports):
        rate = statistics.median(one[at] for one in rates)
        ratio = statistics.median(one[at] / one[0] for one in rates)
        click.echo(f"{name:10} {rate:10,.0f}  {ratio:5.2f}")
    return 0


def _rate(servers: Backends, port: int, queries: int) -> float:
    login = {"user": servers.name, "password": servers.password, "autocommit": True}
    with pymysql.connect(host="127.0.0.1", port=port, **login) as connection:
        began_s = time.perf_counter()
        for number in range(queries):
            connection.query(f"SELECT {number}")
        return queries / (time.perf_counter() - began_s)
