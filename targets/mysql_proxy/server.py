"""Runs the reference proxy as a program: `python -m fuzzfarm.targets.mysql_proxy.server`."""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import os

from fuzzfarm.targets.mysql_proxy.line import HOST, Login
from fuzzfarm.targets.mysql_proxy.reference.faults import FAULTS
from fuzzfarm.targets.mysql_proxy.reference.proxy import Proxy
from fuzzfarm.targets.mysql_proxy.reference.settings import Settings
from fuzzfarm.targets.toolkit import faults


def main() -> None:
    """Run the proxy until the process is terminated."""
    parser = argparse.ArgumentParser(
        description="Run a MySQL proxy that accepts any login. It logs in with $MYSQL_PWD."
    )
    parser.add_argument(
        "primary", type=int, help="forward to the primary at this port of 127.0.0.1"
    )
    parser.add_argument(
        "replicas", type=int, nargs="*", help="read from the replicas at these ports"
    )
    parser.add_argument("--port", type=int, default=6033, help="listen on this port")
    parser.add_argument("--metrics-port", type=int, help="serve Prometheus metrics on this port")
    parser.add_argument("--user", required=True, help="log in to the servers as this user")
    parser.add_argument("--schema", required=True, help="use this schema by default")
    parser.add_argument(
        "--max-connections", type=int, default=20, help="limit the connections to each server"
    )
    parser.add_argument(
        "--sticky-seconds",
        type=float,
        default=2.0,
        help="read from the primary for this long after a write",
    )
    parser.add_argument(
        "--reset",
        choices=("smart", "always"),
        default="smart",
        help="reset connections between clients always, or unless they only read",
    )
    parser.add_argument("--fault", choices=FAULTS, metavar="NAME", help="inject this bug")
    given = parser.parse_args()
    faults.plant(given.fault or "")
    settings = Settings(
        (HOST, given.primary),
        Login(given.user, os.environ.get("MYSQL_PWD", ""), given.schema),
        tuple((HOST, port) for port in given.replicas),
        given.max_connections,
        given.reset,
        given.sticky_seconds,
    )
    try:
        with contextlib.suppress(KeyboardInterrupt):
            asyncio.run(_serve(Proxy(settings), given.port, given.metrics_port))
    except (OSError, OverflowError, ValueError) as error:
        parser.exit(2, f"cannot start the proxy: {error}\n")


async def _serve(proxy: Proxy, port: int, metrics_port: int | None) -> None:
    if metrics_port is not None:
        import prometheus_client

        prometheus_client.REGISTRY.register(proxy.shared.statistics)
        prometheus_client.start_http_server(metrics_port, HOST)
    await asyncio.get_running_loop().create_server(proxy.accept, HOST, port)
    await asyncio.Event().wait()


if __name__ == "__main__":
    main()
