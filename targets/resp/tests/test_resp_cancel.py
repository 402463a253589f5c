"""The check `cancel` detects clients that mix up replies after a cancellation."""

from __future__ import annotations

import asyncio
import dataclasses
import pathlib
import time
from typing import Any

import pytest

from fuzzfarm.targets.discovery.registry import discover
from fuzzfarm.targets.resp.subjects.redis_py import cancel
from fuzzfarm.targets.resp.subjects.redis_py.async_clients import redis_asyncio
from fuzzfarm.targets.resp.subjects.redis_py.cancel import AsyncClient
from fuzzfarm.targets.toolkit.oracles import Violation

SEEDS = discover().found["resp"].corpus / "cancel"


class _Careless:
    """A client that reuses its connection even after a request was cancelled."""

    def __init__(self, host: str, port: int) -> None:
        self._where = (host, port)
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def echo(self, values: list[bytes]) -> list[bytes]:
        if self._streams is None:
            self._streams = await asyncio.open_connection(*self._where)
        reader, writer = self._streams
        replies = []
        for value in values:
            writer.write(b"*2\r\n$4\r\nECHO\r\n$%d\r\n%s\r\n" % (len(value), value))
            await reader.readline()
            replies.append((await reader.readline())[:-2])
        return replies

    async def close(self) -> None:
        if self._streams is not None:
            self._streams[1].close()


def careless() -> AsyncClient:
    def connect(host: str, port: int, _way: int) -> Any:
        return _Careless(host, port)

    async def echo(client: Any, values: list[bytes], _pipelined: bool) -> list[bytes]:
        replies: list[bytes] = await client.echo(values)
        return replies

    async def close(client: Any) -> None:
        await client.close()

    return AsyncClient(connect, echo, close, (OSError,))


@pytest.mark.parametrize("given", [0, 1, 4, 8])
def test_returning_the_reply_to_a_cancelled_command_is_detected(given: int) -> None:
    """It is detected regardless of how much of the reply had arrived."""
    with pytest.raises(Violation, match="returns the reply to a cancelled request"):
        cancel.check(bytes([0, 1 | given << 1, 0, 0, 0]), careless())


def test_without_a_cancellation_the_careless_client_passes() -> None:
    cancel.check(bytes([0, 0, 0, 0, 2, 0, 1]), careless())


def test_a_paused_process_does_not_cause_a_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Workers are paused between time slices, so the clock may jump during a command."""
    passed_s = 0.0
    clock = time.monotonic
    monkeypatch.setattr(time, "monotonic", lambda: clock() + passed_s)
    client = careless()

    async def echo(connected: Any, values: list[bytes], pipelined: bool) -> list[bytes]:
        nonlocal passed_s
        passed_s += 100 * cancel.PATIENCE_S
        await asyncio.sleep(0)
        return await client.echo(connected, values, pipelined)

    cancel.check(bytes([0, 0, 0, 0, 2, 0, 1]), dataclasses.replace(client, echo=echo))
    assert passed_s == 300 * cancel.PATIENCE_S


@pytest.mark.parametrize("seed", sorted(SEEDS.iterdir()), ids=lambda path: str(path.name))
def test_redis_py_does_not_mix_up_replies(seed: pathlib.Path) -> None:
    """The seeds cover pooled and single connections, with and without pipelines."""
    cancel.check(seed.read_bytes(), redis_asyncio())
