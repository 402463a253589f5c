"""Adapters that let the `cancel` check drive asyncio clients."""

from __future__ import annotations

import importlib
from typing import Any

from fuzzfarm.targets.resp.subjects.redis_py.cancel import AsyncClient
from fuzzfarm.targets.toolkit.notes import note


def options_of(way: int) -> dict[str, Any]:
    """Return the client's options, which the bits of `way` select."""
    options: dict[str, Any] = {"single_connection_client": bool(way & 1)}
    if not way & 1:
        options["max_connections"] = 1
    if way & 2:
        options["health_check_interval"] = 1
    return options


def redis_asyncio() -> AsyncClient:
    """Return the adapter for the asyncio client of redis-py.

    The client uses a pool or a single connection, and sends single commands or pipelines.
    """
    module = importlib.import_module("redis.asyncio")
    errors = importlib.import_module("redis.exceptions")

    def connect(host: str, port: int, way: int) -> Any:
        options = options_of(way)
        note("client options", options)
        return module.Redis(host=host, port=port, **options)

    async def echo(client: Any, values: list[bytes], pipelined: bool) -> list[bytes]:
        if pipelined:
            async with client.pipeline(transaction=False) as pipeline:
                for value in values:
                    pipeline.echo(value)
                replies: list[bytes] = await pipeline.execute()
                return replies
        return [await client.echo(value) for value in values]

    async def close(client: Any) -> None:
        await (client.aclose() if hasattr(client, "aclose") else client.close())

    return AsyncClient(connect, echo, close, (errors.RedisError, OSError))
